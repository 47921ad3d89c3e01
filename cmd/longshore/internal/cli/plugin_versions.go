// SPDX-License-Identifier: Apache-2.0

package cli

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"text/tabwriter"

	"github.com/spf13/cobra"

	"github.com/longshore-go/longshore/cmd/longshore/internal/install"
	"github.com/longshore-go/longshore/internal/plugin/process"
	"github.com/longshore-go/longshore/internal/text/term"
)

// listedPlugin is one line of plugin list.
type listedPlugin struct {
	Name   string `json:"name"`
	Path   string `json:"path"`
	Found  string `json:"found"`            // why this directory was searched
	Hidden bool   `json:"hidden,omitempty"` // a service without a lock file does not use this file

	// These fields are set only for stored versions.
	Version  string `json:"version,omitempty"`
	Checksum string `json:"checksum,omitempty"`
}

func storedVersions() install.Versions { return install.Versions{Dir: process.DataDir()} }

func versionOf(b install.Build) string {
	return term.Escape(cmp.Or(b.Version, "unknown"), pluginTextLimit)
}

func (a *App) pluginListCommand() *cobra.Command {
	var output string
	cmd := &cobra.Command{
		Use:   "list",
		Short: "List installed transport plugins",
		Long: `List the longshore-transport-<name> files without running them. The search order
is $LONGSHORE_PLUGIN_DIR, this program's directory, $XDG_DATA_HOME/longshore/plugins
(default ~/.local/share/longshore/plugins, or %LOCALAPPDATA%\longshore\plugins on
Windows), then PATH.

A second table lists the versions that are stored for locked services.`,
		Args: noArgs,
		RunE: func(*cobra.Command, []string) error {
			found, stored := process.List(), storedVersions().All()
			if output == "json" {
				return term.WriteJSON(a.Out, listedPlugins(found, stored))
			}
			return a.printPlugins(found, stored)
		},
	}
	outputFlag(cmd, &output, "text", "json")
	return cmd
}

func listedPlugins(found []process.Installed, stored []install.Build) []listedPlugin {
	list := []listedPlugin{}
	for _, p := range found {
		list = append(list, listedPlugin{Name: p.Name, Path: p.Path, Found: p.Origin, Hidden: p.Hidden})
	}
	for _, b := range stored {
		list = append(list, listedPlugin{Name: b.Name, Path: b.Path, Found: "lock file", Hidden: true, Version: b.Version, Checksum: b.Checksum})
	}
	return list
}

func (a *App) printPlugins(found []process.Installed, stored []install.Build) error {
	if len(found)+len(stored) == 0 {
		_, err := fmt.Fprintln(a.Err, "no transport is installed; see longshore plugin install --help")
		return err
	}
	w := tabwriter.NewWriter(a.Out, 0, 0, 2, ' ', 0)
	gap := ""
	if len(found) > 0 {
		_, _ = fmt.Fprintln(w, "NAME\tPATH\tFOUND BY") // Flush reports write errors
		gap = "\n"
	}
	for _, p := range found {
		by := p.Origin
		if p.Hidden {
			by += " (hidden: the one above is used)"
		}
		_, _ = fmt.Fprintf(w, "%s\t%s\t%s\n", p.Name, p.Path, by)
	}
	if len(stored) > 0 {
		_, _ = fmt.Fprintln(w, gap+"STORED\tVERSION\tCHECKSUM\tFOR")
	}
	for _, b := range stored {
		users := "locked services"
		if b.Current {
			users = "locked and unlocked services"
		}
		_, _ = fmt.Fprintf(w, "%s\t%s\t%s\t%s\n", b.Name, versionOf(b), b.ShortChecksum(), users)
	}
	if err := w.Flush(); err != nil {
		return fmt.Errorf("write output: %w", err)
	}
	return nil
}

func (a *App) pluginRemoveCommand() *cobra.Command {
	var old, all bool
	cmd := &cobra.Command{
		Use:   "remove NAME[@VERSION|@CHECKSUM]",
		Short: "Remove an installed plugin or a stored version",
		Long: `With only a name, remove the plugin that services without a lock file use.
With a version or checksum from plugin list, remove that stored build instead.
A service that is locked to it then needs plugin sync before its plugin restarts.`,
		Example: "  longshore plugin remove redis@0.1.0\n  longshore plugin remove redis --old",
		Args:    exactlyOne("NAME"),
	}
	cmd.RunE = a.storeAction(func(_ context.Context, store *install.Store, arg string) (err error) {
		switch name, id, versioned := strings.Cut(arg, "@"); {
		case versioned && (old || all), old && all:
			return &usageError{cmd.CommandPath(), errors.New("give only one of a version, --old and --all-stored")}
		case versioned:
			err = a.removeVersion(name, id)
		case old, all:
			err = a.removeVersions(name, all)
		default:
			err = a.removeCurrent(store, name)
		}
		if err != nil {
			return &pluginError{fmt.Errorf("remove %q: %w", arg, err)}
		}
		return nil
	})
	cmd.Flags().BoolVar(&old, "old", false, "remove every stored version except the one that unlocked services use")
	cmd.Flags().BoolVar(&all, "all-stored", false, "remove every stored version")
	return cmd
}

func (a *App) removeCurrent(store *install.Store, name string) error {
	if err := store.Remove(name); err != nil {
		return err
	}
	_, err := fmt.Fprintln(a.Out, "Removed", name)
	if len(storedVersions().Of(name)) > 0 {
		_, _ = fmt.Fprintf(a.Err, "Its versions for locked services stay. To remove them, run: longshore plugin remove %s --all-stored\n", name)
	}
	return err
}

func (a *App) removeVersion(name, id string) error {
	builds := slices.DeleteFunc(storedVersions().Of(name), func(b install.Build) bool { return !b.Matches(id) })
	switch len(builds) {
	case 0:
		return errors.New("that version is not stored; see longshore plugin list")
	case 1:
		return a.removeBuilds(builds)
	}
	return fmt.Errorf("%d builds have that version; use a checksum from longshore plugin list", len(builds))
}

func (a *App) removeVersions(name string, all bool) error {
	builds := storedVersions().Of(name)
	isCurrent := func(b install.Build) bool { return b.Current }
	switch {
	case len(builds) == 0:
		return errors.New("no version is stored; see longshore plugin list")
	case all:
		return a.removeBuilds(builds)
	case !slices.ContainsFunc(builds, isCurrent):
		return errors.New("--old would leave no stored version; name a version, or use --all-stored")
	}
	return a.removeBuilds(slices.DeleteFunc(builds, isCurrent))
}

func (a *App) removeBuilds(builds []install.Build) error {
	for _, b := range builds {
		if err := b.Remove(); err != nil {
			return err
		}
		if _, err := fmt.Fprintf(a.Out, "Removed the stored copy of %s %s (%s)\n", b.Name, versionOf(b), b.ShortChecksum()); err != nil {
			return err
		}
	}
	return nil
}
