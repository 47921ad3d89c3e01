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
)

// This file holds the changes that the retries and scheduled commands share.

// cancelFlags is the flags of a cancel command, apart from its selection.
type cancelFlags struct {
	output      string
	dryRun, yes bool
}

func (f *cancelFlags) add(cmd *cobra.Command, noun retries.Noun) {
	cmd.Flags().BoolVar(&f.dryRun, "dry-run", false, fmt.Sprintf("count the selected %s and change nothing", noun))
	cmd.Flags().BoolVarP(&f.yes, "yes", "y", false, "do not ask for confirmation")
	outputFlag(cmd, &f.output, "text", "json")
}

// prepareChange fails on an unknown ID, and reports the scheduled messages that f leaves out.
// It returns the word for the selected entries.
func (a *App) prepareChange(ctx context.Context, s *retries.Store, f journal.Filter) (retries.Noun, error) {
	if err := s.CheckIDs(ctx, f); err != nil {
		return "", err
	}
	note, err := s.LeftOutNote(ctx, f)
	if err != nil {
		return "", err
	}
	a.note(note)
	return s.Noun(ctx, f)
}

func (a *App) runNow(ctx context.Context, s *retries.Store, f journal.Filter, output string) error {
	noun, err := a.prepareChange(ctx, s, f)
	if err != nil {
		return err
	}
	held, err := s.AnyHeld(ctx, f)
	if err != nil {
		return err
	}
	format := "Made %s due now.\n"
	if held {
		format += "Held messages still wait for the retry or dead letter that holds their key.\n"
	}
	_, err = a.applyChange(ctx, output, format, noun, func(ctx context.Context) (journal.Result, error) { return s.RunNow(ctx, f) })
	return err
}

func (a *App) cancel(cmd *cobra.Command, s *retries.Store, f journal.Filter, flags cancelFlags) error {
	noun, err := a.prepareChange(cmd.Context(), s, f)
	if err != nil {
		return err
	}
	if flags.dryRun {
		r, err := s.Preview(cmd.Context(), f)
		if err != nil {
			return err
		}
		return a.print(flags.output, retries.Change(r), changeText("Would cancel %s.\n", "Would skip", noun, r))
	}
	ids := slices.Compact(slices.Sorted(slices.Values(f.IDs)))
	cancel := func(ctx context.Context) (journal.Result, error) { return s.Cancel(ctx, f) }
	if len(ids) == 0 && !flags.yes {
		if ids, err = a.confirmCancel(cmd, s, f, noun); err != nil {
			return err
		}
		cancel = func(ctx context.Context) (journal.Result, error) { return s.CancelIDs(ctx, ids) }
	}
	r, err := a.applyChange(cmd.Context(), flags.output, "Cancelled %s.\n", noun, cancel)
	switch {
	case err != nil:
		return err
	case r.Publishing > 0:
		return fmt.Errorf("could not cancel %s: try again later, or stop the service first", noun.Count(r.Publishing))
	case noun == retries.Scheduled && r.Changed < len(ids):
		return fmt.Errorf("could not cancel %s that no longer waited: assume that the service has sent them", noun.Count(len(ids)-r.Changed))
	}
	return nil
}

// confirmCancel returns the IDs that the user agreed to cancel. They exclude entries
// that are stored while the prompt is waiting.
func (a *App) confirmCancel(cmd *cobra.Command, s *retries.Store, f journal.Filter, noun retries.Noun) ([]string, error) {
	if err := a.requireTerminal(cmd, fmt.Sprintf("delete the %s permanently", noun)); err != nil {
		return nil, err
	}
	ids, err := s.IDs(cmd.Context(), f)
	if err != nil || len(ids) == 0 {
		return nil, err
	}
	return ids, a.confirm("Permanently delete "+noun.Count(len(ids)), "nothing was cancelled")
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
