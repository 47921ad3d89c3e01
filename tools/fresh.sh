#!/usr/bin/env bash
# SPDX-License-Identifier: Apache-2.0
# fresh.sh BUF fails if the generated protocol code or the generated pages of the manual are stale.
# A test checks the service file's schema.
set -euo pipefail
cd "$(dirname "$0")/.."
made=$(mktemp -d)
trap 'rm -rf "$made"' EXIT
export CGO_ENABLED=0
"$1" generate -o "$made"
mkdir -p "$made/docs/reference/generated"
"${GO:-go}" run ./cmd/longshore/internal/genreference "$made/docs/reference/generated"
for dir in internal/wire/transportpb docs/reference/generated; do
	if ! diff -ru "$dir" "$made/$dir"; then
		echo "$dir is stale: run make generate and commit the result" >&2
		exit 1
	fi
done
echo "generated code and pages are up to date"
