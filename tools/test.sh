#!/usr/bin/env bash
# SPDX-License-Identifier: Apache-2.0
# test.sh default|integration|race [PACKAGE...] runs one tier of the tests, and prints its ten slowest
# packages. A package may also be one of the nested modules in $TESTED_MODULES. Run it through make.
set -euo pipefail
cd -P "$(dirname "$0")/.."
tier=$1
shift
go=${GO:-go}

# Four packages run at once even on two cores, because tests often wait. The brokers of four packages
# would overload such a machine.
at_once=4
[ "$tier" != integration ] || at_once=2

# Results are never cached, because Go's test cache does not notice a change in the programs that
# tests build.
flags=(-count=1 -timeout 45m -p "$at_once" -toolexec "'$PWD/tools/toolexec.sh'")

# The packages that take longest, or mostly wait, start first so that none is left to run alone.
if [ "$tier" = default ]; then
	everything=(./host/test/... ./host/internal/testkit/simulation ./internal/testkit/faulty ./cmd/longshore ./test/docs ./plugins/... ./test/... ./...)
	export LINK_CACHE=$PWD/.cache/tests
else
	everything=(./test/crash ./internal/testkit/faulty ./plugins/... ./host/test/... ./test/examples ./examples/... ./test/... ./host/... ./...)
	tags=integration
	[ "$tier" != race ] || tags+=,long
	flags+=(-tags "$tags" -short -exec "'$PWD/tools/testexec.sh' $tier")
fi

if [ "$tier" = race ]; then
	flags+=(-race)
	# SQLite is translated from C, and is many times slower with the detector's checks.
	# Its driver and the journal keep them.
	for library in sqlite/lib libc/... memory; do
		flags+=("-gcflags=modernc.org/$library=-race=false -d=checkptr=0 -dwarf=false")
	done
else
	export CGO_ENABLED=0
fi

log=$(mktemp)
trap 'rm -f "$log"' EXIT
export PROGRAMTEST_RUN=$log.$$ # see package programtest
status=0

# Linking a package's tests takes time, even if none of them then runs.
integration_packages() {
	local dir
	"$go" list -tags integration -f '{{.Dir}}' "$@" | while read -r dir; do
		if grep -qs '^//go:build .*integration' "$dir"/*_test.go; then
			echo ".${dir#"$PWD"}"
		fi
	done
}

if [ $# = 0 ]; then
	if [ "$tier" = integration ]; then
		selected=$(integration_packages "${everything[@]}")
		everything=($selected)
	fi
	set -- "${everything[@]}" $TESTED_MODULES
	# Compile the product first. Tests that build programs would otherwise each do that at the same time.
	CGO_ENABLED=0 GOGC=400 "$go" list -export ./... >/dev/null
fi

# Linux can share the CPU among sessions (autogroup), and each PostgreSQL backend is a session. So the
# packages that keep many backends busy run apart, or other brokers would get too little CPU to start.
packages=
crash=
databases=
modules=
for argument; do
	if [[ " $TESTED_MODULES " = *" $argument "* ]]; then
		modules+=" $argument"
		continue
	fi
	case "$tier $argument" in
	'integration ./test/crash') crash=$argument ;;
	'integration ./plugins/postgres' | 'integration ./host/pgjournal') databases+=" $argument" ;;
	*) packages+=" $argument" ;;
	esac
done
for group in "$packages" "$crash" "$databases"; do
	[ -z "$group" ] || "$go" test -C . "${flags[@]}" $group | tee -a "$log" || status=1
done
# The nested modules have one package each, so they run side by side.
if [ -n "$modules" ]; then
	printf '%s\n' $modules | xargs -P 4 -I {} "$go" test -C {} "${flags[@]}" ./... | tee -a "$log" || status=1
fi

printf '\nSlowest packages of the %s tier:\n' "$tier"
awk '/^(ok  |FAIL)\t/ { printf "%6.0f s  %s\n", $3, $2 }' "$log" | sort -rn | sed -n 1,10p
if [ "$status" != 0 ]; then
	printf '\nFailed:\n'
	# A program that crashes or leaks goroutines names no failed test. A timeout lists those that were running.
	grep -E '^( *--- FAIL|FAIL.|panic:|fatal error:|SIG[A-Z]+:|signal:|exit status|found unexpected goroutines)|ThreadSanitizer|^[[:space:]]+Test[^ ]* \([0-9hms]+\)$' "$log" ||
		echo 'go test; see its error above'
fi
exit "$status"
