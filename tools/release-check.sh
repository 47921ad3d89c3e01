#!/usr/bin/env bash
# SPDX-License-Identifier: Apache-2.0
# release-check.sh DIR [PART...] runs the long checks, writes their logs to DIR and prints one table.
# A part that fails does not stop the others. The exit status is 0 only if every part ran and passed.
# Run it through make release-check.
set -euo pipefail
cd "$(dirname "$0")/.."
logs=$1
shift
go=${GO:-go}
# The oldest widely used and the newest version of each broker, except those that CI runs.
# docs/reference/tested.md must name each. The part "brokers" stands for all of them.
brokers='kafka-3.7.2 nats-2.10.29 rabbitmq-3.12.13 pulsar-3.0.7 pulsar-5.0.2 mosquitto-2.0.20 postgres-14 postgres-18'
all="race lint-windows bench-smoke portable platforms arm guest windows simulate storm volume planted replica move $brokers crash chaos"
not_installed=77 # the exit status of a part that cannot run on this machine

go_test() {
	CGO_ENABLED=0 "$go" test -vet=off -count=1 -timeout 1h "$@"
}

from_conda() { # PREFIX PACKAGE=VERSION
	micromamba create -q -y -p "$1" --override-channels -c conda-forge "$2"
}

# Installs a broker, and sets the variable by which the test kits find it.
use_broker() { # NAME VERSION
	local prefix=$scratch/$1-$2
	case $1 in
	kafka)
		export LONGSHORE_KAFKA
		LONGSHORE_KAFKA=$(./tools/jars.sh kafkabroker "$2")
		;;
	nats)
		export LONGSHORE_NATS=$prefix/nats-server
		GOBIN=$prefix CGO_ENABLED=0 "$go" install "github.com/nats-io/nats-server/v2@v$2"
		;;
	rabbitmq)
		export LONGSHORE_RABBITMQ=$prefix
		from_conda "$prefix" "rabbitmq-server=$2"
		;;
	pulsar)
		export LONGSHORE_PULSAR
		LONGSHORE_PULSAR=$(./tools/jars.sh "pulsarbroker/v${2%%.*}" "$2")
		;;
	mosquitto)
		PATH=$prefix/sbin:$PATH
		from_conda "$prefix" "mosquitto=$2"
		;;
	postgres)
		if [ -x "/usr/lib/postgresql/$2/bin/initdb" ]; then
			PATH=/usr/lib/postgresql/$2/bin:$PATH
		else
			PATH=$prefix/bin:$PATH
			from_conda "$prefix" "postgresql=$2"
		fi
		;;
	esac
}

# Runs the conformance suite on a broker. The subshell keeps its variables from the other parts.
on_broker() ( # NAME VERSION
	make needs || return
	use_broker "$1" "$2" || return "$not_installed"
	make -o needs reports "CONFORM_SERVER=$1-$2" || return
	if [ "$1" = postgres ]; then
		go_test -tags integration ./host/pgjournal ./plugins/postgres ./internal/client/pgprepare ./test/compat
	fi
)

# Compiles every package with its tests, and links the programs. Nothing runs, so it skips optimisation.
compile_for() ( # OS/ARCH
	echo "compiling for $1"
	GOFLAGS="$("$go" env GOFLAGS) -ldflags=-s '-gcflags=all=-N -l -dwarf=false'"
	export GOFLAGS GOOS=${1%/*} GOARCH=${1#*/} CGO_ENABLED=0 GOGC=400
	"$go" list -test -export -tags integration,long ./... >/dev/null &&
		make build PLUGINFLAGS= BIN="$scratch/$1"
)

on_platforms() {
	local platform
	GOARCH=386 make demo BIN="$scratch/386" || return
	for platform in $PLATFORMS; do
		compile_for "$platform" || return
	done
}

# Runs tests on an emulator, which the script installs.
emulate() { # SCRIPT TESTS
	"./tools/$1" >/dev/null || return "$not_installed"
	go_test -tags integration,emulation -timeout 2h -v ./test/e2e -run "$2"
}

under_wine() {
	./tools/needs.sh windows || return
	./tools/wine.sh >/dev/null || return "$not_installed"
	./tools/windows.sh
}

run_part() {
	case $1 in
	race) make test-race ;;
	lint-windows) make lint-windows WINDOWS_PKG=./... ;;
	bench-smoke) make needs && make bench-smoke ;;
	portable) ./tools/portable.sh "$scratch/portable" ;;
	platforms) on_platforms ;;
	arm) make needs && emulate qemu-user.sh '^TestArm$' ;;
	guest) ./tools/needs.sh guest && emulate guest.sh '^TestGuest' ;;
	windows) under_wine ;;
	storm) make needs && go_test -tags integration,long -run '^TestStormOverPulsar$' ./test/e2e ;;
	volume)
		make needs &&
			go_test -tags integration ./host/schemaregistry -run AgreesWithPython -schemas 1000 &&
			go_test -tags integration ./plugins/mqtt &&
			go_test -tags integration ./plugins/pulsar -run FailoverDuringPublishes -parallel 8 -failovers 100
		;;
	planted) make needs && (cd examples/redis-transport && go_test -tags integration -run Planted -planted) ;;
	replica) make needs && go_test -tags integration,history -run Replica ./test/compat ;;
	move) make needs && go_test -tags integration -run TestMove ./test/crash -moves ;;
	*-[0-9]*) on_broker "${1%%-*}" "${1#*-}" ;;
	*) make "$1" ;;
	esac
}

# Prints the commit of the checkout, with "-dirty" if files are changed or untracked.
revision() {
	local commit changes
	if commit=$(git rev-parse --short HEAD 2>/dev/null) && changes=$(git status --porcelain); then
		echo "$commit${changes:+-dirty}"
	else
		echo unknown
	fi
}

parts=${*:-$all}
set -- ${parts//brokers/$brokers}
for part; do
	if [[ " $all " != *" $part "* ]]; then
		echo "unknown part \"$part\": set PARTS to brokers, or to any of $all" >&2
		exit 2
	fi
done

mkdir -p "$logs"
scratch=$(mktemp -d)
trap 'rm -rf "$scratch"' EXIT
chmod a+rx "$scratch" # if the tests run as root, PostgreSQL and portable.sh run as nobody

row='%-16s  %-24s  %-16s  %8s  %s'
table=("$(printf "$row" Part Result Commit Time Log)")
status=0
for part; do
	log=$logs/$part.log
	commit=$(revision)
	began=$SECONDS
	echo "== $part on commit $commit" | tee "$log"
	if run_part "$part" 2>&1 | tee -a "$log"; then
		result=passed
	elif [ $? = "$not_installed" ]; then
		result='NOT RUN: did not install'
	else
		result=FAILED
	fi
	[ "$result" = passed ] || status=1
	# If the checkout changed meanwhile, the part may have tested some of the changes.
	[ "$(revision)" = "$commit" ] || commit=${commit%-dirty}-dirty
	echo "== $part on commit $commit: $result" | tee -a "$log"
	table+=("$(printf "$row" "$part" "$result" "$commit" "$((SECONDS - began)) s" "$log")")
done
echo
printf '%s\n' "${table[@]}"
exit "$status"
