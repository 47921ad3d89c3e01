// SPDX-License-Identifier: Apache-2.0

package cli

import (
	"errors"
	"fmt"
	"regexp"
	"runtime/debug"
	"strings"

	"github.com/spf13/cobra"

	"github.com/longshore-go/longshore/cmd/longshore/internal/scaffold"
	"github.com/longshore-go/longshore/internal/text/term"
)

func (a *App) newCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "new",
		Short: "Generate code for a new transport",
		Args:  noArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			return cmd.Help()
		},
	}
	cmd.AddCommand(a.newTransportCommand())
	return cmd
}

func (a *App) newTransportCommand() *cobra.Command {
	var m scaffold.Module
	cmd := &cobra.Command{
		Use:   "transport NAME",
		Short: "Generate a Go module for a transport plugin",
		Long: `Generate the Go module longshore-transport-NAME: an in-memory queue that passes
the conformance suite, with a test, a README and a workflow that releases version
tags. Comments marked REPLACE show where your code goes. On failure, no files are
written.`,
		Args: exactlyOne("NAME"),
		RunE: func(cmd *cobra.Command, args []string) error {
			m.Name, m.Version = args[0], releaseVersionOf(debug.ReadBuildInfo())
			return a.newTransport(cmd, m.WithDefaults())
		},
	}
	cmd.Flags().StringVar(&m.Dir, "dir", "", "output `DIR`, new or empty (default longshore-transport-NAME)")
	cmd.Flags().StringVar(&m.Path, "module", "", "module path, ending in longshore-transport-NAME (default example.com/longshore-transport-NAME)")
	cmd.Flags().StringVar(&m.Replace, "replace", "", "build against the longshore checkout in this `DIR` instead of a release")
	return cmd
}

func (a *App) newTransport(cmd *cobra.Command, m scaffold.Module) error {
	files, err := m.Write()
	var argErr *scaffold.ArgumentError
	if errors.As(err, &argErr) {
		return &usageError{cmd.CommandPath(), err}
	}
	if err != nil {
		return &scaffoldError{err}
	}
	if _, err := fmt.Fprint(a.Out, nextSteps(m, len(files))); err != nil {
		return fmt.Errorf("write output: %w", err)
	}
	return nil
}

// scaffoldError reports that the module could not be written. It has no Unwrap method,
// because exitStatus would treat a wrapped *os.PathError as a usage error.
type scaffoldError struct{ err error }

func (e *scaffoldError) Error() string { return e.err.Error() }

func nextSteps(m scaffold.Module, files int) string {
	var s strings.Builder
	fmt.Fprintf(&s, "wrote %d files of module %s into %s\n\nNext:\n", files, m.Path, m.Dir)
	fmt.Fprintf(&s, "  cd %s\n", term.ShellQuote(m.Dir))
	if m.Version == "" && m.Replace == "" {
		fmt.Fprintf(&s, "  go mod edit -replace %s=CHECKOUT   # see below\n", scaffold.Longshore)
	}
	fmt.Fprintf(&s, `  go mod tidy
  go test ./...        # builds the plugin and runs the conformance suite
  go build -o bin/ .
  longshore conform bin/%s --card card.md

Read README.md, then run %s to see where your code goes.
`, m.Program(), searchExample)
	if m.Version == "" && m.Replace == "" {
		s.WriteString(`
This longshore is a development build, so go.mod cannot require its version.
Replace CHECKOUT with the path of your longshore clone, or generate the module
with --replace. Otherwise go mod tidy looks for the latest published version.
`)
	}
	return s.String()
}

var (
	releaseVersion = regexp.MustCompile(`^v[0-9]+\.[0-9]+\.[0-9]+(-[0-9A-Za-z.-]+)?$`)
	// pseudoVersion matches a version that names a commit, which may be unpublished.
	pseudoVersion = regexp.MustCompile(`[-.][0-9]{14}-[0-9a-f]{12}$`)
)

// releaseVersionOf returns this program's version for use in a go.mod, or "" for a development
// build.
func releaseVersionOf(info *debug.BuildInfo, ok bool) string {
	if !ok {
		return ""
	}
	m := info.Main
	switch {
	case m.Path != scaffold.Longshore, m.Replace != nil, !releaseVersion.MatchString(m.Version):
		return ""
	case m.Sum == "" && pseudoVersion.MatchString(m.Version):
		return ""
	}
	return m.Version
}
