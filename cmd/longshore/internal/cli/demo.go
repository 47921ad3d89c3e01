// SPDX-License-Identifier: Apache-2.0

package cli

import (
	"errors"
	"fmt"
	"time"

	"github.com/spf13/cobra"

	"github.com/longshore-go/longshore/cmd/longshore/internal/demo"
)

// defaultPace makes the demo last a few seconds, so that one can watch it.
const defaultPace = 12 * time.Millisecond

// demoCommand shows a service at work.
func (a *App) demoCommand() *cobra.Command {
	var pace time.Duration
	cmd := &cobra.Command{
		Use:   "demo",
		Short: "Run one handler and retry policy on three transports",
		Long: `Send the same orders through the file, MQTT and ZeroMQ plugins, and show how each
retries failures. The demo kills a plugin and restarts a host to show recovery.
It runs its own MQTT broker, and exits with 1 if the totals do not add up.

SIGINT stops sending and prints the totals so far. A second signal aborts.`,
		Args: noArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			if pace < 0 {
				return &usageError{cmd.CommandPath(), fmt.Errorf("--pace cannot be %v: use a positive duration, or 0 for no pause", pace)}
			}
			log, err := a.quietLogger(cmd)
			if err != nil {
				return err
			}
			ctx, caught, release := catchSignals(cmd.Context(), log)
			defer release()
			err = demo.Run(ctx, demo.Options{
				Out: a.Out, Style: a.Style, Pace: pace, Log: log, Abort: caught.again,
			})
			if ctx.Err() != nil && !errors.Is(err, demo.ErrTotals) {
				return &interruptedError{caught.last}
			}
			return err
		},
	}
	durationFlag(cmd, &pace, "pace", defaultPace, "pause between messages")
	return cmd
}
