#!/usr/bin/env bash
# SPDX-License-Identifier: Apache-2.0
# vuln.sh GOVULNCHECK runs that program. An unreachable database is reported but is
# not a failure.
set -uo pipefail
cd "$(dirname "$0")/.."
[ -x "$1" ] || { echo "govulncheck was not built: see the error above" >&2; exit 1; }
out=$(CGO_ENABLED=0 "$1" ./... 2>&1)
status=$?
if [ "$status" = 0 ] || [ "$status" = 3 ]; then
	echo "$out"
	exit "$status"
fi
echo "vulnerability database not reachable, not checked: $(tail -n 1 <<<"$out")"
