// SPDX-License-Identifier: Apache-2.0

package cli

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/spf13/cobra"

	"github.com/longshore-go/longshore/cmd/longshore/internal/retries"
	"github.com/longshore-go/longshore/host/journal"
	"github.com/longshore-go/longshore/internal/journal/queue"
	"github.com/longshore-go/longshore/internal/journal/stored"
)

// This file implements the changes, such as cancel, that the retries and scheduled commands share.

// cancelFlags holds the flags of a cancel command, except those that select messages.
type cancelFlags struct {
	output      string
	dryRun, yes bool
}

func (f *cancelFlags) add(cmd *cobra.Command, noun retries.Noun) {
	cmd.Flags().BoolVar(&f.dryRun, "dry-run", false, fmt.Sprintf("count the selected %s and change nothing", noun))
	cmd.Flags().BoolVarP(&f.yes, "yes", "y", false, "do not ask for confirmation")
	outputFlag(cmd, &f.output, "text", "json")
}

func addQueuedFlag(cmd *cobra.Command) {
	cmd.Flags().Bool("queued", false, "also select the matches in the service's own groups at its brokers")
}

// change describes the messages that a command such as cancel or run-now acts on.
type change struct {
	journal.Filter
	queued []string // the IDs of the messages in broker queues that --queued selects, newest first
	noun   retries.Noun
}

// apply calls f for the messages in broker queues first, because they are newer than journal entries with
// the same key. It then calls f for c.Filter.
func (c change) apply(ctx context.Context, f func(context.Context, journal.Filter) (journal.Result, error)) (journal.Result, error) {
	return retries.ApplyAll(ctx, append(retries.Batches(c.queued), c.Filter), f)
}

// prepareChange checks that the IDs in f exist, and prints a note about the messages and queues that f omits.
func (a *App) prepareChange(cmd *cobra.Command, s *retries.Store, f journal.Filter) (change, error) {
	ctx, c := cmd.Context(), change{Filter: f}
	if err := s.CheckIDs(ctx, f); err != nil {
		return c, err
	}
	note, err := s.LeftOutNote(ctx, f)
	var places []queue.Place
	switch {
	case err != nil || len(f.IDs) > 0 || queue.CheckState(f.State) != nil:
	case flagValue(cmd, "queued") == "true":
		c.queued, places, err = s.QueuedIDs(ctx, f)
	default:
		places, err = s.QueuesLeftOut(ctx, f.Endpoint)
	}
	a.note(note + retries.PlacesText(places))
	if err == nil {
		c.noun, err = s.Noun(ctx, f)
	}
	return c, err
}

func (a *App) runNow(ctx context.Context, s *retries.Store, c change, output string) error {
	slices.Reverse(c.queued) // oldest first, because the service may run one batch before the next is made due
	held, err := s.AnyHeld(ctx, c.Filter)
	if err == nil {
		err = s.Reread(ctx, stored.Queued, slices.Concat(c.IDs, c.queued), func(m *stored.Message) { held = held || m.Entry.State == journal.StateHeld })
	}
	if err != nil {
		return err
	}
	format := "Made %s due now.\n"
	if held {
		format += "Held messages still wait for the retry or dead letter that holds their key.\n"
	}
	_, err = a.applyChange(ctx, output, format, c.noun, func(ctx context.Context) (journal.Result, error) { return c.apply(ctx, s.RunNow) })
	return err
}

func (a *App) cancel(cmd *cobra.Command, s *retries.Store, f journal.Filter, flags cancelFlags) error {
	c, err := a.prepareChange(cmd, s, f)
	if err != nil {
		return err
	}
	if flags.dryRun {
		r, err := c.apply(cmd.Context(), s.Preview)
		if err != nil {
			return err
		}
		return a.print(flags.output, retries.Change(r), changeText("Would cancel %s.\n", "Would skip", c.noun, r))
	}
	ids := slices.Compact(slices.Sorted(slices.Values(f.IDs)))
	cancel := func(ctx context.Context) (journal.Result, error) { return c.apply(ctx, s.Cancel) }
	if len(ids) == 0 && !flags.yes {
		if ids, err = a.confirmCancel(cmd, s, c); err != nil {
			return err
		}
		cancel = func(ctx context.Context) (journal.Result, error) { return s.CancelIDs(ctx, ids) }
	}
	r, err := a.applyChange(cmd.Context(), flags.output, "Cancelled %s.\n", c.noun, cancel)
	switch {
	case err != nil:
		return err
	case r.Publishing > 0:
		return fmt.Errorf("could not cancel %s: try again later, or stop the service first", c.noun.Count(r.Publishing))
	case c.noun == retries.Scheduled && r.Changed < len(ids):
		return fmt.Errorf("could not cancel %s that no longer waited: assume that the service has sent them", c.noun.Count(len(ids)-r.Changed))
	}
	return nil
}

// confirmCancel returns the IDs that the user agreed to cancel, oldest first. They exclude entries
// that are stored while the prompt is waiting.
func (a *App) confirmCancel(cmd *cobra.Command, s *retries.Store, c change) ([]string, error) {
	if err := a.requireTerminal(cmd, fmt.Sprintf("delete the %s permanently", c.noun)); err != nil {
		return nil, err
	}
	ids, err := s.IDs(cmd.Context(), c.Filter)
	for _, id := range slices.Backward(c.queued) {
		ids = append(ids, id)
	}
	if err != nil || len(ids) == 0 {
		return nil, err
	}
	return ids, a.confirm("Permanently delete "+c.noun.Count(len(ids)), "nothing was cancelled")
}

// applyChange applies a change and prints its counts, even if an error or a signal cut it short.
func (a *App) applyChange(ctx context.Context, output, format string, noun retries.Noun, apply func(context.Context) (journal.Result, error)) (journal.Result, error) {
	r, err := interruptible(ctx, apply)
	return r, errors.Join(err, a.print(output, retries.Change(r), changeText(format, "Skipped", noun, r)))
}

func changeText(format, skipped string, noun retries.Noun, r journal.Result) string {
	text := fmt.Sprintf(format, noun.Count(r.Changed))
	if r.Publishing > 0 {
		text += fmt.Sprintf("%s %s.\n", skipped, noun.Skipped(r.Publishing))
	}
	return text
}
