#!/usr/bin/env bash
# SPDX-License-Identifier: Apache-2.0
# vuln.sh GOVULNCHECK runs that program. An unreachable database is reported but is
# not a failure. Neither is an advisory in the table of unreachable ones in SECURITY.md.
set -uo pipefail
cd "$(dirname "$0")/.."
[ -x "$1" ] || { echo "govulncheck was not built: see the error above" >&2; exit 1; }
# Ask for the database first, because a scan analyses all of the code before it needs one.
if [[ $("$1" -version 2>&1) != *'DB updated'* ]]; then
	echo "vulnerability database not reachable, not checked"
	exit 0
fi
out=$(CGO_ENABLED=0 "$1" ./... 2>&1)
status=$?
echo "$out"
found=$(sed -n 's/^Vulnerability #[0-9]*: //p' <<<"$out")
[ -n "$found" ] || exit "$status"
for id in $found; do
	if ! grep -q "^| \[$id\]" SECURITY.md; then
		echo "$id is not assessed in SECURITY.md: update the affected module" >&2
		exit 3
	fi
done
echo "SECURITY.md explains why none of these can be reached."
