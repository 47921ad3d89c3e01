# SPDX-License-Identifier: Apache-2.0
import json
import sys


def handle(payload: str) -> str:
    return payload.upper()

for line in sys.stdin:
    message = json.loads(line)
    print(json.dumps({"id": message["id"], "payload": handle(message["payload"])}), flush=True)
