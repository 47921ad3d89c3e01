#!/usr/bin/env bash
# SPDX-License-Identifier: Apache-2.0
# Prints the prefix of the RabbitMQ installation that the tests use, which holds
# lib/rabbitmq. With micromamba, it installs conda-forge's build in a cache outside
# the checkout. Without micromamba, it uses Debian's rabbitmq-server package.
set -euo pipefail
version=4.2.5
prefix=${XDG_CACHE_HOME:-$HOME/.cache}/longshore/rabbitmq/$version
if [ ! -e "$prefix/complete" ]; then
	if ! command -v micromamba >/dev/null; then
		[ -d /usr/lib/rabbitmq ] || { echo "RabbitMQ is missing: run make needs" >&2; exit 1; }
		echo /usr
		exit
	fi
	echo "fetching RabbitMQ $version for the tests, about 150 MB" >&2
	# A conda environment cannot be moved, so it is built in place and marked when complete.
	rm -rf "$prefix"
	micromamba create -q -y -p "$prefix" --override-channels -c conda-forge "rabbitmq-server=$version" >&2 ||
		{ echo "cannot fetch RabbitMQ from conda-forge: run tools/rabbitmq.sh again" >&2; exit 1; }
	touch "$prefix/complete"
fi
echo "$prefix"
