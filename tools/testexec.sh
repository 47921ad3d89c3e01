#!/usr/bin/env bash
# SPDX-License-Identifier: Apache-2.0
# testexec.sh PROGRAM ARGUMENT... runs one package's tests in the integration tier, for go test -exec.
set -euo pipefail
root=$(cd "$(dirname "$0")/.." && pwd -P)
dir=$(pwd -P)

integration_tests() { # prints a pattern for the tests that need the integration tag
	awk -F '[ (]' 'FNR == 1 { tagged = 0 }
		/^\/\/go:build .*integration/ { tagged = 1 }
		tagged && /^func (Test|Example|Fuzz)/ { print $2 }' ./*_test.go | paste -s -d '|' -
}

case ${dir#"$root"/} in
cmd/longshore | cmd/longshore/internal/scaffold | docs | examples | test/api | test/install | internal/testkit/programtest)
	# These tests check programs that are built without the race detector, so it would find nothing.
	# Only the tests that the default tier lacks run here.
	CGO_ENABLED=0 GOGC=400 exec "$@" -test.run "^($(integration_tests))\$"
	;;
esac

# Go's race detector can crash when two threads fire fake timers at once: go.dev/issue/78156.
# It finds races on one thread too, because it checks synchronisation and not timing.
if grep -q '"testing/synctest"' ./*_test.go; then
	exec "$@" -test.cpu 1
fi
exec "$@"
