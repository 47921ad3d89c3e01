#!/usr/bin/env bash
# SPDX-License-Identifier: Apache-2.0
# jars.sh KIT downloads the jars of internal/testkit/KIT/pom.xml with Maven and prints
# their directory. They are cached outside the checkout, keyed by the pom.
set -euo pipefail
cd "$(dirname "$0")/.."
pom=internal/testkit/$1/pom.xml
cache=${XDG_CACHE_HOME:-$HOME/.cache}/longshore/$1
jars=$cache/$(cksum <"$pom" | cut -d' ' -f1)
if [ ! -d "$jars" ]; then
	command -v mvn >/dev/null || { echo "maven is missing: run make needs" >&2; exit 1; }
	mkdir -p "$cache"
	build=$(mktemp -d "$cache/build.XXXXXX")
	trap 'rm -rf "$build"' EXIT
	echo "fetching the jars of $1 for the tests" >&2
	cp "$pom" "$build/pom.xml"
	# Maven Central drops a request now and then.
	for try in 1 2 3; do
		if (cd "$build" && mvn -B -q dependency:copy-dependencies -DincludeScope=runtime -DoutputDirectory="$build/jars") >&2; then break; fi
		[ "$try" != 3 ] || { echo "cannot fetch from Maven Central: run tools/jars.sh $1 again" >&2; exit 1; }
	done
	# A concurrent run may have stored the same jars already.
	[ -d "$jars" ] || mv "$build/jars" "$jars"
fi
echo "$jars"
