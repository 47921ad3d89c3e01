// SPDX-License-Identifier: Apache-2.0

package process

import (
	"os"
	"path/filepath"
	"testing"
)

func TestGoToolReadsOnlyToolDirectives(t *testing.T) {
	const pkg = "example.com/longshore-transport-x"
	for text, want := range map[string]string{
		"tool " + pkg:                          pkg,
		"tool (\n\t" + pkg + "/v2 // queue\n)": pkg + "/v2",
		"tool " + pkg + "y":                    "",
		"// tool " + pkg:                       "",
		"module " + pkg:                        "",
		"require (\n\t" + pkg + " v1.0.0\n)":   "",
	} {
		dir := filepath.Join(filepath.Dir(write(t, "go.mod", 0o600, []byte(text+"\n"))), "cmd")
		if err := os.Mkdir(dir, 0o700); err != nil {
			t.Fatal(err)
		}
		t.Chdir(dir)
		if got := findGoTool("x"); got != want {
			t.Errorf("%q: got %q, want %q", text, got, want)
		}
	}
}
