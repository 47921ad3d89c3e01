#!/usr/bin/env bash
# SPDX-License-Identifier: Apache-2.0
# Prints the packages that `make test` runs. `make test-integration` runs all packages.
#
# Build constraints cannot make this choice, because `go test ./...` downloads and
# compiles a package's dependencies even if the package has no tests.
set -euo pipefail
cd "$(dirname "$0")/.."
go=${GO:-go}

# These libraries are slow to download and compile, and `make demo` does not need them.
libraries='apache/pulsar|aws/|bufbuild/|nats-io/|rabbitmq/|twmb/'
# These directories are left out because they need those libraries.
omitted='plugins/(kafka|nats|pulsar|rabbitmq)|host/schemaregistry|test/(api|inprocess)'
# These are left out to save time: tests that span packages, test kits, clients of other
# servers, and most internal packages of the file and ZeroMQ transports.
omitted+='|examples|test/(compat|crash|e2e)'
omitted+='|internal/(conform|memory|testkit)'
omitted+='|plugins/mqtt|host/pgjournal|internal/app/(otlp|postgres)'
omitted+='|plugins/file/internal/(format|index|position|reader|segment)'
omitted+='|plugins/zmq/internal/(intake|peering|sending|sendqueue)'
# These contain other modules.
omitted+='|bench|tools'

# `go list ./...` would download every dependency, so search for the test files instead.
files=$(find ./* -name testdata -prune -o -name '*_test.go' -print)
included=$(grep -Ev "^\./($omitted)/" <<<"$files")
packages=$(grep -L '^//go:build.*integration' $included | sed 's,/[^/]*$,,' | sort -u)

if grep '^//go:build.*!race' $(grep -E "^\./($omitted)/" <<<"$files") >&2; then
	echo "only make test can run these tests: do not omit their packages in $0" >&2
	exit 1
fi

imports=$("$go" list -deps -test -f '{{range .Imports}}{{println $.ImportPath "imports" .}}{{end}}' $packages)
if grep -E "/longshore/.* imports github.com/($libraries)" <<<"$imports" >&2; then
	echo "make test would compile a slow library: mark the test //go:build integration, or omit its package in $0" >&2
	exit 1
fi
echo "$packages"
