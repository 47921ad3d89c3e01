// SPDX-License-Identifier: Apache-2.0

package cli

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"github.com/longshore-go/longshore/cmd/longshore/internal/retries"
	"github.com/longshore-go/longshore/host/dlq"
)

// How often dlq replay polls and prints its progress.
const (
	replayPollInterval   = 100 * time.Millisecond
	replayPrintInterval  = 2 * time.Second
	replayRepeatInterval = time.Minute // the print interval while the progress is unchanged
)

// replayArgs holds the arguments of dlq replay.
type replayArgs struct {
	dlqChangeArgs
	options dlq.ReplayOptions
	noWait  bool
}

func (a *App) dlqReplayCommand() *cobra.Command {
	c := replayArgs{dlqChangeArgs: dlqChangeArgs{action: "replay"}}
	o := &c.options
	cmd := &cobra.Command{
		Use:   "replay [JOURNAL] [ID...]",
		Short: "Redeliver dead letters to their subscription, or to another",
		Long: `Redeliver dead letters to their subscription, or to the one that --to names,
starting at attempt 1. Other subscribers do not see them. Each is deleted once its
handler succeeds. Select them by ID, with filters, or with --all. Filters and --all
need confirmation.

The service performs the replay. If it is stopped, the replay waits until it
starts. If it is running, this command shows the progress, and exits with status
1 unless every message succeeds. Ctrl-C does not stop the replay: use
longshore dlq cancel.

If the subscription has no attempt limit, each message gets one attempt. To skip a
backoff, cancel the replay and start another. After a restart, unfinished messages
begin again at attempt 1. Three crashes without progress stop a replay.

One replica runs a subscription's replays, oldest first. While a replay only waits
for retries, the next one starts, up to 64 replays or 64 MiB at once.`,
		RunE: a.withJournalStore(func(cmd *cobra.Command, s *retries.Store) error { return a.replay(cmd, s, c) }),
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
	cmd.Flags().Var((*nameValue)(&o.ToSubscription), "to", "replay to the subscription `NAME`, without @ENDPOINT")
	cmd.Flags().Var((*nameValue)(&o.ToEndpoint), "to-endpoint", "replay on the endpoint `NAME` instead of each letter's own")
	cmd.Flags().Float64Var(&o.Rate, "rate", 0, "replay at most `N` messages per second to each subscription")
	cmd.Flags().IntVar(&o.Trial, "trial", dlq.DefaultTrial, "start with `N` messages, and stop whenever N fail in a row")
	cmd.Flags().BoolVar(&o.KeepGoing, "keep-going", false, "do not stop after consecutive failures")
	cmd.Flags().BoolVar(&c.noWait, "no-wait", false, "request the replay and exit without waiting for it")
	return cmd
}

func (a *App) replay(cmd *cobra.Command, s *retries.Store, c replayArgs) error {
	note, err := s.CheckTargets(cmd.Context(), c.filter, c.options)
	if err != nil {
		return usageIfInvalid(err)
	}
	a.note(note)
	c.yes = c.yes || len(c.filter.IDs) > 0
	if err := a.previewOrConfirm(cmd, s, &c.dlqChangeArgs); err != nil || c.dryRun {
		return err
	}
	replays, err := interruptible(cmd.Context(), func(ctx context.Context) ([]dlq.Replay, error) {
		replays, err := s.RequestReplay(ctx, c.filter, c.options)
		if err == nil && !c.noWait {
			err = a.followReplays(ctx, s, replays)
		}
		return replays, usageIfInvalid(err)
	})
	if err != nil && len(replays) == 0 {
		return err
	}
	return errors.Join(err, a.printReplays(cmd, s, c.output, replays, "Nothing to replay: no dead letters match, or they are already in a replay.\n"))
}

// followReplays prints progress until the replays finish or the service stops. It
// returns an error if a message was not replayed successfully.
func (a *App) followReplays(ctx context.Context, s *retries.Store, replays []dlq.Replay) error {
	var shown []dlq.Replay
	for shownAt := (time.Time{}); ; time.Sleep(replayPollInterval) {
		r, err := s.Progress(ctx, replays)
		if err != nil {
			return err
		}
		if !r.Running || !r.Unfinished() {
			left := 0
			for _, p := range r.Replays {
				left += p.Failed + p.Pending
			}
			if queued := shown == nil && r.Unfinished(); left == 0 || queued {
				return nil
			}
			return fmt.Errorf("%s not replayed successfully and still stored: see longshore dlq list", retries.DeadLetters.Count(left))
		}
		if quiet := time.Since(shownAt); quiet >= replayRepeatInterval || quiet >= replayPrintInterval && !slices.Equal(r.Replays, shown) {
			shown, shownAt = r.Replays, time.Now()
			a.note(r.Text(shownAt))
			if slices.ContainsFunc(shown, func(p dlq.Replay) bool { return p.Due.Sub(shownAt) > replayPrintInterval }) {
				a.note("Press Ctrl-C to stop watching. The replay continues until longshore dlq cancel ends it.\n")
			}
		}
	}
}

func (a *App) printReplays(cmd *cobra.Command, s *retries.Store, output string, replays []dlq.Replay, emptyText string) error {
	r, err := s.Progress(cmd.Context(), replays)
	if err != nil {
		return err
	}
	return a.print(output, r, cmp.Or(r.Text(time.Now()), emptyText))
}

func (a *App) dlqReplaysCommand() *cobra.Command {
	var output string
	cmd := &cobra.Command{
		Use:   "replays [JOURNAL]",
		Short: "Show the progress of running and recent replays",
		Args:  exactlyOne("JOURNAL"),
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
		Use:         "cancel [JOURNAL] REPLAY_ID",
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
