// SPDX-License-Identifier: Apache-2.0

//go:build unix

package scaffold

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
)

func TestGoMod(t *testing.T) {
	root, err := filepath.Abs("../../../..")
	if err != nil {
		t.Fatal(err)
	}
	spaced := filepath.Join(t.TempDir(), "a folder")
	if err := os.Symlink(root, spaced); err != nil {
		t.Fatal(err)
	}
	const head = "module example.com/longshore-transport-x\n\ngo 1.27.0\n"
	const tool = "\ntool github.com/longshore-go/longshore/cmd/longshore\n"
	const require, replace = "\nrequire github.com/longshore-go/longshore ", "\nreplace github.com/longshore-go/longshore => "
	for _, tt := range []struct {
		name   string
		module Module
		want   string
	}{
		{"release", Module{Version: "v1.2.3"}, head + require + "v1.2.3\n" + tool},
		{"development build", Module{}, head + tool},
		{"checkout", Module{Replace: root}, head + require + "v0.0.0\n" + tool + replace + root + "\n"},
		{"checkout of a release", Module{Version: "v1.2.3", Replace: root}, head + require + "v1.2.3\n" + tool + replace + root + "\n"},
		{"relative checkout", Module{Replace: "../../../.."}, head + require + "v0.0.0\n" + tool + replace + "../../../../..\n"},
		{"relative checkout beside", Module{Replace: "../../../..", Dir: filepath.Join("..", "..", "..", "..", "..", "x")}, head + require + "v0.0.0\n" + tool + replace + "../" + filepath.Base(root) + "\n"},
		{"checkout within", Module{Replace: "../../../..", Dir: filepath.Dir(root)}, head + require + "v0.0.0\n" + tool + replace + "./" + filepath.Base(root) + "\n"},
		{"checkout with a space", Module{Replace: spaced}, head + require + "v0.0.0\n" + tool + replace + fmt.Sprintf("%q", spaced) + "\n"},
	} {
		t.Run(tt.name, func(t *testing.T) {
			tt.module.Name = "x"
			files, err := tt.module.Files()
			if err != nil {
				t.Fatal(err)
			}
			got := ""
			for _, f := range files {
				if f.Name == "go.mod" {
					got = string(f.Text)
				}
			}
			if diff := cmp.Diff(tt.want, got); diff != "" {
				t.Errorf("go.mod (-want +got):\n%s", diff)
			}
			parse := exec.Command("go", "mod", "edit", "-json", "/dev/stdin")
			parse.Stdin = strings.NewReader(got)
			if out, err := parse.CombinedOutput(); err != nil {
				t.Errorf("the go command cannot read it: %v\n%s", err, out)
			}
		})
	}
}
