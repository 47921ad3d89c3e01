// SPDX-License-Identifier: Apache-2.0

package cli

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/spf13/cobra"

	"github.com/longshore-go/longshore/cmd/longshore/internal/demo"
	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/host/telemetry"
	"github.com/longshore-go/longshore/internal/app/serve"
)

// defaultPace makes the demo last a few seconds, so that one can watch it.
const defaultPace = 12 * time.Millisecond

func (a *App) demoCommand() *cobra.Command {
	var (
		pace    time.Duration
		console bool
		server  *serve.Admin
	)
	cmd := &cobra.Command{
		Use:   "demo",
		Short: "Run one handler and retry policy on three transports",
		Long: `Send the same orders through the file, MQTT and ZeroMQ plugins, and show the
three ways to retry: native requeues, local retries and republished copies.
The demo kills a plugin and restarts a host to show recovery. It runs its own
MQTT broker, and exits with 1 if a message is lost or unexpectedly duplicated.

SIGINT stops sending and prints the totals so far. A second signal aborts.

With --console, the demo instead sends orders until it is interrupted, and prints
a link to the web console. It picks a free loopback port unless --admin is set.`,
		Args: noArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			if pace < 0 {
				return &usageError{cmd.CommandPath(), fmt.Errorf("--pace cannot be %v: use a positive duration, or 0 for no pause", pace)}
			}
			log, err := a.quietLogger(cmd)
			if err != nil {
				return err
			}
			if console || server.Address != "" {
				return rewordServeError(cmd, liveDemo(cmd.Context(), demo.Options{Out: a.Out, Style: a.Style, Pace: pace, Log: log}, *server))
			}
			ctx, caught, release := catchSignals(cmd.Context(), log)
			defer release()
			err = demo.Run(ctx, demo.Options{
				Out: a.Out, Style: a.Style, Pace: pace, Log: log, Abort: caught.abort,
			})
			if ctx.Err() != nil && !errors.Is(err, demo.ErrTotals) {
				return &interruptedError{caught.lastSignal}
			}
			return err
		},
	}
	durationFlag(cmd, &pace, "pace", defaultPace, "pause between messages")
	cmd.Flags().BoolVar(&console, "console", false, "show live traffic in the web console")
	server = a.addAdminFlags(cmd)
	return cmd
}

func liveDemo(ctx context.Context, o demo.Options, server serve.Admin) error {
	server.Name, server.Address, server.Metrics = "shop", cmp.Or(server.Address, "127.0.0.1:0"), telemetry.NewMetrics()
	server.Demo = true
	return demo.Live(ctx, o, server.Metrics, func(h *host.Host, journalPath string) error {
		server.JournalPath = journalPath
		return server.Run(h, o.Log, func() error { return host.RunUntilSignal(ctx, h) })
	})
}
