#!/usr/bin/env bash
# SPDX-License-Identifier: Apache-2.0
# Usage: dist.sh DIRECTORY 'OS/ARCH...' GO-BUILD-ARGUMENT...
#
# Writes one release archive per platform, and their checksums. Run it through make dist.
set -euo pipefail
out=$1 platforms=${2:?give at least one platform, such as linux/amd64} go=${GO:-go}
shift 2
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
sha256=(sha256sum)
command -v sha256sum >/dev/null || sha256=(shasum -a 256)
# Otherwise root would unpack files that belong to the builder's user ID.
owner=(--uid 0 --gid 0)
[[ $(tar --version) != *GNU* ]] || owner=(--owner 0 --group 0)

if [[ $platforms = *windows/* ]] && ! command -v zip >/dev/null; then
	echo "zip not found: install it, or leave Windows out of PLATFORMS" >&2
	exit 1
fi

mkdir "$work/archives"
CGO_ENABLED=0 "$go" -C tools build -o "$work/releasedocs" ./releasedocs
revision=$(git rev-parse HEAD 2>/dev/null) || revision=main

for platform in $platforms; do
	echo "building $platform"
	target=(env CGO_ENABLED=0 "GOOS=${platform%/*}" "GOARCH=${platform#*/}" "$go")
	"${target[@]}" build -ldflags='-s -w' -o "$work/build/" "$@"
	"${target[@]}" list -deps -json=Dir,ImportPath,Standard,Module "$@" | "$work/releasedocs" "$work/build" "$revision"
	version=$("$go" version -m "$work/build/longshore$("${target[@]}" env GOEXE)" | awk '$1 == "mod" { print $3 }' | tr -d '()')
	name=longshore_${version}_${platform/\//_}
	mv "$work/build" "$work/$name"
	cp deploy/alerts.yml "$work/$name"
	if [ "${platform%/*}" = windows ]; then
		(cd "$work" && zip -q -r -X "archives/$name.zip" "$name")
	else
		cp deploy/longshore.service "$work/$name"
		# COPYFILE_DISABLE keeps macOS metadata files out.
		COPYFILE_DISABLE=1 tar -C "$work" "${owner[@]}" --numeric-owner -czf "$work/archives/$name.tar.gz" "$name"
	fi
done

mkdir -p "$out"
(cd "$work/archives" && "${sha256[@]}" -- *) | tee "$out/SHA256SUMS"
mv "$work"/archives/* "$out"
