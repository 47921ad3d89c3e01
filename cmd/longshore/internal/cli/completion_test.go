// SPDX-License-Identifier: Apache-2.0

package cli

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/longshore-go/longshore/internal/testkit/servicetest"
	"github.com/longshore-go/longshore/internal/wire/handshake"
)

// complete returns the shell completions for the last of args.
func complete(t *testing.T, args ...string) (offers []string, directive cobra.ShellCompDirective) {
	t.Helper()
	_, out, _ := call(t, append([]string{cobra.ShellCompRequestCmd}, args...)...)
	lines := strings.Fields(out)
	last := len(lines) - 1
	if _, err := fmt.Sscanf(lines[last], ":%d", &directive); err != nil {
		t.Fatalf("%v: got %q", args, out)
	}
	return lines[:last], directive
}

// Each flag's help text lists the values that it takes. The completions must match that list.
func TestFlagValuesAreCompleted(t *testing.T) {
	var (
		listsValues    = regexp.MustCompile(`: ([a-z]+(?:(?:, | or )[a-z]+)*)(?: \(comma-separated\))?$`)
		separator      = regexp.MustCompile(`, | or `)
		takesFile      = regexp.MustCompile("FILE`|`PATH|`command|(this|JSON) (file|executable)|executable to")
		takesDirectory = regexp.MustCompile("`DIR|(this|output) directory")
	)
	for name, cmd := range leaves(new(App).root()) {
		check := func(f *pflag.Flag) {
			if f.NoOptDefVal != "" || f.Name == "transport" {
				return
			}
			var want []string
			wantDirective := cobra.ShellCompDirectiveNoFileComp
			switch m := listsValues.FindStringSubmatch(f.Usage); {
			case m != nil:
				want = separator.Split(m[1], -1)
			case takesFile.MatchString(f.Usage):
				wantDirective = cobra.ShellCompDirectiveDefault
			case takesDirectory.MatchString(f.Usage):
				wantDirective = cobra.ShellCompDirectiveFilterDirs
			}
			got, directive := complete(t, append(strings.Fields(name), "--"+f.Name, "")...)
			slices.Sort(got)
			slices.Sort(want)
			if !slices.Equal(got, want) || directive != wantDirective {
				t.Errorf("%s --%s: got %q and directive %d, want %q and %d", name, f.Name, got, directive, want, wantDirective)
			}
		}
		cmd.LocalFlags().VisitAll(check)
		cmd.InheritedFlags().VisitAll(check)
	}
}

func TestListFlagIsCompletedAfterAComma(t *testing.T) {
	got, _ := complete(t, "run", "--admin-redact", "headers,")
	servicetest.Expect(t, "offers", got, "headers,payloads", "headers,errors")
}

func TestTransportFlagOffersTheInstalledPlugins(t *testing.T) {
	dir := t.TempDir()
	t.Setenv("LONGSHORE_PLUGIN_DIR", dir)
	if err := os.WriteFile(filepath.Join(dir, handshake.FileName("carrier")), nil, 0o700); err != nil {
		t.Fatal(err)
	}
	if got, _ := complete(t, "pub", "--transport", ""); !slices.Contains(got, "carrier") {
		t.Errorf("got %q, want carrier among them", got)
	}
}
