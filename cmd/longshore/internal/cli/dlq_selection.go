// SPDX-License-Identifier: Apache-2.0

package cli

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/spf13/cobra"

	"github.com/longshore-go/longshore/cmd/longshore/internal/retries"
	"github.com/longshore-go/longshore/host/journal"
	"github.com/longshore-go/longshore/internal/text/settingvalue"
)

// letterSelection is the set of dead letters that a command's arguments choose.
type letterSelection struct{ filter journal.DeadLetterFilter }

func (s *letterSelection) addFilterFlags(cmd *cobra.Command) {
	f, add := &s.filter, cmd.Flags().Func
	cmd.Flags().Var((*nameValue)(&f.Endpoint), "endpoint", "only from the endpoint `NAME`")
	cmd.Flags().Var((*nameValue)(&f.Subscription), "subscription", "only from the subscription `NAME`")
	add("group", "only the error group with this `ID`, as shown by dlq list", func(id string) error { return cmp.Or(checkID(cmd, id), setFilter(&f.Group)(id)) })
	add("error", "only errors that contain `TEXT`", setFilter(&f.Error))
	add("text", "only those with `TEXT` in their error, headers or payload; case-sensitive", setFilter(&f.Text))
	add("message-id", "only the message with this `ID`, as shown in the logs", setFilter(&f.MessageID))
	add("since", "only those stored since `TIME`: an age such as 2h, a date or an RFC 3339 time", setTime(&f.Since))
	add("until", "only those stored before `TIME`", setTime(&f.Until))
}

func setTime(into *time.Time) func(string) error {
	return func(value string) error {
		if !into.IsZero() {
			return errors.New("use each filter once")
		}
		if age, ok := settingvalue.Duration(value); ok && age >= 0 {
			*into = time.Now().Add(-age)
		}
		for _, layout := range []string{time.RFC3339, time.DateOnly} {
			if t, err := time.Parse(layout, value); err == nil {
				*into = t
			}
		}
		if into.IsZero() {
			return errors.New("use an age such as 48h, a UTC date such as 2026-01-31, or a time such as 2026-01-31T09:00:00Z")
		}
		return nil
	}
}

func (s *letterSelection) requireArgs(cmd *cobra.Command, example string) {
	s.addFilterFlags(cmd)
	requireSelection(cmd, "dead letters", example, &s.filter.IDs, func() bool {
		f := s.filter
		return cmp.Or(f.Endpoint, f.Subscription, f.Group, f.Error, f.Text, f.MessageID) != "" || !f.Since.IsZero() || !f.Until.IsZero()
	})
}

// checkExists fails on an unknown ID.
func (s *letterSelection) checkExists(ctx context.Context, store *retries.Store) error {
	for _, id := range s.filter.IDs {
		if _, err := store.DeadLetter(ctx, id); err != nil {
			return err
		}
	}
	return nil
}

// dlqChangeArgs holds the arguments of a command that changes dead letters.
type dlqChangeArgs struct {
	letterSelection
	action, output string
	dryRun, yes    bool
}

func (c *dlqChangeArgs) addFlags(cmd *cobra.Command) {
	c.requireArgs(cmd, "--group 1")
	cmd.Flags().BoolVar(&c.dryRun, "dry-run", false, "count the selected dead letters and change nothing")
	cmd.Flags().BoolVarP(&c.yes, "yes", "y", false, "do not ask for confirmation")
	outputFlag(cmd, &c.output, "text", "json")
}

// previewOrConfirm prints a dry run or asks for confirmation. It narrows the filter to
// exclude dead letters that are stored while the prompt is waiting.
func (a *App) previewOrConfirm(cmd *cobra.Command, s *retries.Store, c *dlqChangeArgs) error {
	if err := c.checkExists(cmd.Context(), s); err != nil {
		return fmt.Errorf("%w; nothing was changed", err)
	}
	if c.yes && !c.dryRun {
		return nil
	}
	now := time.Now()
	m, err := interruptible(cmd.Context(), func(ctx context.Context) (retries.Matches, error) { return s.Matches(ctx, c.filter) })
	if err != nil {
		return err
	}
	change := c.action + " " + retries.DeadLetters.Count(m.Total)
	if c.dryRun {
		return a.print(c.output, m, m.Text()+"Would "+change+".\n")
	}
	if c.filter.Until.IsZero() || c.filter.Until.After(now) {
		c.filter.Until = now
	}
	if err := a.requireTerminal(cmd, change); err != nil || m.Total == 0 {
		return err
	}
	return a.confirm(m.Text()+"Do you want to "+change, "nothing was changed")
}
