// SPDX-License-Identifier: Apache-2.0

package cli

import (
	"github.com/spf13/cobra"

	"github.com/longshore-go/longshore/cmd/longshore/internal/retries"
)

func (a *App) retriesRunNowCommand() *cobra.Command {
	var (
		sel    retrySelection
		output string
	)
	cmd := &cobra.Command{
		Use:   "run-now [JOURNAL] [ID...]",
		Short: "Run retries now instead of after their delay",
		Long: `Run retries now instead of after their delay. Select them by ID, with filters,
or with --all.

A running service notices within a second. A stopped one runs them when it
starts. Orphaned retries, whose endpoint or subscription was removed, stay stored.
Held messages still wait for earlier messages with the same key.`,
		RunE: a.withJournalStore(func(cmd *cobra.Command, s *retries.Store) error {
			c, err := a.prepareChange(cmd, s, sel.Filter)
			if err != nil {
				return err
			}
			return a.runNow(cmd.Context(), s, c, output)
		}),
	}
	sel.requireArgs(cmd)
	outputFlag(cmd, &output, "text", "json")
	return cmd
}

func (a *App) retriesCancelCommand() *cobra.Command {
	var (
		sel    retrySelection
		outbox outboxSelection
		flags  cancelFlags
	)
	cmd := &cobra.Command{
		Use:   "cancel [JOURNAL] [ID...]",
		Short: "Delete retries permanently",
		Long: `Delete retries permanently, without a dead letter. Select them by ID, with
filters, or with --all. Filters and --all need confirmation.

Retries that the service is running or publishing are skipped, and the exit
status is 1. If a retry keeps running, use longshore pause first. With keep_order,
cancelling a retry unblocks the next message with the same key.

To delete unpublished outbox messages, give IDs such as outbox-17, or add --outbox
and select them with --endpoint, --destination and --from-service. One that the
service is publishing at that moment may still be sent.`,
		Example: `  longshore retries cancel 17 18
  longshore retries cancel outbox-17
  longshore retries cancel --outbox --endpoint brokr`,
		RunE: a.withJournalStore(func(cmd *cobra.Command, s *retries.Store) error {
			if outbox.selected {
				return a.cancelOutbox(cmd, s, outbox.filter(sel.Endpoint), outbox.ids, flags)
			}
			return a.cancel(cmd, s, sel.Filter, flags)
		}),
	}
	sel.requireArgs(cmd)
	outbox.addToCancel(cmd)
	flags.add(cmd, retries.Retries)
	return cmd
}
