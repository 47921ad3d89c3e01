// SPDX-License-Identifier: Apache-2.0

package cli

import (
	"context"
	"errors"

	"github.com/spf13/cobra"

	"github.com/longshore-go/longshore/cmd/longshore/internal/retries"
)

func (a *App) dlqCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "dlq",
		Short: "Find, edit, replay or delete stored dead letters",
		Long: `Find, edit, replay, delete, export or import the dead letters in a service's
journal, whether or not the service is running.

` + journalAccessHelp,
		Example: `  longshore dlq list --since 2h
  longshore dlq list retries.db --text alice@example.com
  longshore dlq show postgres://app@db/shop --service orders 17
  longshore dlq replay --group 3 --rate 50
  longshore dlq delete --until 720h --dry-run`,
		Args: noArgs,
		RunE: func(cmd *cobra.Command, _ []string) error { return cmd.Help() },
	}
	cmd.AddCommand(a.dlqListCommand(), a.dlqShowCommand(), a.dlqReplayCommand(), a.dlqReplaysCommand(), a.dlqCancelCommand(),
		a.dlqEditCommand(), a.dlqDeleteCommand(), a.dlqExportCommand(), a.dlqImportCommand())
	addServiceFlag(cmd)
	return cmd
}

func (a *App) dlqListCommand() *cobra.Command {
	var (
		sel           letterSelection
		output, after string
		limit         int
	)
	cmd := &cobra.Command{
		Use:   "list [JOURNAL]",
		Short: "List dead letters, oldest first, and group them by error",
		Long: `List dead letters, oldest first, and group them by error.

A group holds one subscription's errors that differ only in numbers, IDs, email
addresses or quoted strings. HTTP and exit statuses get separate groups. Beyond
200 groups, new errors share the group "(other errors)".

--text, --error, --since and --until scan all dead letters, which can be slow.
--text does not search headers that look like credentials.`,
		RunE: a.withJournalStore(func(cmd *cobra.Command, s *retries.Store) error {
			page, err := interruptible(cmd.Context(), func(ctx context.Context) (retries.LetterPage, error) {
				return s.LetterPage(ctx, sel.filter, after, limit)
			})
			if err != nil {
				return err
			}
			if len(page.Letters) == 0 && sel.filter.MessageID != "" {
				a.note("If the message is still being retried, longshore retries list --message-id finds it.\n")
			}
			return a.print(output, page, page.Text())
		}),
	}
	sel.addFilterFlags(cmd)
	addPageFlags(cmd, "dead letters", &after, &limit)
	outputFlag(cmd, &output, "text", "json")
	return cmd
}

func (a *App) dlqShowCommand() *cobra.Command {
	var output, id string
	cmd := &cobra.Command{
		Use:   "show [JOURNAL] ID",
		Short: "Show a dead letter with its attempts, headers and payload",
		Long: `Show a dead letter with its attempts, headers and payload.

The origin is the message's position in the broker, such as a Kafka partition and
offset. After a republished retry, it is the position of the last copy. The type
is cut to 256 bytes.

Retries that wait in the journal keep their history. For other retries, the
service remembers each subscription's last 16,384 failing messages. Their attempts
before a restart or on another replica are counted but not listed.`,
		Args: fileAndID(&id),
		RunE: a.withJournalStore(func(cmd *cobra.Command, s *retries.Store) error {
			stored, err := s.DeadLetter(cmd.Context(), id)
			if err != nil {
				return err
			}
			letter := retries.NewLetter(stored)
			return a.print(output, letter, letter.Text())
		}),
	}
	outputFlag(cmd, &output, "text", "json")
	return cmd
}

func (a *App) dlqDeleteCommand() *cobra.Command {
	c := dlqChangeArgs{action: "permanently delete"}
	cmd := &cobra.Command{
		Use:   "delete [JOURNAL] [ID...]",
		Short: "Delete dead letters permanently",
		Long:  "Delete dead letters permanently. Select them by ID, with filters, or with --all.",
		RunE: a.withJournalStore(func(cmd *cobra.Command, s *retries.Store) error {
			if err := a.previewOrConfirm(cmd, s, &c); err != nil || c.dryRun {
				return err
			}
			n, err := interruptible(cmd.Context(), func(ctx context.Context) (int, error) { return s.DeleteDeadLetters(ctx, c.filter) })
			return errors.Join(err, a.print(c.output, map[string]int{"deleted": n}, "Deleted "+retries.DeadLetters.Count(n)+".\n"))
		}),
	}
	c.addFlags(cmd)
	return cmd
}
