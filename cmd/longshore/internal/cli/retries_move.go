// SPDX-License-Identifier: Apache-2.0

package cli

import (
	"cmp"
	"context"
	"errors"

	"github.com/spf13/cobra"

	"github.com/longshore-go/longshore/cmd/longshore/internal/retries"
	"github.com/longshore-go/longshore/internal/journal/operator"
)

var errNoNewName = errors.New("the new name is missing: add --to or --to-endpoint")

func (a *App) retriesMoveCommand() *cobra.Command {
	var (
		m      operator.Rename
		output string
	)
	cmd := &cobra.Command{
		Use:   "move [JOURNAL] [ID...]",
		Short: "Move stored messages from a renamed or mistyped name to the right one",
		Long: `Move stored messages from a renamed or mistyped name to the right one. They keep
their order, attempts and due times.

  --subscription  moves its retries, held keys and dead letters
  --endpoint      alone, does that for all its subscriptions, and moves the
                  copies, scheduled messages and outbox messages that go to it
  --destination   moves the outbox messages for one topic or queue
  --from-service  moves the outbox messages that were stored under another
                  service's name into this service
  IDs             such as outbox-17, move only those outbox messages

First stop the instances that use the old endpoint or subscription. Those with
the new name can keep running, and notice within a second.`,
		Example: `  longshore retries move --subscription orders --to orders-v2
  longshore retries move --endpoint brokr --to-endpoint broker
  longshore retries move --endpoint broker --destination odrers --to orders
  longshore retries move outbox-17 --to large-orders
  longshore retries move "$DATABASE_URL" --service shop --from-service shpo`,
		Args: func(_ *cobra.Command, args []string) error {
			m.IDs = args[1:]
			return cmp.Or(checkOutboxIDs(m.IDs...), checkMoveFlags(m))
		},
		RunE: a.withJournalStore(func(cmd *cobra.Command, s *retries.Store) error {
			moved, err := interruptible(cmd.Context(), func(ctx context.Context) (retries.Renamed, error) { return s.Rename(ctx, m) })
			if err != nil && moved.Empty() {
				return usageIfInvalid(err)
			}
			a.note(moved.Note)
			return errors.Join(err, a.print(output, moved, moved.Text()))
		}),
	}
	flags := cmd.Flags()
	flags.Var((*nameValue)(&m.Endpoint), "endpoint", "move from the endpoint `NAME`")
	flags.Var((*nameValue)(&m.Subscription), "subscription", "move from the subscription `NAME`")
	flags.Var((*nameValue)(&m.Destination), "destination", "move the outbox messages for the topic or queue `NAME`")
	flags.Var((*nameValue)(&m.FromService), "from-service", "move the outbox messages of the service `NAME`")
	flags.Var((*nameValue)(&m.To), "to", "the new `NAME` of the subscription or destination")
	flags.Var((*nameValue)(&m.ToEndpoint), "to-endpoint", "the new `NAME` of the endpoint")
	outputFlag(cmd, &output, "text", "json")
	return cmd
}

func checkMoveFlags(m operator.Rename) error {
	named := m.Subscription != "" || m.Destination != ""
	switch {
	case len(m.IDs) > 0 && (named || m.Endpoint != "" || m.FromService != ""):
		return errors.New("IDs and old names cannot be combined: use one of them")
	case m.To == "" && m.ToEndpoint == "" && len(m.IDs) > 0:
		return errNoNewName
	case len(m.IDs) > 0:
		return nil
	case m.Subscription != "" && (m.Destination != "" || m.FromService != ""):
		return errors.New("--destination and --from-service select outbox messages, which have no subscription: remove --subscription")
	case !named && m.Endpoint == "" && m.FromService == "":
		return errors.New("the old name is missing: give --subscription, --endpoint or --from-service")
	case m.To != "" && !named:
		return errors.New("--to renames a subscription or destination: add --subscription or --destination, or use --to-endpoint")
	case m.Endpoint == "" && m.Subscription == "" && (m.Destination != "" || m.ToEndpoint != ""):
		return errors.New("the old endpoint is missing: add --endpoint")
	case m.To == "" && m.ToEndpoint == "" && m.FromService == "":
		return errNoNewName
	}
	return nil
}
