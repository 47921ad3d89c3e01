#!/usr/bin/env bash
# SPDX-License-Identifier: Apache-2.0
# vuln.sh GOVULNCHECK runs that program. An unreachable database is reported but is not a failure.
set -uo pipefail
cd "$(dirname "$0")/.."
[ -x "$1" ] || { echo "govulncheck was not built: see the error above" >&2; exit 1; }
# Ask for the database first, because a scan analyses all of the code before it needs one.
if [[ $("$1" -version 2>&1) != *'DB updated'* ]]; then
	echo "vulnerability database not reachable, not checked"
	exit 0
fi
CGO_ENABLED=0 exec "$1" ./...
