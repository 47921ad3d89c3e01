#!/usr/bin/env bash
# SPDX-License-Identifier: Apache-2.0
# with-wine.sh COMMAND... runs a Linux command that can start Windows programs with "wine PROGRAM".
# Both share a network that has only loopback, and every process ends with the command. Windows programs see the
# checkout and /tmp at their usual paths on drive Z:. It needs root.
set -euo pipefail
PATH=$PATH:/usr/sbin
checkout=$(cd -P "$(dirname "$0")/.." && pwd)
if [ $$ != 1 ]; then
	exec unshare --net --pid --fork --kill-child --mount-proc "$0" "$@"
fi
root=$("$checkout/tools/wine.sh")
ip link set lo up

# These mounts exist only in this namespace. The overlay discards whatever the programs write on drive C:.
mount -t tmpfs tmpfs "$root/mnt"
mkdir -p "$root/mnt/"{changes,work,root,bin}
merged=$root/mnt/root
mount -t overlay overlay -o "lowerdir=$root,upperdir=$root/mnt/changes,workdir=$root/mnt/work" "$merged"
for dir in /dev /proc /tmp "$checkout"; do
	mkdir -p "$merged$dir"
	mount --rbind "$dir" "$merged$dir"
done

# Debian's Wine crashes if TMPDIR is set.
settings='-u TMPDIR WINEPREFIX=/wine WINEDEBUG=-all WINEDLLOVERRIDES=mscoree,mshtml= LC_ALL=C.UTF-8'
printf '%s\n' '#!/bin/sh' "exec chroot '$merged' /usr/bin/env -C \"\$PWD\" $settings /usr/lib/wine/wine64 \"\$@\"" >"$root/mnt/bin/wine"
chmod +x "$root/mnt/bin/wine"
PATH=$root/mnt/bin:$PATH

# Wine's own services would otherwise inherit the first program's output, and keep it open.
chroot "$merged" /usr/bin/env $settings /usr/lib/wine/wineserver64 --persistent
wine cmd /c exit </dev/null >/dev/null 2>&1
"$@"
