// SPDX-License-Identifier: Apache-2.0

package cli

import (
	"context"
	"errors"

	"github.com/spf13/cobra"

	"github.com/longshore-go/longshore/cmd/longshore/internal/retries"
	"github.com/longshore-go/longshore/host/erase"
)

// errDryRun keeps erase.Run from deleting what it has listed.
var errDryRun = errors.New("dry run")

// eraseArgs holds the arguments of erase.
type eraseArgs struct {
	cancelFlags
	query erase.Query
}

func (a *App) eraseCommand() *cobra.Command {
	c := eraseArgs{query: erase.Query{Queues: new(erase.Queues)}}
	cmd := &cobra.Command{
		Use:   "erase [JOURNAL] (--key KEY | --text TEXT)",
		Short: "Delete one person's messages from a journal and its service's queues",
		Long: `List one person's dead letters, retries, scheduled messages and outbox messages,
and then delete those on the list, whether or not the service is running. On SQLite,
also rewrite the file without any deleted data. For a journal of over 64 MiB, that
step needs the service to be stopped.

Matches in queues are listed too. They are unhandled work, so they are deleted only
with --queued, and only from this service's groups and those that --group names.

--text also matches inside longer words, so check the list: bob@example.com is part
of jimbob@example.com.

The exit status is 11 if a match remains or something could not be searched, such as
a compressed payload or an unreachable queue. Brokers that cannot show their messages
are only named, and so are the other services in a PostgreSQL database: erase once
for each, with --service. Logs and backups keep their own copies.

` + journalAccessHelp,
		Example: `  longshore erase service.yaml --text alice@example.com --dry-run
  longshore erase --key customer-17 --queued --yes`,
		Args: cobra.MatchAll(exactlyOne("JOURNAL"), func(*cobra.Command, []string) error {
			if q := c.query.Queues; len(q.Groups) > 0 && !q.Delete {
				return errors.New("--group deletes queued messages: add --queued")
			}
			return c.query.Validate()
		}),
		RunE: a.withJournalStore(func(cmd *cobra.Command, s *retries.Store) error { return a.erase(cmd, s, c) }),
	}
	cmd.Flags().Func("key", "erase the messages whose partition key or KeepOrder key is exactly `KEY`", setQuery(&c.query.Key))
	cmd.Flags().Func("text", "erase the messages that have `TEXT` anywhere, in any letter case", setQuery(&c.query.Text))
	cmd.Flags().BoolVar(&c.query.Queues.Delete, "queued", false, "also delete the matches that wait in this service's queues")
	cmd.Flags().StringArrayVar(&c.query.Queues.Groups, "group", nil, "with --queued, also delete from the consumer group `NAME`, or '' for topics without one; repeatable")
	c.add(cmd, retries.Messages)
	cmd.Flags().Lookup("dry-run").Usage = "list the messages and change nothing"
	addServiceFlag(cmd)
	return cmd
}

func setQuery(into *string) func(string) error {
	return func(value string) error {
		if err := (erase.Query{Key: value}).Validate(); err != nil {
			return err
		}
		return setFilter(into)(value)
	}
}

func (a *App) erase(cmd *cobra.Command, s *retries.Store, c eraseArgs) error {
	if !c.yes && !c.dryRun {
		if err := a.requireTerminal(cmd, "erase the messages permanently"); err != nil {
			return err
		}
	}
	var confirmed bool
	r, err := interruptible(cmd.Context(), func(ctx context.Context) (erase.Report, error) {
		return erase.Run(ctx, s.Journal, c.query, func(list erase.Report) error {
			err := a.confirmErase(ctx, c, list)
			confirmed = err == nil
			return err
		})
	})
	switch {
	case errors.Is(err, errDryRun):
		return a.print(c.output, r, retries.ErasePreview(r)+"Would permanently delete "+retries.Messages.Count(retries.Erasable(r))+".\n")
	case !confirmed:
		return err
	case errors.Is(err, erase.ErrIncomplete):
		err = &statusError{ExitIncomplete, err}
	}
	text := s.EraseResult(r)
	if c.yes || retries.Erasable(r) == 0 { // otherwise the confirmation prompt has already shown the list
		text = retries.EraseList(r) + text
	}
	return errors.Join(err, a.print(c.output, r, text))
}

func (a *App) confirmErase(ctx context.Context, c eraseArgs, list erase.Report) error {
	switch {
	case c.dryRun:
		return errDryRun
	case c.yes || retries.Erasable(list) == 0:
		return nil
	}
	// Signals only cancel ctx here, so Ctrl-C would not end a wait for the answer.
	answer := make(chan error, 1)
	go func() {
		answer <- a.confirm(retries.ErasePreview(list)+"Permanently delete "+retries.Messages.Count(retries.Erasable(list)), "nothing was erased")
	}()
	select {
	case err := <-answer:
		return err
	case <-ctx.Done():
		return ctx.Err()
	}
}
