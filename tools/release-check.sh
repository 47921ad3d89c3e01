#!/usr/bin/env bash
# SPDX-License-Identifier: Apache-2.0
# release-check.sh DIR [PART...] runs the long checks, writes their logs to DIR and prints one table.
# A part that fails does not stop the others. Run it through make release-check.
set -euo pipefail
cd "$(dirname "$0")/.."
logs=$1
shift
go=${GO:-go}
all='race portable platforms simulate volume planted replica move postgres-14 postgres-18 crash chaos'
not_installed=77 # the exit status of a part that cannot run on this machine

go_test() {
	CGO_ENABLED=0 "$go" test -vet=off -count=1 -timeout 1h "$@"
}

on_postgres() { # VERSION
	local bin=/usr/lib/postgresql/$1/bin
	if [ ! -x "$bin/initdb" ]; then
		bin=$scratch/$1/bin
		micromamba create -q -y -p "$scratch/$1" --override-channels -c conda-forge "postgresql=$1" || return "$not_installed"
	fi
	"$bin/postgres" --version &&
		make needs &&
		PATH=$bin:$PATH go_test -tags integration ./host/pgjournal ./plugins/postgres ./internal/client/pgprepare ./test/compat
}

# Compiles every package with its tests, and links the programs. Nothing runs, so it skips optimisation.
compile_for() ( # OS/ARCH
	echo "compiling for $1"
	GOFLAGS="$("$go" env GOFLAGS) -ldflags=-s '-gcflags=all=-N -l -dwarf=false'"
	export GOFLAGS GOOS=${1%/*} GOARCH=${1#*/} CGO_ENABLED=0 GOGC=400
	"$go" list -test -export -tags integration ./... >/dev/null &&
		make build PLUGINFLAGS= BIN="$scratch/$1"
)

on_platforms() {
	local platform
	GOARCH=386 make demo BIN="$scratch/386" || return
	for platform in $PLATFORMS; do
		compile_for "$platform" || return
	done
}

run_part() {
	case $1 in
	race) make test-race ;;
	portable) ./tools/portable.sh "$scratch/portable" ;;
	platforms) on_platforms ;;
	volume)
		make needs &&
			go_test -tags integration ./host/schemaregistry -run AgreesWithPython -schemas 1000 &&
			go_test -tags integration ./plugins/mqtt &&
			go_test -tags integration ./plugins/pulsar -run FailoverDuringPublishes -parallel 8 -failovers 100
		;;
	planted) make needs && (cd examples/redis-transport && go_test -tags integration -run Planted -planted) ;;
	replica) make needs && go_test -tags integration,history -run Replica ./test/compat ;;
	move) make needs && go_test -tags integration -run TestMove ./test/crash -moves ;;
	postgres-*) on_postgres "${1#postgres-}" ;;
	*) make "$1" ;;
	esac
}

[ $# -gt 0 ] || set -- $all
for part; do
	if [[ " $all " != *" $part "* ]]; then
		echo "unknown part \"$part\": set PARTS to any of $all" >&2
		exit 2
	fi
done

mkdir -p "$logs"
scratch=$(mktemp -d)
trap 'rm -rf "$scratch"' EXIT
chmod a+rx "$scratch" # if the tests run as root, PostgreSQL and portable.sh run as nobody

row='%-12s  %-24s  %8s  %s'
table=("$(printf "$row" Part Result Time Log)")
passed=0
failed=0
for part; do
	echo "== $part"
	began=$SECONDS
	if run_part "$part" 2>&1 | tee "$logs/$part.log"; then
		result=passed
		passed=$((passed + 1))
	elif [ $? = "$not_installed" ]; then
		result='NOT RUN: did not install'
	else
		result=FAILED
		failed=$((failed + 1))
	fi
	table+=("$(printf "$row" "$part" "$result" "$((SECONDS - began)) s" "$logs/$part.log")")
done
echo
printf '%s\n' "${table[@]}"
[ "$failed" = 0 ] && [ "$passed" -gt 0 ]
