// SPDX-License-Identifier: Apache-2.0

package cli

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"math"
	"time"

	"github.com/spf13/cobra"

	"github.com/longshore-go/longshore/cmd/longshore/internal/retries"
	"github.com/longshore-go/longshore/host/dlq"
)

// How often dlq replay looks at the progress, and how often it prints it.
const (
	replayPoll   = 100 * time.Millisecond
	replayReport = 2 * time.Second
)

func (a *App) dlqReplayCommand() *cobra.Command {
	var (
		c      = letterChange{action: "replay"}
		o      dlq.ReplayOptions
		noWait bool
	)
	cmd := &cobra.Command{
		Use:   "replay SERVICE_FILE [ID...]",
		Short: "Hand dead letters to the handler that failed",
		Long: `Hand dead letters to the subscription that failed, starting again at attempt 1.
Other subscribers do not see them. Each is deleted once its handler succeeds.
Select them by ID, with filters, or with --all. The last two need confirmation.

The service runs the replay, at its next start if it is stopped. While it runs,
this command shows the progress, and exits with status 1 unless all succeed.
Ctrl-C does not end the replay: use longshore dlq cancel.`,
		RunE: a.withRetries(func(cmd *cobra.Command, s *retries.Store) error {
			c.yes = c.yes || len(c.filter.IDs) > 0
			if err := a.review(cmd, s, &c); err != nil || c.dryRun {
				return err
			}
			replays, err := interruptible(cmd.Context(), func(ctx context.Context) ([]dlq.Replay, error) {
				replays, err := s.RequestReplay(ctx, c.filter, o)
				if err == nil && !noWait {
					err = a.followReplays(ctx, s, replays)
				}
				return replays, err
			})
			if err != nil && len(replays) == 0 {
				return err
			}
			return errors.Join(err, a.printReplays(cmd, s, c.output, replays, "Nothing to replay: no dead letters match, or they are already in a replay.\n"))
		}),
	}
	c.flags(cmd)
	cmd.Args = cobra.MatchAll(cmd.Args, func(*cobra.Command, []string) error {
		if o.Rate < 0 || math.IsNaN(o.Rate) || math.IsInf(o.Rate, 0) {
			return fmt.Errorf("--rate cannot be %v: use a positive number of messages per second", o.Rate)
		}
		if o.Trial < 1 {
			return fmt.Errorf("--trial cannot be %d: use at least 1, or --keep-going", o.Trial)
		}
		return nil
	})
	cmd.Flags().Float64Var(&o.Rate, "rate", 0, "at most `N` messages a second for each subscription")
	cmd.Flags().IntVar(&o.Trial, "trial", dlq.DefaultTrial, "try `N` first; stop when N fail in a row")
	cmd.Flags().BoolVar(&o.KeepGoing, "keep-going", false, "try every message, however many fail")
	cmd.Flags().BoolVar(&noWait, "no-wait", false, "return once the replay is requested")
	return cmd
}

// followReplays shows progress until the replays or the service have ended. It returns an
// error if a message did not succeed.
func (a *App) followReplays(ctx context.Context, s *retries.Store, replays []dlq.Replay) error {
	var shown string
	for next := time.Now(); ; time.Sleep(replayPoll) {
		r, err := s.Progress(ctx, replays)
		if err != nil {
			return err
		}
		if !r.Running || !r.Unfinished() {
			left := 0
			for _, p := range r.Replays {
				left += p.Failed + p.Pending
			}
			if queued := shown == "" && r.Unfinished(); left == 0 || queued {
				return nil
			}
			return fmt.Errorf("%s not replayed successfully and still stored: see longshore dlq list", retries.CountLetters(left))
		}
		if text := r.Text(); text != shown && !time.Now().Before(next) {
			_, _ = io.WriteString(a.Err, text) // progress is optional
			shown, next = text, time.Now().Add(replayReport)
		}
	}
}

func (a *App) printReplays(cmd *cobra.Command, s *retries.Store, output string, replays []dlq.Replay, none string) error {
	r, err := s.Progress(cmd.Context(), replays)
	if err != nil {
		return err
	}
	return a.print(output, r, cmp.Or(r.Text(), none))
}

func (a *App) dlqReplaysCommand() *cobra.Command {
	var output string
	cmd := &cobra.Command{
		Use:   "replays SERVICE_FILE",
		Short: "Show the progress of running and recent replays",
		Args:  exactlyOne("SERVICE_FILE"),
		RunE: a.withRetries(func(cmd *cobra.Command, s *retries.Store) error {
			replays, err := s.Replays(cmd.Context(), defaultListLimit)
			if err != nil {
				return err
			}
			return a.printReplays(cmd, s, output, replays, "No replay has been requested.\n")
		}),
	}
	outputFlag(cmd, &output, "text", "json")
	return cmd
}

func (a *App) dlqCancelCommand() *cobra.Command {
	var output, id string
	cmd := &cobra.Command{
		Use:         "cancel SERVICE_FILE REPLAY_ID",
		Short:       "Cancel a replay and keep its pending dead letters",
		Args:        fileAndID(&id),
		Annotations: map[string]string{"listed-by": "replays"},
		RunE: a.withRetries(func(cmd *cobra.Command, s *retries.Store) error {
			if err := s.CancelReplay(cmd.Context(), id); err != nil {
				return err
			}
			return a.printReplays(cmd, s, output, []dlq.Replay{{ID: id}}, "")
		}),
	}
	outputFlag(cmd, &output, "text", "json")
	return cmd
}
