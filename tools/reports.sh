#!/usr/bin/env bash
# SPDX-License-Identifier: Apache-2.0
# reports.sh DIR runs the conformance suite for each tools/conformance/TRANSPORT[-VARIANT].yaml,
# writes the reports to DIR and checks their totals against docs/internals/conformance.md.
# Subscription options are in tools/conformance/options/. It starts its own brokers.
#
# With CONFORM_SERVER=NAME-VERSION, such as kafka-3.7.2, it runs only that server's transport, and writes
# the reports to DIR/NAME-VERSION. It fails if the server that starts reports another version.
set -euo pipefail
PATH=$PATH:/usr/sbin
export AWS_EC2_METADATA_DISABLED=true
dir=$(cd "$1" && pwd)
cd "$(dirname "$0")/.."
only='*' # the transports to run, as a pattern
wanted_version=
if [ -n "${CONFORM_SERVER:-}" ]; then
	only=${CONFORM_SERVER%%-*}
	[ "$only" != mosquitto ] || only=mqtt
	wanted_version=${CONFORM_SERVER#*-}
	dir=$dir/$CONFORM_SERVER
	mkdir -p "$dir"
fi
names=
for settings in tools/conformance/*.yaml; do
	name=$(basename "$settings" .yaml)
	[[ ${name%%-*} != $only ]] || names="$names $name"
done
if [ -z "$names" ]; then
	echo "no transport uses $CONFORM_SERVER: set CONFORM_SERVER to a name and a version, such as kafka-3.7.2" >&2
	exit 2
fi
scratch=$(mktemp -d)
mosquitto=
brokers= # process IDs
running=() # indexed by process ID
trap '[ "${#running[@]}" = 0 ] || wait "${!running[@]}" || true; for p in $mosquitto $brokers; do kill "$p"; wait "$p" || true; done; rm -rf "$scratch"' EXIT
report() { # NAME ARGS: writes one report
	local name=$1
	shift
	bin/longshore conform "bin/longshore-transport-${name%%-*}" "$@" --card "$dir/$name.json" --card "$dir/$name.md" | tail -n 1 | sed "s/^/$name: /"
}
ended() { # waits for any run and returns its status; macOS's bash 3.2 has no wait -n
	local p
	while :; do
		for p in "${!running[@]}"; do
			if ! kill -0 "$p" 2>/dev/null; then
				unset "running[$p]"
				wait "$p"
				return
			fi
		done
		sleep 0.1
	done
}
mosquitto() { # starts Mosquitto on a port that is free and sets port
	local try
	echo 'topic readwrite #' >"$scratch/mosquitto.acl"
	for try in 1 2 3 4 5; do
		port=$((20000 + RANDOM % 10000))
		# With an unlimited queue, Mosquitto disconnects a client after each message that it refuses.
		printf '%s\n' "listener $port 127.0.0.1" 'allow_anonymous true' 'max_queued_messages 1000000' 'max_inflight_messages 0' \
			"user $(id -un)" "acl_file $scratch/mosquitto.acl" >"$scratch/mosquitto.conf"
		command mosquitto -c "$scratch/mosquitto.conf" 2>"$scratch/mosquitto.log" &
		mosquitto=$!
		while kill -0 "$mosquitto" 2>/dev/null; do
			(: </dev/tcp/127.0.0.1/"$port") 2>/dev/null && return
			sleep 0.05
		done
	done
	cat "$scratch/mosquitto.log" >&2
	return 1
}
broker() { # NAME COMMAND...: starts COMMAND once, and sets url to the first line of its output
	local out=$scratch/$1.url
	shift
	if [ ! -f "$out" ]; then
		"$@" >"$out" &
		brokers="$brokers $!"
		until [ -s "$out" ]; do
			kill -0 $! 2>/dev/null || return 1
			sleep 0.05
		done
	fi
	url=$(head -n 1 "$out")
}
check_version() { # NAME VERSION: fails if another version is wanted. 14 stands for any 14.x.
	[ -n "$wanted_version" ] || return 0
	if [[ $2. != "$wanted_version".* ]]; then
		echo "$1: the server reports version $2, not $wanted_version: run make release-check PARTS=$CONFORM_SERVER, which installs it" >&2
		return 1
	fi
	echo "$1: the server reports version $2"
}
for name in $names; do
	settings=tools/conformance/$name.yaml
	version=unknown
	args=(--settings "$settings")
	options=tools/conformance/options/$name.yaml
	[ ! -f "$options" ] || args+=(--options "$options")
	if [ "${name%%-*}" = mqtt ]; then
		[ -n "$mosquitto" ] || mosquitto
		version=$(sed -n 's/.* mosquitto version \(.*\) starting$/\1/p' "$scratch/mosquitto.log")
		sed "s,mqtt://127.0.0.1:1883,mqtt://127.0.0.1:$port," "$settings" >"$scratch/$name.yaml"
		args[1]=$scratch/$name.yaml
		args+=(--collect 'bin/longshore-mqtt-outside collect' --broker "127.0.0.1:$port")
		args+=(--refuse "tools/conformance/hook.sh mosquitto-refuse '$scratch/mosquitto.acl' $mosquitto")
	fi
	if [ "${name%%-*}" = pulsar ]; then
		broker pulsar bin/longshore-pulsar
		sed "s,pulsar://127.0.0.1:6650,$url," "$settings" >"$scratch/$name.yaml"
		args[1]=$scratch/$name.yaml
		admin=$(sed -n 2p "$scratch/pulsar.url")
		echo "admin_url: $admin" >>"$scratch/$name.yaml"
		version=$(tools/conformance/hook.sh pulsar-version "$admin")
		tools/conformance/hook.sh pulsar-setup "$admin"
		args+=(--collect 'bin/longshore-pulsar-outside collect' --broker "${url#*://}")
		args+=(--create "tools/conformance/hook.sh pulsar-create $admin" --refuse "tools/conformance/hook.sh pulsar-refuse $admin")
	fi
	[ "${name%%-*}" != sqs ] || args+=(--env AWS_EC2_METADATA_DISABLED)
	[ "$name" != nats ] || args+=(--fill 'bin/longshore-broker nats fill')
	[ "$name" != sqs-fifo ] || args+=(--subscription 'conform-{case}.fifo')
	if grep -q BROKER_URL "$settings"; then
		server=${name%%-*}
		[ "$server" != sqs ] || server=$name # a shared moto answers so slowly that leases expire
		broker "$server" bin/longshore-broker "${name%%-*}"
		version=$(sed -n 2p "$scratch/$server.url")
		sed "s|BROKER_URL|$url|" "$settings" >"$scratch/$name.yaml"
		args[1]=$scratch/$name.yaml
		address=${url#*://}
		address=${address#*@}
		args+=(--broker "${address%%/*}" --refuse "bin/longshore-broker ${name%%-*} refuse")
		if [ "$name" = postgres ]; then # its topics always exist
			args+=(--deny 'bin/longshore-broker postgres deny' --fill 'bin/longshore-broker postgres fill')
			args+=(--stalled stalled --restart "tools/conformance/hook.sh restart '$scratch/postgres.url' ${brokers##* }")
		else
			args+=(--create "bin/longshore-broker ${name%%-*} create")
		fi
	fi
	check_version "$name" "$version"
	[ "${#running[@]}" -lt 3 ] || ended # runs mostly wait, so they can overlap
	report "$name" "${args[@]}" &
	running[$!]=1
done
while [ "${#running[@]}" -gt 0 ]; do ended; done

measured() { # prints "NAME PASSED FAILED NOT-APPLICABLE NOT-PROVED" for each report
	for name in $names; do
		awk -v name="$name" '/^\*\*[0-9]+ passed/ { gsub(/[^0-9]+/, " "); print name, $1, $2, $3, $4 }' "$dir/$name.md"
	done
}
documented() { # prints the same for each row of the summary table whose transport ran
	awk -F '[ `]*[|][ `]*' '$4 ~ /^[0-9]+$/ { print $2, $4, $5, $6, $7 }' docs/internals/conformance.md |
		while read -r name totals; do
			[[ ${name%%-*} != $only ]] || echo "$name $totals"
		done
}
if ! diff <(documented | sort) <(measured | sort) >&2; then
	echo "the table in docs/internals/conformance.md (<) differs from the reports (>): fix the transport or update the table" >&2
	exit 1
fi
