// SPDX-License-Identifier: Apache-2.0

//go:build unix

package cli

import (
	"context"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/longshore-go/longshore/internal/plugin/conform"
)

func TestSplitWords(t *testing.T) {
	for in, want := range map[string][]string{
		"a b":                 {"a", "b"},
		"  a\t 'b c'  \n":     {"a", "b c"},
		`a"b c"d ''`:          {"ab cd", ""},
		`a\ b \"c "d\"e\f"`:   {"a b", `"c`, `d"e\f`},
		`'$HOME \n' "$x \$y"`: {`$HOME \n`, "$x $y"},
		"grün":                {"grün"},
		`"it's"`:              {"it's"},
	} {
		if got, err := splitWords(in); err != nil || !cmp.Equal(want, got) {
			t.Errorf("splitWords(%q) = %q, %v; want %q", in, got, err, want)
		}
	}
	for in, want := range map[string]string{"": "the command is empty", "  ": "the command is empty", "a 'b": "unterminated", `a\`: "unterminated", `"a\"`: "unterminated"} {
		if got, err := splitWords(in); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("splitWords(%q) = %q, %v; want an error containing %q", in, got, err, want)
		}
	}
}

// If the path is not a plugin, conform exits with ExitNotPlugin, prints one error line and writes no report.
func TestConformRejectsAPathThatIsNotAPlugin(t *testing.T) {
	dir := t.TempDir()
	write := func(name, text string, mode fs.FileMode) string {
		path := filepath.Join(dir, name)
		if err := os.WriteFile(path, []byte(text), mode); err != nil {
			t.Fatal(err)
		}
		return path
	}
	for name, tt := range map[string]struct{ path, want string }{
		"missing":        {filepath.Join(dir, "longshore-transport-none"), "no such file"},
		"directory":      {dir, "the file must be named longshore-transport-"},
		"not executable": {write("longshore-transport-plain", "x", 0o600), "chmod +x"},
		"not a program":  {write("longshore-transport-text", "x\n", 0o700), "exec: the file is neither"},
		"wrong name":     {write("plugin", "#!/bin/sh\n", 0o700), "the file must be named longshore-transport-"},
		"other program":  {write("longshore-transport-sh", "#!/bin/sh\necho hello\n", 0o700), "the plugin exited with status 0 before its handshake"},
	} {
		t.Run(name, func(t *testing.T) {
			cards := t.TempDir()
			status, out, errs := call(t, "conform", tt.path, "--card", filepath.Join(cards, "card.md"))
			if status != ExitNotPlugin || out != "" {
				t.Errorf("got status %d and output %q, want %d and none", status, out, ExitNotPlugin)
			}
			if !strings.HasPrefix(errs, "longshore: start plugin ") || !strings.Contains(errs, tt.want) || strings.Count(errs, "\n") != 1 {
				t.Errorf("got %q, want one line containing %q", errs, tt.want)
			}
			if left, err := os.ReadDir(cards); err != nil || len(left) > 0 {
				t.Errorf("got files %v, %v; want none", left, err)
			}
		})
	}
}

func TestSecondSignalDoesNotWaitForTheSuite(t *testing.T) {
	path := filepath.Join(t.TempDir(), "longshore-transport-stuck")
	if err := os.WriteFile(path, []byte("#!/bin/sh\nexec sleep 3600\n"), 0o700); err != nil {
		t.Fatal(err)
	}
	caught := &signalCatcher{abort: make(chan struct{})}
	close(caught.abort)
	if _, err := new(App).runSuite(t.Context(), &suiteRun{subject: conform.Subject{Path: path}}, caught); !errors.Is(err, context.Canceled) {
		t.Errorf("got %v, want cancellation", err)
	}
}
