# SPDX-License-Identifier: Apache-2.0
"""Publishes with bound parameters, as the manual shows. The argument is the database's URL."""

import sys
import uuid

import psycopg
from psycopg.types.json import Json, Jsonb

QUERY = "SELECT longshore_queue.publish_bytes(%s, %s, key => %s, headers => %s)"

with psycopg.connect(sys.argv[1]) as conn:
    conn.execute(QUERY, ["t", b"\x08\x96\x01", 7, Jsonb({"type": "paid"})])
    conn.execute(QUERY, ["t", b"uuid", uuid.UUID(int=1), Json({"type": "paid"})])
    conn.execute(QUERY, ["t", b"none", None, None])
