// SPDX-License-Identifier: Apache-2.0

package cli

import (
	"context"
	"errors"
	"fmt"
	"log/slog"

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

You can run install, upgrade, remove, lock and sync in parallel. They wait for
each other for up to ten minutes, then exit with 3. On a network file system, run
lock on one machine at a time.`,
		Args: noArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			return cmd.Help()
		},
	}
	cmd.AddCommand(a.pluginListCommand(), a.pluginDescribeCommand(), a.pluginInstallCommand(), a.pluginUpgradeCommand(),
		a.pluginRemoveCommand(), a.pluginLockCommand(), a.pluginSyncCommand(), a.pluginVerifyCommand())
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
	cmd.Flags().StringVar(&path, "path", "", "use the plugin executable at this `PATH` instead of searching by name")
	outputFlag(cmd, &output, "text", "json")
	return cmd
}

func (a *App) describe(ctx context.Context, o process.Options, output string) error {
	description, err := process.Describe(ctx, o)
	var missing *process.StartError
	if errors.As(err, &missing) && missing.Stage == process.StageLocate && o.Path == "" {
		if stored := storedVersions().Of(o.Name); len(stored) > 0 {
			b := stored[len(stored)-1]
			missing.Reason = "it is installed only for locked services"
			missing.Fix = fmt.Sprintf("for version %s, add --path %s", versionOf(b), term.ShellQuote(b.Path))
		}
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
