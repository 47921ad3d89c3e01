#!/usr/bin/env bash
# SPDX-License-Identifier: Apache-2.0
# Usage: select-tests.sh SET GO-TEST-COMMAND...
#
# Runs one set of the main module's tests. A build tag can only add tests to a
# package, so this script names them with -run to avoid repeating the others.
#
#   integration         tests in files tagged integration, and all tests of a
#                       package that replaces a !integration file under the tag
#   norace              default tests that the race detector leaves out: those
#                       tagged !race, or skipped after a check of raceEnabled or
#                       poison.On
#   integration-norace  the same among the integration tests
set -euo pipefail
cd "$(dirname "$0")/.."
set=${1:-}
case $set in
integration | norace | integration-norace) shift ;;
*) echo "unknown test set '$set': use integration, norace or integration-norace" >&2; exit 2 ;;
esac

# One line for each package: -run=PATTERN DIRECTORY.
runs=$(find ./* -type d -exec test -e '{}/go.mod' ';' -prune -o -name '*_test.go' -print | xargs awk -v set="$set" '
	function add(name) { names[dir] = names[dir] "|" name; test = "" }
	FNR == 1 { tagged = norace = 0; test = ""; dir = FILENAME; sub(/\/[^\/]*$/, "", dir) }
	/^\/\/go:build / {
		tagged = /[ (]integration/
		norace = /!race/
		if (/!integration/ && set == "integration") add(".*")
	}
	/^func / { test = $2; sub(/\(.*/, "", test); if (test !~ /^(Test|Fuzz|Example)/ || test == "TestMain") test = "" }
	test != "" && tagged == (set != "norace") {
		if (set == "integration" ? !norace : norace || checked && /t\.Skip/) add(test)
	}
	{ checked = /raceEnabled|poison\.On/ }
	END { for (dir in names) print "-run=^(" substr(names[dir], 2) ")$", dir }' | sort -r -k 2)

if [ -z "$runs" ]; then
	echo "the set $set is empty"
	exit
fi
# Two packages at a time, because several start a Pulsar broker of their own.
xargs -P 2 -L 1 "$@" <<<"$runs"
