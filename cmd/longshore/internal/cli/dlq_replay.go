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

// How often dlq replay polls and prints its progress.
const (
	replayPollInterval  = 100 * time.Millisecond
	replayPrintInterval = 2 * time.Second
)

func (a *App) dlqReplayCommand() *cobra.Command {
	var (
		c      = dlqChangeArgs{action: "replay"}
		o      dlq.ReplayOptions
		noWait bool
	)
	cmd := &cobra.Command{
		Use:   "replay SERVICE_FILE [ID...]",
		Short: "Redeliver dead letters to their original subscription",
		Long: `Redeliver dead letters to their original subscription, starting at attempt 1.
Other subscribers do not see them. Each is deleted once its handler succeeds.
Select them by ID, with filters, or with --all. Filters and --all need confirmation.

The service performs the replay. If it is stopped, the replay waits until it
starts. If it is running, this command shows the progress, and exits with status
1 unless every message succeeds. Ctrl-C does not stop the replay: use
longshore dlq cancel.`,
		RunE: a.withJournalStore(func(cmd *cobra.Command, s *retries.Store) error {
			c.yes = c.yes || len(c.filter.IDs) > 0
			if err := a.previewOrConfirm(cmd, s, &c); err != nil || c.dryRun {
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
	c.addFlags(cmd)
	cmd.Args = cobra.MatchAll(cmd.Args, func(*cobra.Command, []string) error {
		if o.Rate < 0 || math.IsNaN(o.Rate) || math.IsInf(o.Rate, 0) {
			return fmt.Errorf("--rate cannot be %v: use a positive number of messages per second", o.Rate)
		}
		if o.Trial < 1 {
			return fmt.Errorf("--trial cannot be %d: use at least 1, or --keep-going", o.Trial)
		}
		return nil
	})
	cmd.Flags().Float64Var(&o.Rate, "rate", 0, "replay at most `N` messages per second to each subscription")
	cmd.Flags().IntVar(&o.Trial, "trial", dlq.DefaultTrial, "start with `N` messages, and stop whenever N fail in a row")
	cmd.Flags().BoolVar(&o.KeepGoing, "keep-going", false, "do not stop after consecutive failures")
	cmd.Flags().BoolVar(&noWait, "no-wait", false, "request the replay and exit without waiting for it")
	return cmd
}

// followReplays prints progress until the replays finish or the service stops. It
// returns an error if a message was not replayed successfully.
func (a *App) followReplays(ctx context.Context, s *retries.Store, replays []dlq.Replay) error {
	var shown string
	for next := time.Now(); ; time.Sleep(replayPollInterval) {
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
			_, _ = io.WriteString(a.Err, text) // a failure to print progress does not fail the replay
			shown, next = text, time.Now().Add(replayPrintInterval)
		}
	}
}

func (a *App) printReplays(cmd *cobra.Command, s *retries.Store, output string, replays []dlq.Replay, emptyText string) error {
	r, err := s.Progress(cmd.Context(), replays)
	if err != nil {
		return err
	}
	return a.print(output, r, cmp.Or(r.Text(), emptyText))
}

func (a *App) dlqReplaysCommand() *cobra.Command {
	var output string
	cmd := &cobra.Command{
		Use:   "replays SERVICE_FILE",
		Short: "Show the progress of running and recent replays",
		Args:  exactlyOne("SERVICE_FILE"),
		RunE: a.withJournalStore(func(cmd *cobra.Command, s *retries.Store) error {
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
		RunE: a.withJournalStore(func(cmd *cobra.Command, s *retries.Store) error {
			if err := s.CancelReplay(cmd.Context(), id); err != nil {
				return err
			}
			return a.printReplays(cmd, s, output, []dlq.Replay{{ID: id}}, "")
		}),
	}
	outputFlag(cmd, &output, "text", "json")
	return cmd
}
