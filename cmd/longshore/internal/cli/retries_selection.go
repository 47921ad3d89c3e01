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

// selection is the set of retries that a command's arguments choose.
type selection struct{ journal.Filter }

func (s *selection) filterFlags(cmd *cobra.Command) {
	cmd.Flags().Func("endpoint", "only retries to be published on the endpoint `NAME`", setFilter(&s.Endpoint))
	cmd.Flags().Func("subscription", "only retries from the subscription `NAME`", setFilter(&s.Subscription))
	cmd.Flags().Func("state", "only retries in this `STATE`: waiting, parked or publishing", func(value string) error {
		switch journal.State(value) {
		case journal.StateWaiting, journal.StateParked, journal.StatePublishing:
			return setFilter(&s.State)(value)
		}
		return errors.New("use waiting, parked or publishing")
	})
}

// require makes cmd take a service file and exactly one of IDs, filters and --all.
func (s *selection) require(cmd *cobra.Command) {
	s.filterFlags(cmd)
	requireSelection(cmd, "retries", "--state parked", &s.IDs, func() bool { return s.Endpoint != "" || s.Subscription != "" || s.State != "" })
}

// checkExists fails on an unknown ID, before anything is changed.
func (s *selection) checkExists(ctx context.Context, store *retries.Store) error {
	for _, id := range s.IDs {
		if _, err := store.Get(ctx, id); err != nil {
			return fmt.Errorf("%w; nothing was changed", err)
		}
	}
	return nil
}
