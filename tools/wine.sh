#!/usr/bin/env bash
# SPDX-License-Identifier: Apache-2.0
# Unpacks Debian 13's Wine in a cache outside the checkout, and prints its root directory.
# It registers nothing with the kernel. Unpacking needs root. Run "tools/needs.sh windows" first.
set -euo pipefail
root=${XDG_CACHE_HOME:-$HOME/.cache}/longshore/wine
if [ ! -e "$root/complete" ]; then
	if [ "$(id -u)" != 0 ] || [ "$(uname -sm)" != "Linux x86_64" ]; then
		echo "cannot install Wine: run this as root on linux/amd64" >&2
		exit 1
	fi
	echo "fetching Wine for the tests, about 1 GB" >&2
	rm -rf --one-file-system "$root"
	mkdir -p "$root"
	mmdebstrap --quiet --variant=apt --include=wine,wine64 \
		--dpkgopt='path-exclude=/usr/share/doc/*' --dpkgopt='path-exclude=/usr/share/locale/*' trixie "$root" >&2
	mkdir -p "$root/run/user/0" # for the socket of Wine's server, which would otherwise be in the shared /tmp
	echo 127.0.0.1 localhost >"$root/etc/hosts"
	# Create drive C: once, because that takes a while.
	unshare --net --pid --fork --kill-child --mount-proc="$root/proc" chroot "$root" \
		env -u TMPDIR WINEPREFIX=/wine WINEDEBUG=-all WINEDLLOVERRIDES=mscoree,mshtml= sh -c 'wine wineboot && wineserver --wait' >&2
	touch "$root/complete"
fi
echo "$root"
