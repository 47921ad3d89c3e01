#!/usr/bin/env bash
# SPDX-License-Identifier: Apache-2.0
# toolexec.sh TOOL ARGUMENT... runs the compiler or the linker for go test -toolexec.
# Go links each test program again in every run. If $LINK_CACHE names a directory, this script
# keeps each package's latest program there, and reuses it until one of its inputs changes.
set -euo pipefail
# Only the tools collect less garbage. Tests keep Go's defaults, because some measure memory.
export GOGC=off GOMEMLIMIT=1GiB
if [ "${1##*/}" != link ]; then
	exec "$@"
fi

# Go derives the build ID from the toolchain, the flags and the content of every linked package.
id=
output=
previous=
for argument; do
	[[ $argument != -buildid=* ]] || id=${argument#-buildid=}
	[ "$previous" != -o ] || output=$argument
	previous=$argument
done
if [ -z "$id" ] || [ -z "$output" ]; then
	exec "$@"
fi

link_or_copy() {
	ln "$@" 2>/dev/null || cp "$@" 2>/dev/null
}

store() {
	rm -rf "$dir" &&
		mkdir -p "$dir" &&
		link_or_copy "$output" "$dir/$$" &&
		mv "$dir/$$" "$cached"
}

if [ -z "${LINK_CACHE:-}" ]; then
	"$@"
else
	dir=$LINK_CACHE/${TOOLEXEC_IMPORTPATH//\//_}
	cached=$dir/${id//\//.}
	if ! link_or_copy "$cached" "$output"; then
		"$@"
		store || rm -f "$dir/$$" # after a failure, such as a full disk, the next run links again
	fi
fi

# Go would now hash the whole program and write the hash into it. A short launcher takes its place.
mkdir -p "${output%/*}/exe"
mv "$output" "${output%/*}/exe/"
printf '%s\n' '#!/bin/sh' 'exec "${0%/*}/exe/${0##*/}" "$@"' >"$output"
chmod +x "$output"
