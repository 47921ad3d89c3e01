// SPDX-License-Identifier: Apache-2.0

//go:build integration && unix

package examples

import (
	"os"
	"path/filepath"
	"testing"
)

func TestPythonWorker(t *testing.T) {
	examples, err := filepath.Abs("../../examples")
	if err != nil {
		t.Fatal(err)
	}
	dir := t.TempDir() // the journal is created in the working directory
	if err := os.Symlink(examples, filepath.Join(dir, "examples")); err != nil {
		t.Fatal(err)
	}
	out, log := run(t, dir, "../../examples/python-worker/words.txt", "longshore", "run", "examples/python-worker/service.yaml")
	compare(t, "python-worker", out, log)
}
