#!/usr/bin/env bash
# SPDX-License-Identifier: Apache-2.0
# Installs the console's type checker, linter and browser driver, and postgres.js, and prints their
# node_modules directory. It is cached outside the checkout, keyed by the lock file.
# tools/web/tsconfig.json finds it through the link .cache/web/node_modules.
set -euo pipefail
cd "$(dirname "$0")/.."
dir=${XDG_CACHE_HOME:-$HOME/.cache}/longshore/web/$(cksum <tools/web/package-lock.json | cut -d' ' -f1)
if [ ! -e "$dir/installed" ]; then
	command -v npm >/dev/null || { echo "npm not found: install Node.js 26 or newer" >&2; exit 1; }
	mkdir -p "$dir"
	cp tools/web/package.json tools/web/package-lock.json "$dir"
	(cd "$dir" && npm ci --ignore-scripts --no-audit --no-fund >&2 && touch installed)
fi
if [ ! .cache/web/node_modules -ef "$dir/node_modules" ]; then
	rm -rf .cache/web
	mkdir -p .cache/web
	ln -s "$dir/node_modules" .cache/web/node_modules
fi
echo "$dir/node_modules"
