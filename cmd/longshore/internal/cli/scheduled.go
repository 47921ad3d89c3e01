// SPDX-License-Identifier: Apache-2.0

package cli

import (
	"errors"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"github.com/longshore-go/longshore/cmd/longshore/internal/retries"
	"github.com/longshore-go/longshore/host/journal"
	"github.com/longshore-go/longshore/internal/journal/stored"
)

func (a *App) scheduledCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "scheduled",
		Short: "List, send or cancel a service's scheduled messages",
		Long: `List, send or cancel the messages that an application has scheduled for later,
whether or not the service is running.

The ID of a named message is name:NAME, and other messages have a number. If a
publish fails, the message becomes a parked retry; see longshore retries.
To follow a renamed endpoint, use longshore retries move.

In JSON, send-now and cancel print the counts changed and publishing (skipped).

` + journalAccessHelp,
		Example: `  longshore scheduled list
  longshore scheduled show retries.db 17
  longshore scheduled send-now --name reminder-17
  longshore scheduled cancel --endpoint mail`,
		Annotations: map[string]string{takesNamedID: "true"},
		Args:        noArgs,
		RunE:        func(cmd *cobra.Command, _ []string) error { return cmd.Help() },
	}
	cmd.AddCommand(a.scheduledListCommand(), a.scheduledShowCommand(), a.scheduledSendNowCommand(), a.scheduledCancelCommand())
	for _, sub := range cmd.Commands() {
		sub.Annotations = map[string]string{"listed-by": "list, or give a name with --name"}
	}
	addServiceFlag(cmd)
	return cmd
}

func (a *App) scheduledListCommand() *cobra.Command {
	var (
		filter        = journal.Filter{State: journal.StateScheduled}
		output, after string
		limit         int
	)
	cmd := &cobra.Command{
		Use:   "list [JOURNAL]",
		Short: "List scheduled messages",
		Long: `List scheduled messages: first those without a name, oldest first, and then the
others by name. A page has at most 10,000. The first page ends with the delayed
messages in queues, which JSON output has as queued.

JSON output has messages and totals, and next_after if there is another page. In
a message, name is the destination, and schedule_name is the message's own name.`,
		RunE: a.withJournalStore(func(cmd *cobra.Command, s *retries.Store) error {
			page, err := s.ScheduledPage(cmd.Context(), filter, after, limit)
			if err == nil {
				page.Queued, err = a.listQueued(cmd.Context(), s, filter, after, limit)
			}
			if err != nil {
				return err
			}
			return errors.Join(checkComplete(page.Queued), a.print(output, page, page.Text(time.Now())))
		}),
	}
	addNameFlag(cmd, &filter.IDs)
	addScheduledEndpointFlag(cmd, &filter)
	addPageFlags(cmd, "messages", &after, &limit)
	outputFlag(cmd, &output, "text", "json")
	return cmd
}

func (a *App) scheduledShowCommand() *cobra.Command {
	cmd := a.showCommand(journal.StateScheduled, &cobra.Command{
		Use:   "show [JOURNAL] {ID | --name NAME}",
		Short: "Show a scheduled message with its headers and payload",
	})
	acceptNamesAsIDs(cmd)
	return cmd
}

func (a *App) scheduledSendNowCommand() *cobra.Command {
	var (
		filter journal.Filter
		output string
		yes    bool
	)
	cmd := &cobra.Command{
		Use:   "send-now [JOURNAL] [ID...]",
		Short: "Send scheduled messages now instead of at their time",
		Long: `Send scheduled messages now instead of at their time. Select them by ID, with
--name, with --endpoint, or with --all. --endpoint and --all need confirmation.

A running service notices within a second. A stopped one sends them when it
starts. Until then, the application can still replace or cancel a named message.`,
		RunE: a.withJournalStore(func(cmd *cobra.Command, s *retries.Store) error {
			c, err := a.prepareChange(cmd, s, filter)
			if err == nil && len(filter.IDs) == 0 && !yes {
				err = a.confirmSendNow(cmd, s, c)
			}
			if err != nil {
				return err
			}
			return a.runNow(cmd.Context(), s, c, output)
		}),
	}
	requireScheduledSelection(cmd, &filter)
	cmd.Flags().BoolVarP(&yes, "yes", "y", false, "do not ask for confirmation")
	outputFlag(cmd, &output, "text", "json")
	return cmd
}

// confirmSendNow asks the operator before scheduled messages are sent early, because that cannot be undone.
func (a *App) confirmSendNow(cmd *cobra.Command, s *retries.Store, c change) error {
	if err := a.requireTerminal(cmd, "send the scheduled messages before their time"); err != nil {
		return err
	}
	r, err := c.apply(cmd.Context(), s.Preview)
	if err != nil || r.Changed == 0 {
		return err
	}
	return a.confirm("Send "+retries.Scheduled.Count(r.Changed)+" now", "nothing was sent")
}

func (a *App) scheduledCancelCommand() *cobra.Command {
	var (
		filter journal.Filter
		flags  cancelFlags
	)
	cmd := &cobra.Command{
		Use:   "cancel [JOURNAL] [ID...]",
		Short: "Delete scheduled messages permanently",
		Long: `Delete scheduled messages permanently. Select them by ID, with --name, with
--endpoint, or with --all. --endpoint and --all need confirmation.

Messages that the service is publishing, or that an open transaction has locked,
are skipped, and the exit status is 1.`,
		RunE: a.withJournalStore(func(cmd *cobra.Command, s *retries.Store) error {
			return a.cancel(cmd, s, filter, flags)
		}),
	}
	requireScheduledSelection(cmd, &filter)
	flags.add(cmd, retries.Scheduled)
	return cmd
}

// requireScheduledSelection makes cmd take a journal and exactly one of IDs or names, --endpoint and --all.
func requireScheduledSelection(cmd *cobra.Command, f *journal.Filter) {
	f.State = journal.StateScheduled
	addScheduledEndpointFlag(cmd, f)
	requireSelection(cmd, string(retries.Scheduled), "--name", &f.IDs, func() bool { return f.Endpoint != "" })
	acceptNamesAsIDs(cmd)
	addQueuedFlag(cmd)
}

func addScheduledEndpointFlag(cmd *cobra.Command, f *journal.Filter) {
	cmd.Flags().Var((*nameValue)(&f.Endpoint), "endpoint", "only messages for the endpoint `NAME`")
}

// acceptNamesAsIDs adds --name to a command that already checks its journal and IDs.
func acceptNamesAsIDs(cmd *cobra.Command) {
	var ids []string
	addNameFlag(cmd, &ids)
	check := cmd.Args
	cmd.Args = func(cmd *cobra.Command, args []string) error {
		return check(cmd, slices.Concat(args, ids))
	}
}

// addNameFlag adds --name. Each use appends a message's ID to ids.
func addNameFlag(cmd *cobra.Command, ids *[]string) {
	cmd.Flags().Func("name", "the message with this schedule `NAME`", func(name string) error {
		if name == "" {
			return errors.New("give a name, or omit the flag")
		}
		*ids = append(*ids, stored.NamedID(name))
		return nil
	})
}
