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
	"github.com/longshore-go/longshore/internal/journal/operator"
	"github.com/longshore-go/longshore/internal/journal/stored"
)

// retryFilters are the flags that select retries and have no meaning for the outbox.
var retryFilters = []string{"all", "subscription", "message-id", "key", "state", "queued"}

// outboxSelection holds the arguments that select outbox messages instead of retries.
type outboxSelection struct {
	selected             bool
	service, destination string
	ids                  []string
}

func (s *outboxSelection) addFlags(cmd *cobra.Command, verb string) {
	flags := cmd.Flags()
	flags.BoolVar(&s.selected, "outbox", false, verb+" outbox messages instead of retries")
	flags.Var((*nameValue)(&s.destination), "destination", "with --outbox, only messages for the topic or queue `NAME`")
	flags.Var((*nameValue)(&s.service), "from-service", "with --outbox, the messages that were stored for the service `NAME`")
}

// filtered reports whether a flag that only applies to the outbox is set.
func (s *outboxSelection) filtered() bool { return s.destination != "" || s.service != "" }

// checkFlags rejects outbox filters for retries, and retry filters for outbox messages.
func (s *outboxSelection) checkFlags(cmd *cobra.Command) error {
	switch {
	case !s.selected && s.filtered():
		return errors.New("--destination and --from-service select outbox messages: add --outbox")
	case s.selected && slices.ContainsFunc(retryFilters, cmd.Flags().Changed):
		return errors.New("--outbox takes no IDs or filters of retries: use only --endpoint, --destination and --from-service")
	}
	return nil
}

// addToList adds the outbox flags to retries list. Call it after cmd.Args has been set.
func (s *outboxSelection) addToList(cmd *cobra.Command) {
	s.addFlags(cmd, "list")
	cmd.Args = cobra.MatchAll(cmd.Args, func(cmd *cobra.Command, _ []string) error { return s.checkFlags(cmd) })
}

// addToCancel adds the outbox flags to retries cancel. Call it after cmd.Args has been set.
func (s *outboxSelection) addToCancel(cmd *cobra.Command) {
	s.addFlags(cmd, "delete")
	checkRetries := cmd.Args
	cmd.Args = func(cmd *cobra.Command, args []string) error {
		s.ids = args[1:]
		s.selected = s.selected || slices.ContainsFunc(s.ids, isOutboxID)
		if err := s.checkFlags(cmd); err != nil {
			return err
		}
		switch named, filtered := len(s.ids) > 0, s.filtered() || cmd.Flags().Changed("endpoint"); {
		case !s.selected:
			return checkRetries(cmd, args)
		case named && filtered:
			return errors.New("IDs and filters cannot be combined: use one of them")
		case !named && !filtered:
			return errors.New("no outbox messages are selected: give IDs, or add --endpoint, --destination or --from-service")
		}
		return checkOutboxIDs(s.ids...)
	}
}

func isOutboxID(id string) bool { return stored.OutboxRow(id) != 0 }

func checkOutboxIDs(ids ...string) error {
	for _, id := range ids {
		if !isOutboxID(id) {
			return fmt.Errorf("%s is not the ID of an outbox message: use one from longshore retries list --outbox, such as outbox-17", quoteArg(id))
		}
	}
	return nil
}

func (s *outboxSelection) filter(endpoint string) operator.OutboxFilter {
	return operator.OutboxFilter{Service: s.service, Endpoint: endpoint, Destination: s.destination}
}

func (a *App) retriesParkCommand() *cobra.Command {
	var (
		ids    []string
		output string
	)
	cmd := &cobra.Command{
		Use:   "park [JOURNAL] ID...",
		Short: "Set waiting publishes aside, so that later ones are published",
		Long: `Set waiting publishes aside, so that later ones are published before them. Use it
when a destination refuses one message but would accept the others. Give the IDs
of outbox messages, or of retries that wait to publish.

Each publish becomes a parked retry with a new ID. The service tries it again
after 5 minutes, and keeps trying until it is published or cancelled. A message
that the service is publishing at that moment may be sent twice.`,
		Example: `  longshore retries park outbox-17
  longshore retries park 42`,
		Args: func(_ *cobra.Command, args []string) error {
			if len(args) < 2 {
				return errors.New("expected JOURNAL and the IDs of outbox messages or retries")
			}
			ids = args[1:]
			return nil
		},
		RunE: a.withJournalStore(func(cmd *cobra.Command, s *retries.Store) error {
			parked, err := interruptible(cmd.Context(), func(ctx context.Context) (retries.Parked, error) { return s.Park(ctx, ids) })
			if err != nil && parked.Changed == 0 {
				return usageIfInvalid(err)
			}
			return errors.Join(err, a.print(output, parked, parked.Text()))
		}),
	}
	outputFlag(cmd, &output, "text", "json")
	return cmd
}

// cancelOutbox counts the matching outbox messages and deletes them. Messages stored after the count are
// kept. If ids is not empty, it deletes those messages without asking for confirmation.
func (a *App) cancelOutbox(cmd *cobra.Command, s *retries.Store, f operator.OutboxFilter, ids []string, flags cancelFlags) error {
	outbox, err := s.Outbox()
	if err != nil {
		return usageIfInvalid(err)
	}
	f.IDs = ids
	if err := s.CheckIDs(cmd.Context(), journal.Filter{IDs: ids}); err != nil {
		return err
	}
	report := func(verb string, n int) error {
		return a.print(flags.output, retries.Change{Changed: n}, fmt.Sprintf("%s %s.\n", verb, retries.OutboxMessages.Count(n)))
	}
	var n int
	n, f.LastID, err = outbox.CountOutbox(cmd.Context(), f)
	switch {
	case err != nil:
		return err
	case flags.dryRun:
		return report("Would cancel", n)
	case n == 0:
		return report("Cancelled", 0)
	}
	if !flags.yes && len(ids) == 0 {
		if err := a.requireTerminal(cmd, "delete the outbox messages permanently"); err != nil {
			return err
		}
		if err := a.confirm("Permanently delete "+retries.OutboxMessages.Count(n), "nothing was cancelled"); err != nil {
			return err
		}
	}
	if n, err = outbox.DeleteOutbox(cmd.Context(), f); err != nil {
		return usageIfInvalid(err)
	}
	return report("Cancelled", n)
}
