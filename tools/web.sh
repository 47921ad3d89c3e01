#!/usr/bin/env bash
# SPDX-License-Identifier: Apache-2.0
# Installs the console's type checker, linter and browser driver, and prints their
# node_modules directory. It is under .cache, which the Go tools ignore.
set -euo pipefail
cd "$(dirname "$0")/.."
dir=$PWD/.cache/web
if ! cmp -s tools/web/package-lock.json "$dir/installed"; then
	command -v npm >/dev/null || { echo "npm not found: install Node.js 20 or newer" >&2; exit 1; }
	mkdir -p "$dir"
	cp tools/web/package.json tools/web/package-lock.json "$dir"
	(cd "$dir" && npm ci --ignore-scripts --no-audit --no-fund >&2 && cp package-lock.json installed)
fi
echo "$dir/node_modules"
