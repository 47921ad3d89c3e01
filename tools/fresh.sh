#!/usr/bin/env bash
# SPDX-License-Identifier: Apache-2.0
# fresh.sh BUF fails if the generated protocol code is stale. Tests check the
# the schema.
set -euo pipefail
cd "$(dirname "$0")/.."
made=$(mktemp -d)
trap 'rm -rf "$made"' EXIT
CGO_ENABLED=0 "$1" generate -o "$made"
if ! diff -rq "$made/internal/wire/transportpb" internal/wire/transportpb; then
	echo "generated code is stale: run make generate and commit the result" >&2
	exit 1
fi
echo "generated code is up to date"
