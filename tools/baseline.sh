#!/usr/bin/env bash
# SPDX-License-Identifier: Apache-2.0
# baseline.sh BUF RELEASE makes a tag or commit the baseline for compatibility checks.
# It takes the protocol and the stored files from the code of RELEASE, and
# changes the checkout only after every step has passed.
set -euo pipefail
cd "$(dirname "$0")/.."
buf=$1
release=$2
go=${GO:-go}
export CGO_ENABLED=0

image=pluginapi/proto/image.binpb
stored=test/compat/testdata/releases/$release
work=$PWD/.cache/baseline

fail() {
	echo "baseline: $*" >&2
	exit 1
}

case $release in
'' | [.-]* | *[!A-Za-z0-9._-]*) fail "invalid release \"$release\": run make baseline RELEASE=TAG-OR-COMMIT" ;;
esac
if [ -e "$stored" ]; then
	fail "$stored exists: a release is recorded once, so name a new one"
fi
# The name of a branch, or HEAD, would later mean another commit.
if ! commit=$(git rev-parse --quiet --verify "refs/tags/$release^{commit}"); then
	commit=$(git rev-parse --quiet --verify "$release^{commit}" || true)
	case $commit in
	"$release"*) ;;
	*) fail "$release is not a tag or a commit ID: tag the release first" ;;
	esac
fi

rm -rf "$work"
mkdir -p "$work/source"
trap 'rm -rf "$work"' EXIT
git archive "$commit" | tar -xf - -C "$work/source"

if ! "$buf" breaking "$work/source" --against $image; then
	fail "$release breaks the released protocol: restore it, or name a later release"
fi
"$buf" build "$work/source" --exclude-source-info -o "$work/image.binpb"

# The recorder comes from this checkout, and runs on the code of the release.
rm -rf "$work/source/test/compat"
cp -R test/compat "$work/source/test/compat"
"$go" -C "$work/source" test -vet=off -count=1 -timeout 20m -tags integration -run '^TestRecorded' ./test/compat -record "$work/stored"

mv "$work/image.binpb" $image
mv "$work/stored" "$stored"
echo "$release is the baseline: commit $image and $stored"
