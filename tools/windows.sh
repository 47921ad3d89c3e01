#!/usr/bin/env bash
# SPDX-License-Identifier: Apache-2.0
# windows.sh tests the Windows build under Wine. Run it through make release-check.
set -euo pipefail
cd "$(dirname "$0")/.."
go=${GO:-go}
export CGO_ENABLED=0
programs=$(mktemp -d /tmp/longshore-windows.XXXXXX) # Wine sees only /tmp and the checkout
trap 'rm -rf "$programs"' EXIT
flags=(-vet=off -count=1 -timeout 15m -p 2)
status=0

# The tests have no network, and Wine has no go command.
"$go" mod download
"$go" -C test/thirdparty mod download
GOOS=windows "$go" build -tags integration -o "$programs/" ./cmd/longshore ./plugins/*/longshore-transport-* \
	./internal/testkit/mosquitto/longshore-mqtt-outside \
	./internal/testkit/memory/longshore-transport-memory ./internal/testkit/testplugin/longshore-transport-test

TMPDIR=/tmp ./tools/with-wine.sh "$go" test "${flags[@]}" -tags integration,emulation -v ./test/windows -programs "$programs" || status=1

# The console of a killed program can stay behind, and would keep a pipe to go test open.
printf '%s\n' '#!/bin/sh' 'log=$(mktemp -p "${0%/*}")' 'wine "$@" >"$log" 2>&1' 'status=$?' 'cat "$log"' 'exit $status' >"$programs/run-test"
chmod +x "$programs/run-test"

test_in_wine() { # GO-TEST-ARGUMENT...
	GOOS=windows PROGRAMTEST_PREBUILT=Z:$programs ./tools/with-wine.sh "$go" test "${flags[@]}" -exec "$programs/run-test" "$@" || status=1
}
test_in_wine ./host ./host/test/lifecycle ./host/service ./host/hosttest ./host/journal ./pluginapi/... ./plugins/pipe \
	./internal/plugin/process ./internal/base/... ./cmd/longshore ./cmd/longshore/internal/{command,install}
test_in_wine ./plugins/file/internal/writer -run 'TestRotation(While|Waits|Keeps)' # its other tests are slow under Wine
exit "$status"
