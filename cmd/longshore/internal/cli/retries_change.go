// SPDX-License-Identifier: Apache-2.0

package cli

import (
	"context"
	"errors"
	"fmt"

	"github.com/spf13/cobra"

	"github.com/longshore-go/longshore/cmd/longshore/internal/retries"
	"github.com/longshore-go/longshore/host/journal"
)

func (a *App) retriesRunNowCommand() *cobra.Command {
	var (
		sel    retrySelection
		output string
	)
	cmd := &cobra.Command{
		Use:   "run-now JOURNAL [ID...]",
		Short: "Run retries now instead of after their delay",
		Long: `Run retries now instead of after their delay. Select them by ID, with filters,
or with --all.

A running service notices within a second. A stopped one runs them when it
starts. Orphaned retries, whose endpoint or subscription was removed, stay stored.
Held messages still wait for earlier messages with the same key.`,
		RunE: a.withJournalStore(func(cmd *cobra.Command, s *retries.Store) error {
			if err := sel.checkExists(cmd.Context(), s); err != nil {
				return err
			}
			held, err := s.AnyHeld(cmd.Context(), sel.Filter)
			if err != nil {
				return err
			}
			format := "Made %s due now.\n"
			if held {
				format += "Held messages still wait for the retry or dead letter that holds their key.\n"
			}
			_, err = a.applyChange(cmd.Context(), output, format, func(ctx context.Context) (journal.Result, error) {
				return s.RunNow(ctx, sel.Filter)
			})
			return err
		}),
	}
	sel.requireArgs(cmd)
	outputFlag(cmd, &output, "text", "json")
	return cmd
}

func (a *App) retriesCancelCommand() *cobra.Command {
	var (
		sel         retrySelection
		output      string
		outbox      outboxSelection
		dryRun, yes bool
	)
	cmd := &cobra.Command{
		Use:   "cancel JOURNAL [ID...]",
		Short: "Delete retries permanently",
		Long: `Delete retries permanently, without a dead letter. Select them by ID, with
filters, or with --all. Filters and --all need confirmation.

Retries that the service is running or publishing are skipped, and the exit
status is 1. If a retry keeps running, pause its subscription first. With
keep_order, cancelling a retry unblocks the next message with the same key.

To delete unpublished outbox messages, give IDs such as outbox-17, or add --outbox
and select them with --endpoint, --destination and --from-service. One that the
service is publishing at that moment may still be sent.`,
		Example: `  longshore retries cancel service.yaml 17 18
  longshore retries cancel service.yaml outbox-17
  longshore retries cancel service.yaml --outbox --endpoint brokr`,
		RunE: a.withJournalStore(func(cmd *cobra.Command, s *retries.Store) error {
			if outbox.selected {
				return a.cancelOutbox(cmd, s, outbox.filter(sel.Endpoint), outbox.ids, output, dryRun, yes)
			}
			if err := sel.checkExists(cmd.Context(), s); err != nil {
				return err
			}
			if dryRun {
				r, err := s.Preview(cmd.Context(), sel.Filter)
				if err != nil {
					return err
				}
				return a.print(output, retries.Change(r), changeText("Would cancel %s.\n", "Would skip", r))
			}
			cancel := func(ctx context.Context) (journal.Result, error) { return s.Cancel(ctx, sel.Filter) }
			if len(sel.IDs) == 0 && !yes {
				ids, err := a.confirmCancel(cmd, s, sel.Filter)
				if err != nil {
					return err
				}
				cancel = func(ctx context.Context) (journal.Result, error) { return s.CancelIDs(ctx, ids) }
			}
			r, err := a.applyChange(cmd.Context(), output, "Cancelled %s.\n", cancel)
			if err == nil && r.Publishing > 0 {
				return fmt.Errorf("could not cancel %s: try again later, or stop the service first", retries.Count(r.Publishing))
			}
			return err
		}),
	}
	sel.requireArgs(cmd)
	outbox.addToCancel(cmd)
	cmd.Flags().BoolVar(&dryRun, "dry-run", false, "count the selected retries and change nothing")
	cmd.Flags().BoolVarP(&yes, "yes", "y", false, "do not ask for confirmation")
	outputFlag(cmd, &output, "text", "json")
	return cmd
}

// confirmCancel returns the IDs that the user agreed to cancel. They exclude retries
// that are stored while the prompt is waiting.
func (a *App) confirmCancel(cmd *cobra.Command, s *retries.Store, f journal.Filter) ([]string, error) {
	if err := a.requireTerminal(cmd, "delete the retries permanently"); err != nil {
		return nil, err
	}
	ids, err := s.IDs(cmd.Context(), f)
	if err != nil || len(ids) == 0 {
		return nil, err
	}
	return ids, a.confirm("Permanently delete "+retries.Count(len(ids)), "nothing was cancelled")
}

// applyChange applies a change and prints its counts, even if an error or a signal cut it short.
func (a *App) applyChange(ctx context.Context, output, format string, apply func(context.Context) (journal.Result, error)) (journal.Result, error) {
	r, err := interruptible(ctx, apply)
	return r, errors.Join(err, a.print(output, retries.Change(r), changeText(format, "Skipped", r)))
}

func changeText(format, skipped string, r journal.Result) string {
	text := fmt.Sprintf(format, retries.Count(r.Changed))
	if r.Publishing > 0 {
		text += fmt.Sprintf("%s %s that the service is running or publishing.\n", skipped, retries.Count(r.Publishing))
	}
	return text
}
