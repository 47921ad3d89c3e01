#!/usr/bin/env bash
# SPDX-License-Identifier: Apache-2.0
# Installs Zensical in a virtual environment, with Mermaid in its node_modules, and prints its directory.
# It is cached outside the checkout, keyed by the versions in tools/site and Python's version.
set -euo pipefail
cd "$(dirname "$0")/site"
if ! python3 -c 'import sys; sys.exit(sys.version_info < (3, 14))'; then
	echo "Zensical cannot run: install Python 3.14 or newer as python3" >&2
	exit 1
fi
key=$(python3 -VV | cat - requirements.txt package-lock.json | cksum | cut -d' ' -f1)
dir=${XDG_CACHE_HOME:-$HOME/.cache}/longshore/zensical/$key
if [ ! -e "$dir/installed" ]; then
	command -v npm >/dev/null || { echo "npm not found: install Node.js 26 or newer" >&2; exit 1; }
	python3 -m venv --clear "$dir" >&2
	"$dir/bin/python" -m pip install --quiet --disable-pip-version-check --no-input -r requirements.txt >&2
	cp package.json package-lock.json "$dir"
	# npm would warn that Mermaid asks for a newer Node.js, but only browsers run it.
	(cd "$dir" && npm ci --ignore-scripts --no-audit --no-fund --loglevel error >&2)
	touch "$dir/installed"
fi
echo "$dir"
