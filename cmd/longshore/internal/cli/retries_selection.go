// SPDX-License-Identifier: Apache-2.0

package cli

import (
	"cmp"
	"errors"
	"slices"

	"github.com/spf13/cobra"

	"github.com/longshore-go/longshore/host/journal"
)

var retryStates = []journal.State{
	journal.StateWaiting, journal.StateHeld, journal.StateRunning, journal.StateParked, journal.StatePublishing, journal.StateScheduled,
}

// retrySelection is the set of retries that a command's arguments choose.
type retrySelection struct{ journal.Filter }

func (s *retrySelection) addFilterFlags(cmd *cobra.Command) {
	cmd.Flags().Var((*nameValue)(&s.Endpoint), "endpoint", "only retries for the endpoint `NAME`")
	cmd.Flags().Var((*nameValue)(&s.Subscription), "subscription", "only retries from the subscription `NAME`")
	cmd.Flags().Func("message-id", "only the message with this `ID`, as shown in the logs", setFilter(&s.MessageID))
	cmd.Flags().Func("key", "only messages with this keep_order `KEY`", setFilter(&s.OrderKey))
	const states = "waiting, held, running, parked, publishing or scheduled"
	cmd.Flags().Func("state", "only messages in this `STATE`: "+states, func(value string) error {
		if !slices.Contains(retryStates, journal.State(value)) {
			return errors.New("use " + states)
		}
		return setFilter(&s.State)(value)
	})
	completeValues(cmd, "state", retryStates...)
}

// requireArgs makes cmd take a journal and exactly one of IDs, filters and --all.
func (s *retrySelection) requireArgs(cmd *cobra.Command) {
	s.addFilterFlags(cmd)
	addQueuedFlag(cmd)
	requireSelection(cmd, "retries", "--state parked", &s.IDs, func() bool {
		return cmp.Or(s.Endpoint, s.Subscription, string(s.State), s.OrderKey, s.MessageID) != ""
	})
}
