// SPDX-License-Identifier: Apache-2.0

//go:build integration

package examples

import "testing"

func TestPythonWorker(t *testing.T) {
	out, log := run(t, "../..", "../../examples/filter/words.txt", "longshore", "run", "examples/python-worker/service.yaml")
	compare(t, "python-worker", out, log)
}
