#!/usr/bin/env bash
# SPDX-License-Identifier: Apache-2.0
# windows.sh tests the Windows build under Wine. Run it through make release-check.
set -euo pipefail
cd "$(dirname "$0")/.."
go=${GO:-go}
export CGO_ENABLED=0
programs=$(mktemp -d /tmp/longshore-windows.XXXXXX) # Wine sees only /tmp and the checkout
trap 'rm -rf "$programs"' EXIT
flags=(-vet=off -count=1 -timeout 1h -p 2)
status=0

# The tests have no network, and Wine has no go command.
"$go" mod download
"$go" -C test/thirdparty mod download
GOOS=windows "$go" build -o "$programs/" ./cmd/longshore ./plugins/*/longshore-transport-* \
	./internal/testkit/memory/longshore-transport-memory ./internal/testkit/testplugin/longshore-transport-test

TMPDIR=/tmp ./tools/with-wine.sh "$go" test "${flags[@]}" -tags integration,emulation -v ./test/windows -programs "$programs" || status=1
GOOS=windows PROGRAMTEST_PREBUILT=Z:$programs ./tools/with-wine.sh "$go" test "${flags[@]}" -exec wine \
	./host ./host/hosttest ./host/journal ./host/service ./pluginapi/... ./internal/plugin/process ./internal/base/... || status=1
exit "$status"
