// SPDX-License-Identifier: Apache-2.0

package cli

import (
	"os"
	"path/filepath"
	"runtime/debug"
	"strings"
	"syscall"
	"testing"

	"github.com/longshore-go/longshore/cmd/longshore/internal/scaffold"
	"github.com/longshore-go/longshore/internal/testkit/filetest"
	"github.com/longshore-go/longshore/internal/testkit/golden"
)

// "new transport" prints different next steps for a release, a checkout and a development build.
func TestNextSteps(t *testing.T) {
	var all strings.Builder
	for _, tt := range []struct {
		name   string
		module scaffold.Module
	}{
		{"release", scaffold.Module{Name: "harbour", Version: "v1.2.3"}},
		{"checkout", scaffold.Module{Name: "harbour", Replace: "../longshore", Dir: "my transports/harbour"}},
		{"development build", scaffold.Module{Name: "harbour", Path: "github.com/somebody/longshore-transport-harbour"}},
	} {
		all.WriteString("-- " + tt.name + " --\n" + nextSteps(tt.module.WithDefaults(), 15))
	}
	golden.Compare(t, "testdata/new-transport.golden", []byte(strings.ReplaceAll(all.String(), searchExample, "grep -rn REPLACE .")))
}

func TestNewTransport(t *testing.T) {
	root, err := filepath.Abs("../../../..")
	if err != nil {
		t.Fatal(err)
	}
	t.Chdir(t.TempDir())
	status, out, errs := call(t, "new", "transport", "harbour", "--dir", "a/b", "--replace", root)
	if status != ExitOK || errs != "" {
		t.Fatalf("got status %d, standard error %q", status, errs)
	}
	if want := "cd a/b\n  go mod tidy\n"; !strings.Contains(out, want) {
		t.Errorf("got %q, want it to contain %q", out, want)
	}
	mod, err := os.ReadFile("a/b/go.mod")
	if err != nil || !strings.Contains(string(mod), "=> "+filepath.ToSlash(root)) {
		t.Errorf("got %q, %v", mod, err)
	}
	// A second run fails because the directory is no longer empty.
	status, out, errs = call(t, "new", "transport", "harbour", "--dir", "a/b")
	if status != ExitUsage || out != "" || !strings.Contains(errs, `--dir cannot be "a/b": it already contains`) {
		t.Errorf("got status %d, %q and %q, want %d", status, out, errs, ExitUsage)
	}
}

func TestNewTransportUsage(t *testing.T) {
	t.Chdir(t.TempDir())
	filetest.Write(t, "file", "")
	for _, tt := range []struct {
		name   string
		args   []string
		status int
		want   string
	}{
		{"no name", nil, ExitUsage, "NAME is missing; see longshore new transport --help"},
		{"two names", []string{"a", "b"}, ExitUsage, "expected one NAME, got 2 arguments"},
		{"name", []string{"My Queue"}, ExitUsage, `NAME cannot be "My Queue"`},
		{"module", []string{"x", "--module", "github.com/me/x"}, ExitUsage, "use github.com/me/x/longshore-transport-x; see longshore new transport --help"},
		{"replace", []string{"x", "--replace", "nowhere"}, ExitUsage, `--replace cannot be "nowhere"`},
		{"a file", []string{"x", "--dir", "file"}, ExitUsage, `--dir cannot be "file": it is a file`},
		{"below a file", []string{"x", "--dir", "file/x"}, ExitInternal, syscall.ENOTDIR.Error()},
	} {
		t.Run(tt.name, func(t *testing.T) {
			status, out, errs := call(t, append([]string{"new", "transport"}, tt.args...)...)
			if status != tt.status || out != "" {
				t.Errorf("got status %d and output %q, want %d and none", status, out, tt.status)
			}
			if !strings.HasPrefix(errs, "longshore: ") || !strings.Contains(errs, tt.want) {
				t.Errorf("got %q, want it to contain %q", errs, tt.want)
			}
		})
	}
	if status, _, errs := call(t, "new", "transprot"); status != ExitUsage || !strings.Contains(errs, "did you mean transport?") {
		t.Errorf("got status %d and %q", status, errs)
	}
	if entries, err := os.ReadDir("."); err != nil || len(entries) != 1 {
		t.Errorf("%v: got %v in the directory, want only the file", err, entries)
	}
}

// The generated go.mod may require only a longshore version that other users can download.
func TestReleaseVersionOf(t *testing.T) {
	const here = scaffold.Longshore
	for _, tt := range []struct {
		name string
		main debug.Module
		want string
	}{
		{"no version", debug.Module{Path: here}, ""},
		{"go build", debug.Module{Path: here, Version: "(devel)"}, ""},
		{"a tag", debug.Module{Path: here, Version: "v1.2.3"}, "v1.2.3"},
		{"a pre-release tag", debug.Module{Path: here, Version: "v1.2.3-rc.1"}, "v1.2.3-rc.1"},
		{"a tag with changes", debug.Module{Path: here, Version: "v1.2.3+dirty"}, ""},
		{"a commit of a checkout", debug.Module{Path: here, Version: "v0.0.0-20261130104524-8d831b5aaaaa"}, ""},
		{"a commit after a tag", debug.Module{Path: here, Version: "v1.2.4-0.20261130104524-8d831b5aaaaa"}, ""},
		{"a commit that go install fetched", debug.Module{Path: here, Version: "v0.0.0-20261130104524-8d831b5aaaaa", Sum: "h1:x"}, "v0.0.0-20261130104524-8d831b5aaaaa"},
		{"a tool of a module that replaces it", debug.Module{Path: here, Version: "v1.2.3", Replace: &debug.Module{Path: "../longshore"}}, ""},
		{"another module", debug.Module{Path: "example.com/fork", Version: "v1.2.3"}, ""},
	} {
		if got := releaseVersionOf(&debug.BuildInfo{Main: tt.main}, true); got != tt.want {
			t.Errorf("%s: got %q, want %q", tt.name, got, tt.want)
		}
	}
	if got := releaseVersionOf(nil, false); got != "" {
		t.Errorf("got %q without build information", got)
	}
}
