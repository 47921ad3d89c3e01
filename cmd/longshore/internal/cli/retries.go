// SPDX-License-Identifier: Apache-2.0

package cli

import (
	"errors"
	"fmt"
	"io"
	"time"

	"github.com/spf13/cobra"

	"github.com/longshore-go/longshore/cmd/longshore/internal/retries"
	"github.com/longshore-go/longshore/host/journal"
	"github.com/longshore-go/longshore/internal/text/term"
)

func (a *App) retriesCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "retries",
		Short: "List, run, move or cancel a service's retries",
		Long: `List, run, move or cancel the retries in a service's journal, whether or not the
service is running. A retry is in one of these states:

  waiting     it has not started, usually because of its retry delay
  held        an earlier message with the same key must finish first (keep_order)
  running     the handler is processing it
  publishing  the service is publishing it
  parked      its publish failed and will be tried again, or it is damaged

Scheduled messages are not retries; see longshore scheduled. list, run-now and
cancel leave them out, unless you give an ID, --message-id or --state scheduled.

Outbox messages have IDs such as outbox-17, which show, park, move and cancel take.
Retries at a broker have IDs that start with queue:. Filters and --all change them
only with --queued.

In JSON, run-now and cancel print the counts changed and publishing (skipped).
move prints retries, scheduled, dead_letters and outbox. park prints changed, and
the new IDs as retries.

` + journalAccessHelp,
		Example: `  longshore retries list --state parked
  longshore retries show retries.db 17
  longshore retries run-now --all
  longshore retries move --subscription orders --to orders-v2
  longshore retries cancel 17 18`,
		Annotations: map[string]string{takesNamedID: "true"},
		Args:        noArgs,
		RunE:        func(cmd *cobra.Command, _ []string) error { return cmd.Help() },
	}
	cmd.AddCommand(a.retriesListCommand(), a.retriesShowCommand(), a.retriesRunNowCommand(), a.retriesParkCommand(), a.retriesMoveCommand(), a.retriesCancelCommand())
	addServiceFlag(cmd)
	return cmd
}

func (a *App) retriesListCommand() *cobra.Command {
	var (
		sel           retrySelection
		outbox        outboxSelection
		output, after string
		limit         int
	)
	cmd := &cobra.Command{
		Use:   "list [JOURNAL]",
		Short: "List stored retries, oldest first, the keys they block, and the outbox",
		Long: `List stored retries, oldest first, the keys they block, and the outbox.
If a handler of the running service is failing, the output starts with its latest
error and says where its retries wait. The first page ends with the retries in the
service's queues, and names the brokers that cannot show theirs.

Filters can be combined. --message-id scans the whole journal. A retry that will
be republished matches --endpoint by its destination, and gets a new ID each time
it fails. A page has at most 10,000 retries.

A retry that awaits an endpoint or topic continues once that accepts publishes,
whatever its due time. The totals count such retries for each destination. A message
that awaits the handler has not failed, but arrived while the handler was busy.

A retry is marked orphaned if the service file lacks its endpoint or subscription.
While PostgreSQL replicas run, use longshore status to count orphans instead,
because their configuration may differ from the file.

JSON output has retries, held_keys, totals (of retries to republish) and
local_totals. It adds outbox and the count scheduled if there are such messages,
failing if a handler is failing, and next_after if there is another page. queued
has the form of longshore find.

With --outbox, list the outbox's messages instead, oldest first. JSON output then
has messages and next_after.`,
		RunE: a.withJournalStore(func(cmd *cobra.Command, s *retries.Store) error {
			if outbox.selected {
				page, err := s.OutboxPage(cmd.Context(), outbox.filter(sel.Endpoint), after, limit)
				if err != nil {
					return usageIfInvalid(err)
				}
				return a.print(output, page, page.Text())
			}
			page, err := s.Page(cmd.Context(), sel.Filter, after, limit)
			if err == nil {
				page.Queued, err = a.listQueued(cmd.Context(), s, sel.Filter, after, limit)
			}
			if err != nil {
				return err
			}
			return errors.Join(checkComplete(page.Queued), a.print(output, page, page.Text(time.Now())))
		}),
	}
	sel.addFilterFlags(cmd)
	addPageFlags(cmd, "retries", &after, &limit)
	outbox.addToList(cmd)
	outputFlag(cmd, &output, "text", "json")
	return cmd
}

func (a *App) retriesShowCommand() *cobra.Command {
	return a.showCommand("", &cobra.Command{
		Use:         "show [JOURNAL] ID",
		Short:       "Show a retry or outbox message with its errors, headers and payload",
		Annotations: map[string]string{takesOutboxID: "true"},
	})
}

// showCommand makes cmd show one message. If state is StateScheduled, it finds only scheduled messages.
func (a *App) showCommand(state journal.State, cmd *cobra.Command) *cobra.Command {
	var output, id string
	cmd.Args = fileAndID(&id)
	cmd.RunE = a.withJournalStore(func(cmd *cobra.Command, s *retries.Store) error {
		detail, err := s.Detail(cmd.Context(), id, state)
		if err != nil {
			return usageIfInvalid(err)
		}
		return a.print(output, detail, detail.Text(time.Now()))
	})
	outputFlag(cmd, &output, "text", "json")
	return cmd
}

// note writes text to standard error. A failure to do so does not fail the command.
func (a *App) note(text string) { _, _ = io.WriteString(a.Err, text) }

func (a *App) print(output string, result any, text string) error {
	if output == "json" {
		return term.WriteJSON(a.Out, result)
	}
	if _, err := io.WriteString(a.Out, text); err != nil {
		return fmt.Errorf("write output: %w", err)
	}
	return nil
}
