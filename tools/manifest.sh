#!/usr/bin/env bash
# SPDX-License-Identifier: Apache-2.0
# manifest.sh VALIDATOR FILE checks a Kubernetes manifest against the schemas that come with
# kubernetes-validate. It needs no cluster or network. Run it through make lint-manifest.
set -euo pipefail
validator=$1
manifest=$2
oldest=1.30 # the first version that enables the preStop hook "sleep"

# The validator succeeds with a warning if it does not know a kind, so any output is a failure.
problems=$("$validator" --strict --quiet -k $oldest "$manifest" 2>&1) || problems+=" (status $?)"
if [ -n "$problems" ]; then
	echo "$problems" >&2
	exit 1
fi

# Make sure that the validator looks at nested fields.
problems=$(sed s/livenessProbe/livenesProbe/ "$manifest" | "$validator" --strict --quiet -k $oldest - || true)
if [[ $problems != *"'livenesProbe' was unexpected"* ]]; then
	echo "$validator did not reject a misspelt field: $problems" >&2
	exit 1
fi
