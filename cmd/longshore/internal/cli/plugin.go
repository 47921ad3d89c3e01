// SPDX-License-Identifier: Apache-2.0

package cli

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"text/tabwriter"

	"github.com/spf13/cobra"

	"github.com/longshore-go/longshore/cmd/longshore/internal/describe"
	"github.com/longshore-go/longshore/internal/plugin/process"
	"github.com/longshore-go/longshore/internal/text/term"
)

func (a *App) pluginCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "plugin",
		Short: "Install, lock and inspect transport plugins",
		Long: `Install, lock and inspect transport plugins.

You can run install, upgrade, remove and lock in parallel. They wait for each
other for up to ten minutes, then exit with 3. On a network file system, run lock
on one machine at a time.`,
		Args: noArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			return cmd.Help()
		},
	}
	cmd.AddCommand(a.pluginListCommand(), a.pluginDescribeCommand(), a.pluginInstallCommand(), a.pluginUpgradeCommand(),
		a.pluginRemoveCommand(), a.pluginLockCommand(), a.pluginVerifyCommand())
	return cmd
}

// pluginError is a failure to install, lock or verify a plugin.
type pluginError struct{ error }

func (e *pluginError) Unwrap() error { return e.error }

// pluginAction wraps the body of a command that starts plugins. A signal cancels its
// context instead of ending the process, so that it can clean up.
func (a *App) pluginAction(run func(context.Context, []string, *slog.Logger) error) func(*cobra.Command, []string) error {
	return func(cmd *cobra.Command, args []string) error {
		log, err := a.quietLogger(cmd)
		if err != nil {
			return err
		}
		ctx, caught, release := catchSignals(cmd.Context(), log)
		err = run(ctx, args, log)
		release()
		if err != nil && caught.lastSignal != nil {
			return &interruptedError{caught.lastSignal}
		}
		return err
	}
}

// listedPlugin is one line of plugin list.
type listedPlugin struct {
	Name   string `json:"name"`
	Path   string `json:"path"`
	Found  string `json:"found"`            // why this directory was searched
	Hidden bool   `json:"hidden,omitempty"` // another file of this name is found first
}

func (a *App) pluginListCommand() *cobra.Command {
	var output string
	cmd := &cobra.Command{
		Use:   "list",
		Short: "List installed transport plugins",
		Long: `List the longshore-transport-<name> files without running them. The search order
is $LONGSHORE_PLUGIN_DIR, this program's directory, $XDG_DATA_HOME/longshore/plugins
(default ~/.local/share/longshore/plugins), then PATH.`,
		Args: noArgs,
		RunE: func(*cobra.Command, []string) error {
			found := []listedPlugin{}
			for _, p := range process.List() {
				found = append(found, listedPlugin{Name: p.Name, Path: p.Path, Found: p.Origin, Hidden: p.Hidden})
			}
			return a.printPlugins(found, output)
		},
	}
	outputFlag(cmd, &output, "text", "json")
	return cmd
}

func (a *App) printPlugins(found []listedPlugin, output string) error {
	if output == "json" {
		return term.WriteJSON(a.Out, found)
	}
	if len(found) == 0 {
		_, err := fmt.Fprintln(a.Err, "no transport is installed; see longshore plugin install --help")
		return err
	}
	w := tabwriter.NewWriter(a.Out, 0, 0, 2, ' ', 0)
	_, _ = fmt.Fprintln(w, "NAME\tPATH\tFOUND BY") // Flush reports write errors
	for _, p := range found {
		by := p.Found
		if p.Hidden {
			by += " (hidden: the one above is used)"
		}
		_, _ = fmt.Fprintf(w, "%s\t%s\t%s\n", p.Name, p.Path, by)
	}
	if err := w.Flush(); err != nil {
		return fmt.Errorf("write output: %w", err)
	}
	return nil
}

func (a *App) pluginDescribeCommand() *cobra.Command {
	var output, path string
	cmd := &cobra.Command{
		Use:   "describe NAME",
		Short: "Show a transport's capabilities and settings",
		Args:  exactlyOne("NAME"),
		RunE: a.pluginAction(func(ctx context.Context, args []string, log *slog.Logger) error {
			return a.describe(ctx, process.Options{Name: args[0], Path: path, Logger: log}, output)
		}),
	}
	cmd.Flags().StringVar(&path, "path", "", "plugin executable to use instead of searching by name")
	outputFlag(cmd, &output, "text", "json")
	return cmd
}

func (a *App) describe(ctx context.Context, o process.Options, output string) error {
	description, err := process.Describe(ctx, o)
	var missing *process.StartError
	if errors.As(err, &missing) && missing.Stage == process.StageLocate && o.Path == "" {
		return fmt.Errorf("%w; run longshore plugin list to see the installed plugins", err)
	}
	if err != nil {
		return err
	}
	d := describe.From(description)
	if output == "json" {
		return term.WriteJSON(a.Out, d)
	}
	if err := d.Write(a.Out, a.Style); err != nil {
		return fmt.Errorf("write output: %w", err)
	}
	return nil
}
