#!/usr/bin/env bash
# SPDX-License-Identifier: Apache-2.0
# Installs the Debian packages that the integration tests need, builds the
# SeaStreamer client and downloads Pulsar, HiveMQ, Kafka, RabbitMQ, Apicurio, moto, GoReleaser,
# Zensical and the Python peers. Without apt-get it lists the missing packages and fails.
# The argument "chaos" adds the programs that drop packets, "guest" those that build and run a virtual machine,
# and "windows" those that unpack and isolate Wine.
set -euo pipefail

# Debian's packages of these are too old.
require() { # NAME OLDEST-VERSION COMMAND...
	local has
	has=$("${@:3}" 2>&1 | grep -oE '[0-9]+(\.[0-9]+)*' | sed -n 1p) || has=0
	if [ "$(printf '%s\n' "$2" "$has" | sort -V | sed -n 1p)" != "$2" ]; then
		echo "the integration tests need $1 $2 or newer: install it, and put $3 on PATH" >&2
		exit 1
	fi
}
require Java 25 javac --version
require Maven 3.10 mvn --batch-mode --quiet --version
require Node.js 26 node --version
require Python 3.14 python3 --version
require Rust 1.100 cargo --version

missing=()
command -v git >/dev/null || missing+=(git)
command -v curl >/dev/null || missing+=(curl)
command -v sqlite3 >/dev/null || missing+=(sqlite3)
command -v faketime >/dev/null || missing+=(faketime)
command -v redis-server >/dev/null || missing+=(redis-server)
PATH=$PATH:/usr/sbin command -v mosquitto >/dev/null || missing+=(mosquitto)
command -v mosquitto_sub >/dev/null || missing+=(mosquitto-clients)
command -v initdb >/dev/null || compgen -G '/usr/lib/postgresql/*/bin/initdb' >/dev/null || missing+=(postgresql)
PATH=$PATH:/usr/sbin command -v pgbouncer >/dev/null || missing+=(pgbouncer)
{ command -v prometheus && command -v promtool; } >/dev/null || missing+=(prometheus)
command -v cc >/dev/null || missing+=(gcc)
/usr/bin/python3 -c 'import zmq' >/dev/null 2>&1 || missing+=(python3-zmq)
# With micromamba, rabbitmq.sh installs a newer version than Debian's.
command -v micromamba >/dev/null || [ -d /usr/lib/rabbitmq/bin ] || missing+=(rabbitmq-server)
command -v "${CHROMIUM:-chromium}" google-chrome >/dev/null || missing+=(chromium fonts-dejavu-core)
if [[ ${1:-} = chaos || ${1:-} = windows ]]; then
	PATH=$PATH:/usr/sbin command -v ip >/dev/null || missing+=(iproute2)
fi
if [ "${1:-}" = chaos ]; then
	PATH=$PATH:/usr/sbin command -v nft >/dev/null || missing+=(nftables)
fi
if [[ ${1:-} = guest || ${1:-} = windows ]]; then
	command -v mmdebstrap >/dev/null || missing+=(mmdebstrap)
	[ -e /usr/share/keyrings/debian-archive-keyring.gpg ] || missing+=(debian-archive-keyring)
fi
if [ "${1:-}" = guest ]; then
	PATH=$PATH:/usr/sbin command -v mkfs.ext4 >/dev/null || missing+=(e2fsprogs)
	command -v qemu-system-x86_64 >/dev/null || missing+=(qemu-system-x86)
	command -v qemu-img >/dev/null || missing+=(qemu-utils)
	command -v socat >/dev/null || missing+=(socat)
	command -v ssh >/dev/null || missing+=(openssh-client)
fi
if [ ${#missing[@]} -gt 0 ]; then
	echo "the integration tests need these Debian packages: ${missing[*]}" >&2
	if ! command -v apt-get >/dev/null; then
		echo "apt-get not found: install their equivalents" >&2
		exit 1
	fi
	sudo=()
	[ "$(id -u)" = 0 ] || sudo=(sudo)
	export DEBIAN_FRONTEND=noninteractive
	# Keep the packages from starting their services: tests start their own brokers.
	policy=/usr/sbin/policy-rc.d
	temporary=()
	trap '[ ${#temporary[@]} = 0 ] || "${sudo[@]}" rm -f "${temporary[@]}"' EXIT
	if [ ! -e "$policy" ]; then
		temporary+=("$policy")
		printf '#!/bin/sh\nexit 101\n' | "${sudo[@]}" tee "$policy" >/dev/null
		"${sudo[@]}" chmod +x "$policy"
	fi
	if [[ " ${missing[*]} " = *" postgresql "* ]]; then
		# Tests create their own clusters too.
		setting=/etc/postgresql-common/createcluster.d/longshore-needs.conf
		temporary+=("$setting")
		"${sudo[@]}" mkdir -p "$(dirname "$setting")"
		echo 'create_main_cluster = false' | "${sudo[@]}" tee "$setting" >/dev/null
	fi
	"${sudo[@]}" apt-get update -qq
	echo "installing ${missing[*]}"
	"${sudo[@]}" apt-get install -y -qq --no-install-recommends "${missing[@]}" >/dev/null
	for service in redis-server mosquitto prometheus postgresql pgbouncer rabbitmq-server; do
		case " ${missing[*]} " in
		# Do not start newly installed servers at boot either.
		*" $service "*) "${sudo[@]}" systemctl disable --quiet "$service" 2>/dev/null || true ;;
		esac
	done
fi
"$(dirname "$0")/seastreamer.sh" >/dev/null
"$(dirname "$0")/pulsar.sh" >/dev/null
"$(dirname "$0")/jars.sh" apicurio >/dev/null
"$(dirname "$0")/jars.sh" hivemq >/dev/null
"$(dirname "$0")/jars.sh" kafkabroker >/dev/null
"$(dirname "$0")/rabbitmq.sh" >/dev/null
"$(dirname "$0")/serializers.sh" >/dev/null
"$(dirname "$0")/web.sh" >/dev/null
"$(dirname "$0")/zensical.sh" >/dev/null
"$(dirname "$0")/goreleaser.sh" >/dev/null
