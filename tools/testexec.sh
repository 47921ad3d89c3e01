#!/usr/bin/env bash
# SPDX-License-Identifier: Apache-2.0
# testexec.sh integration|race PROGRAM ARGUMENT... runs one package's tests, for go test -exec.
set -euo pipefail
tier=$1
shift

# The default tier runs the tests of the files without the tag.
if [ "$tier" = integration ]; then
	tests=$(awk -F '[ (]' 'FNR == 1 { tagged = 0 }
		/^\/\/go:build .*integration/ { tagged = 1 }
		tagged && /^func (Test|Example|Fuzz)/ { print $2 }' ./*_test.go | paste -s -d '|' -)
	exec "$@" -test.run "^($tests)\$"
fi

# Go's race detector can crash when two threads fire fake timers at once: go.dev/issue/78156.
# It finds races on one thread too, because it checks synchronisation and not timing.
if grep -q '"testing/synctest"' ./*_test.go; then
	exec "$@" -test.cpu 1
fi
exec "$@"
