// SPDX-License-Identifier: Apache-2.0

package cli

import (
	"context"
	"errors"
	"fmt"

	"github.com/spf13/cobra"

	"github.com/longshore-go/longshore/cmd/longshore/internal/retries"
	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host/journal"
	"github.com/longshore-go/longshore/internal/journal/queue"
	"github.com/longshore-go/longshore/internal/journal/search"
	"github.com/longshore-go/longshore/internal/journal/stored"
)

func (a *App) queueCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "queue",
		Short: "List or purge the messages that wait at a service's brokers",
		Long: `List or purge the messages that wait at a broker whose transport can show them,
such as PostgreSQL. Looking leases nothing. A message is in one of these states:

  ready      it waits for a replica with room
  scheduled  it was published with a delay, or returned during a snooze
  waiting    it waits for its retry
  held       an earlier message with the same key must finish first
  running    a replica has leased it, so it cannot be changed

To show, run or cancel one message, pass its ID to longshore retries.

` + journalAccessHelp,
		Example: `  longshore queue list --topic orders
  longshore retries run-now queue:broker:orders:shipping:17
  longshore queue purge --topic orders --group shipping`,
		Args: noArgs,
		RunE: func(cmd *cobra.Command, _ []string) error { return cmd.Help() },
	}
	cmd.AddCommand(a.queueListCommand(), a.queuePurgeCommand(), a.queueForgetCommand())
	addServiceFlag(cmd)
	return cmd
}

func (a *App) queueListCommand() *cobra.Command {
	var (
		filter queue.Filter
		flags  searchFlags
	)
	cmd := &cobra.Command{
		Use:   "list [JOURNAL]",
		Short: "List the queued messages of every group, newest first",
		Args:  cobra.MatchAll(exactlyOne("JOURNAL"), func(*cobra.Command, []string) error { return queue.CheckState(filter.State) }),
		RunE: a.withJournalStore(func(cmd *cobra.Command, s *retries.Store) error {
			return a.printSearch(cmd.Context(), storePages(s, search.Queued(filter)), flags, retries.QueuedText)
		}),
	}
	cmd.Flags().Var((*nameValue)(&filter.Endpoint), "endpoint", "only the queues of the endpoint `NAME`")
	cmd.Flags().Func("topic", "only the topic `NAME`", setFilter(&filter.Topic))
	cmd.Flags().Func("group", "only the consumer group `NAME`", setFilter(&filter.Group))
	cmd.Flags().Func("key", "only messages with this partition `KEY`", setFilter(&filter.Key))
	cmd.Flags().Func("state", "only messages in this `STATE`: ready, scheduled, waiting, held or running", setFilter(&filter.State))
	completeValues(cmd, "state", queue.States...)
	flags.add(cmd)
	return cmd
}

func (a *App) queuePurgeCommand() *cobra.Command {
	var (
		name  stored.QueueName
		flags cancelFlags
	)
	cmd := &cobra.Command{
		Use:   "purge [JOURNAL] --topic NAME --group NAME",
		Short: "Delete a consumer group's messages permanently",
		Long: `Delete a consumer group's messages permanently, after a confirmation. The group
stays, and so do the messages that arrive after they have been counted. Pass
--group '' for a topic that has no group, such as a mistyped one.

Leased messages are skipped, and the exit status is 1.`,
		Args: cobra.MatchAll(exactlyOne("JOURNAL"), func(cmd *cobra.Command, _ []string) error {
			if name.Topic == "" || !cmd.Flags().Changed("group") {
				return errors.New("no queue is selected: add --topic and --group")
			}
			return nil
		}),
		RunE: a.withJournalStore(func(cmd *cobra.Command, s *retries.Store) error { return usageIfInvalid(a.purge(cmd, s, name, flags)) }),
	}
	cmd.Flags().Var((*nameValue)(&name.Endpoint), "endpoint", "the endpoint's `NAME`, if several have the topic")
	cmd.Flags().Func("topic", "the topic's `NAME`", setFilter(&name.Topic))
	cmd.Flags().StringVar(&name.Group, "group", "", "the consumer group's `NAME`")
	flags.add(cmd, retries.QueuedMessages)
	return cmd
}

func (a *App) purge(cmd *cobra.Command, s *retries.Store, name stored.QueueName, flags cancelFlags) error {
	const noun = retries.QueuedMessages
	if !flags.yes && !flags.dryRun {
		if err := a.requireTerminal(cmd, "delete the queued messages permanently"); err != nil {
			return err
		}
	}
	p, err := s.Purgeable(cmd.Context(), name)
	switch {
	case err != nil:
		return err
	case flags.dryRun:
		return a.print(flags.output, retries.Change(p.Result), changeText("Would delete %s.\n", "Would skip", noun, p.Result))
	case p.Newest == "":
		return a.print(flags.output, retries.Change{}, "The queue is empty.\n")
	case !flags.yes:
		if err := a.confirm(fmt.Sprintf("Permanently delete %s of %q", noun.Count(p.Changed+p.Publishing), p.Queue), "nothing was deleted"); err != nil {
			return err
		}
	}
	r, err := a.applyChange(cmd.Context(), flags.output, "Deleted %s.\n", noun, func(ctx context.Context) (journal.Result, error) {
		return s.Purge(ctx, p.Queue, p.Newest)
	})
	if err == nil && r.Publishing > 0 {
		return fmt.Errorf("could not delete %s: try again later, or stop the group's service first", noun.Count(r.Publishing))
	}
	return err
}

func (a *App) queueForgetCommand() *cobra.Command {
	var at core.Destination
	cmd := &cobra.Command{
		Use:   "forget [JOURNAL] --endpoint NAME [--subscription NAME]",
		Short: "Remove a former endpoint or subscription from the journal's record",
		Long: `A journal remembers the endpoints, transports, subscriptions and groups of its
service, because messages may still wait there. Once one is gone, remove it from that
record, so that find and erase no longer ask for it. This deletes no message.

Of an endpoint that a running replica uses, it removes only what has been replaced.`,
		Args: cobra.MatchAll(exactlyOne("JOURNAL"), func(*cobra.Command, []string) error {
			if at.Endpoint == "" {
				return errors.New("--endpoint is missing")
			}
			return nil
		}),
		RunE: a.withJournalStore(func(cmd *cobra.Command, s *retries.Store) error {
			if err := s.Forget(cmd.Context(), at); err != nil {
				return usageIfInvalid(err)
			}
			return a.print("text", nil, "Removed what is no longer in use from the journal's record.\n")
		}),
	}
	cmd.Flags().Var((*nameValue)(&at.Endpoint), "endpoint", "the endpoint's `NAME`")
	cmd.Flags().Var((*nameValue)(&at.Name), "subscription", "only its subscription `NAME`")
	return cmd
}
