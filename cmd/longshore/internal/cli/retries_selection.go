// SPDX-License-Identifier: Apache-2.0

package cli

import (
	"context"
	"errors"
	"fmt"
	"strconv"

	"github.com/spf13/cobra"

	"github.com/longshore-go/longshore/cmd/longshore/internal/retries"
	"github.com/longshore-go/longshore/host/journal"
)

// selection is the set of retries that a command's arguments choose.
type selection struct {
	journal.Filter
	all bool
}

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

// setFilter refuses an empty value, so that an unset shell variable cannot widen a filter.
func setFilter[T ~string](into *T) func(string) error {
	return func(value string) error {
		switch {
		case value == "":
			return errors.New("give a name, or omit the flag")
		case *into != "":
			return errors.New("use each filter once")
		}
		*into = T(value)
		return nil
	}
}

// require makes cmd take a service file and exactly one of IDs, filters and --all.
func (s *selection) require(cmd *cobra.Command) {
	s.filterFlags(cmd)
	cmd.Flags().BoolVar(&s.all, "all", false, "every retry in the journal")
	cmd.Args = func(_ *cobra.Command, args []string) error {
		if len(args) == 0 {
			return errors.New("SERVICE_FILE is missing")
		}
		s.IDs = args[1:]
		for _, id := range s.IDs {
			if err := checkID(id); err != nil {
				return err
			}
		}
		named, filtered := len(s.IDs) > 0, s.Endpoint != "" || s.Subscription != "" || s.State != ""
		switch {
		case !named && !filtered && !s.all:
			return errors.New("no retries are selected: give IDs, a filter such as --state parked, or --all")
		case named && filtered, s.all && (named || filtered):
			return errors.New("IDs, filters and --all cannot be combined: use one of them")
		}
		return nil
	}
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

func checkID(id string) error {
	if _, err := strconv.ParseUint(id, 10, 63); err != nil || id[0] == '0' {
		return fmt.Errorf("invalid ID %q: use a number from longshore retries list", id)
	}
	return nil
}
