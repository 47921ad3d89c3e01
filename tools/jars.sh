#!/usr/bin/env bash
# SPDX-License-Identifier: Apache-2.0
# jars.sh KIT [VERSION] downloads the jars of internal/testkit/KIT/pom.xml with Maven and prints
# their directory. VERSION sets the pom's property broker.version. The jars are cached outside the
# checkout, keyed by the pom and VERSION.
set -euo pipefail
cd "$(dirname "$0")/.."
pom=internal/testkit/$1/pom.xml
version=${2:+-Dbroker.version=$2}
cache=${XDG_CACHE_HOME:-$HOME/.cache}/longshore/$1
jars=$cache/$(cksum <"$pom" | cut -d' ' -f1)${2:+-$2}
if [ ! -d "$jars" ]; then
	command -v mvn >/dev/null || { echo "mvn not found: install Maven 3.10 or newer" >&2; exit 1; }
	mkdir -p "$cache"
	build=$(mktemp -d "$cache/build.XXXXXX")
	trap 'rm -rf "$build"' EXIT
	echo "fetching the jars of $* for the tests" >&2
	cp "$pom" "$build/pom.xml"
	# Maven Central drops a request now and then.
	for try in 1 2 3; do
		if (cd "$build" && mvn -B -q $version dependency:copy-dependencies -DincludeScope=runtime -DoutputDirectory="$build/jars") >&2; then break; fi
		[ "$try" != 3 ] || { echo "cannot fetch from Maven Central: run tools/jars.sh $* again" >&2; exit 1; }
	done
	# A concurrent run may have stored the same jars already.
	[ -d "$jars" ] || mv "$build/jars" "$jars"
fi
echo "$jars"
