#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Usage: record.sh BIN NAME
# Records what the release built in the absolute directory BIN writes and reads,
# into releases/NAME. Add a directory for each release; never rewrite one.
set -eu
bin=$1
cd "$(dirname "$0")"
out=$PWD/releases/$2
mkdir "$out"
STREAM=$(mktemp -d)
export STREAM
trap 'rm -rf "$STREAM"' EXIT
run() { "$bin/longshore" run --log-level error "services/$1.yaml"; }
orders() { for n in $(seq "$1" 5 "$2"); do seq -f '[orders] order-%060g' "$n" $((n + 4)) | run append; done; }

# Rotation deletes these records, so only the key index remembers their key.
seq -f '[retired] %g' 3 | run append
orders 1 50
run group </dev/null >/dev/null
orders 51 65
echo '[bad] a record with headers' | run append
cp -R "$STREAM" "$out/stream"

for service in replay seek group; do run $service </dev/null >"$out/$service.txt"; done
echo 'path: "{dir}/log.ss"' >"$STREAM/settings.yaml"
"$bin/longshore" conform "$bin/longshore-transport-file" --settings "$STREAM/settings.yaml" \
	--run '^(describe|unsettled)/' --card "$out/report.json"
