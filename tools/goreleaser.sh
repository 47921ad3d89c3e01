#!/usr/bin/env bash
# SPDX-License-Identifier: Apache-2.0
# Installs GoReleaser, with which a test releases the scaffold, in a cache outside the checkout, and
# prints its directory. Without micromamba it is built from source, which takes several minutes.
set -euo pipefail
version=2.11.2
prefix=${XDG_CACHE_HOME:-$HOME/.cache}/longshore/goreleaser/$version
if [ ! -e "$prefix/complete" ]; then
	rm -rf "$prefix"
	if command -v micromamba >/dev/null; then
		micromamba create -q -y -p "$prefix" --override-channels -c conda-forge "goreleaser=$version" >&2
	else
		GOBIN=$prefix/bin CGO_ENABLED=0 "${GO:-go}" install "github.com/goreleaser/goreleaser/v2@v$version"
	fi
	touch "$prefix/complete"
fi
echo "$prefix/bin"
