// SPDX-License-Identifier: Apache-2.0

package cli

import (
	"fmt"
	"runtime"
	"runtime/debug"

	"github.com/spf13/cobra"

	"github.com/longshore-go/longshore/internal/text/term"
	"github.com/longshore-go/longshore/internal/wire/handshake"
)

// buildVersion is the output of longshore version.
type buildVersion struct {
	Version  string `json:"version"`
	Commit   string `json:"commit,omitempty"`
	Modified bool   `json:"modified,omitempty"` // the program was built with uncommitted changes
	Go       string `json:"go"`
	Platform string `json:"platform"`
	Protocol uint   `json:"protocol"` // the plugin protocol version
}

func (a *App) versionCommand() *cobra.Command {
	var output string
	cmd := &cobra.Command{
		Use:   "version",
		Short: "Print the longshore and plugin protocol versions",
		Args:  noArgs,
		RunE: func(*cobra.Command, []string) error {
			b := currentVersion()
			if output == "json" {
				return term.WriteJSON(a.Out, b)
			}
			if _, err := fmt.Fprintln(a.Out, b); err != nil {
				return fmt.Errorf("write output: %w", err)
			}
			return nil
		},
	}
	outputFlag(cmd, &output, "text", "json")
	return cmd
}

func currentVersion() buildVersion {
	info, _ := debug.ReadBuildInfo()
	return versionFrom(info)
}

// versionFrom converts Go build information, which may be nil.
func versionFrom(info *debug.BuildInfo) buildVersion {
	b := buildVersion{
		Version: "(devel)", Go: runtime.Version(), Platform: runtime.GOOS + "/" + runtime.GOARCH,
		Protocol: handshake.Version,
	}
	if info == nil {
		return b
	}
	if info.Main.Version != "" {
		b.Version = info.Main.Version
	}
	for _, s := range info.Settings {
		switch s.Key {
		case "vcs.revision":
			b.Commit = s.Value
		case "vcs.modified":
			b.Modified = s.Value == "true"
		}
	}
	return b
}

// String formats the version on one line.
func (b buildVersion) String() string {
	s := "longshore " + b.Version
	if b.Commit != "" {
		s += " (" + b.Commit[:min(12, len(b.Commit))]
		if b.Modified {
			s += ", modified"
		}
		s += ")"
	}
	return fmt.Sprintf("%s, plugin protocol %d, %s, %s", s, b.Protocol, b.Go, b.Platform)
}
