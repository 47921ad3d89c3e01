// SPDX-License-Identifier: Apache-2.0

package cli

import (
	"errors"
	"fmt"
	"slices"

	"github.com/spf13/cobra"

	"github.com/longshore-go/longshore/cmd/longshore/internal/retries"
	"github.com/longshore-go/longshore/internal/outboxadmin"
)

// outboxSelection is the flags with which retries cancel deletes outbox messages instead of retries.
type outboxSelection struct {
	selected             bool
	service, destination string
}

// addTo adds the flags to cmd, which must already check its selection of retries.
func (s *outboxSelection) addTo(cmd *cobra.Command) {
	flags := cmd.Flags()
	flags.BoolVar(&s.selected, "outbox", false, "delete outbox messages instead of retries")
	flags.Var((*nameValue)(&s.destination), "destination", "with --outbox, only messages for the topic or queue `NAME`")
	flags.Var((*nameValue)(&s.service), "from-service", "with --outbox, the messages that were stored for the service `NAME`")
	checkRetries := cmd.Args
	cmd.Args = func(cmd *cobra.Command, args []string) error {
		filtered := s.destination != "" || s.service != ""
		switch {
		case !s.selected && filtered:
			return errors.New("--destination and --from-service select outbox messages: add --outbox")
		case !s.selected:
			return checkRetries(cmd, args)
		case len(args) > 1 || slices.ContainsFunc([]string{"all", "subscription", "message-id", "key", "state"}, flags.Changed):
			return errors.New("--outbox takes no IDs or filters of retries: use only --endpoint, --destination and --from-service")
		case !filtered && !flags.Changed("endpoint"):
			return errors.New("no outbox messages are selected: add --endpoint, --destination or --from-service")
		}
		return exactlyOne("JOURNAL")(cmd, args)
	}
}

func (s *outboxSelection) filter(endpoint string) outboxadmin.Filter {
	return outboxadmin.Filter{Service: s.service, Endpoint: endpoint, Destination: s.destination}
}

// cancelOutbox deletes the matching outbox messages, except those stored after it has counted them.
func (a *App) cancelOutbox(cmd *cobra.Command, s *retries.Store, f outboxadmin.Filter, output string, dryRun, yes bool) error {
	outbox, err := s.Outbox()
	if err != nil {
		return usageIfInvalid(err)
	}
	report := func(verb string, n int) error {
		return a.print(output, retries.Change{Changed: n}, fmt.Sprintf("%s %s.\n", verb, retries.CountOutbox(n)))
	}
	var n int
	n, f.LastID, err = outbox.CountOutbox(cmd.Context(), f)
	switch {
	case err != nil:
		return err
	case dryRun:
		return report("Would cancel", n)
	case n == 0:
		return report("Cancelled", 0)
	}
	if !yes {
		if err := a.requireTerminal(cmd, "delete the outbox messages permanently"); err != nil {
			return err
		}
		if err := a.confirm("Permanently delete "+retries.CountOutbox(n), "nothing was cancelled"); err != nil {
			return err
		}
	}
	if n, err = outbox.DeleteOutbox(cmd.Context(), f); err != nil {
		return usageIfInvalid(err)
	}
	return report("Cancelled", n)
}
