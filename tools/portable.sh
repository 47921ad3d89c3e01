#!/usr/bin/env bash
# SPDX-License-Identifier: Apache-2.0
# portable.sh DIR runs the default tier as a user who is not root, with imitations of macOS.
# It works in DIR, which every user must be able to reach. Run it through make release-check.
set -euo pipefail
cd "$(dirname "$0")/.."
work=$1
go=${GO:-go}
export FREEPORT_UNBOUND=1

# On macOS, TMPDIR has 49 bytes, ends with a slash and is behind a symbolic link.
mkdir -p "$work/tmp"
link=/tmp/longshore-$(printf %033d $$)
ln -sn "$work/tmp" "$link"
trap 'rm -f "$link"' EXIT
export TMPDIR=$link/

as_user=(env)
if [ "$(id -u)" = 0 ]; then
	# The user nobody cannot use root's checkout or caches.
	mkdir -p "$work/source"
	tar -cf - --exclude ./.git --exclude ./.cache --exclude ./bin . | tar -xf - -C "$work/source"
	chown -R nobody "$work"
	cd "$work/source"
	as_user=(setpriv --reuid nobody --regid "$(id -g nobody)" --clear-groups env "HOME=$work" "GOPROXY=$("$go" env GOPROXY)")
	unset GOCACHE GOENV GOMODCACHE GOPATH "${!XDG_@}"
fi

"${as_user[@]}" id
"${as_user[@]}" "$go" version
"${as_user[@]}" make test
