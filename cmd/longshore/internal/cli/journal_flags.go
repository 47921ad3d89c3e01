// SPDX-License-Identifier: Apache-2.0

package cli

import (
	"bufio"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"strconv"
	"strings"

	"github.com/spf13/cobra"

	"github.com/longshore-go/longshore/cmd/longshore/internal/retries"
	"github.com/longshore-go/longshore/internal/journal/stored"
	"github.com/longshore-go/longshore/internal/text/term"
)

// This file holds what the retries, scheduled and dlq commands share.

const (
	defaultListLimit = 50
	maxListLimit     = 10_000 // limited because a page is built in memory
)

// addPageFlags makes cmd take a journal, --limit and --after.
func addPageFlags(cmd *cobra.Command, items string, after *string, limit *int) {
	cmd.Flags().IntVar(limit, "limit", defaultListLimit, "maximum number of "+items+" to list")
	cmd.Flags().StringVar(after, "after", "", "start after this `ID`")
	cmd.Args = cobra.MatchAll(exactlyOne("JOURNAL"), func(*cobra.Command, []string) error {
		if err := checkLimit(*limit); err != nil {
			return err
		}
		if stored.TableOf(*after) == stored.Queued {
			return errors.New("--after cannot be a queued message: use longshore queue list")
		}
		if *after != "" {
			return checkID(cmd, *after)
		}
		return nil
	})
}

func checkLimit(limit int) error {
	if limit < 1 || limit > maxListLimit {
		return fmt.Errorf("--limit cannot be %d: use 1 to %d, and --after for the next page", limit, maxListLimit)
	}
	return nil
}

func fileAndID(id *string) cobra.PositionalArgs {
	return func(cmd *cobra.Command, args []string) error {
		if len(args) != 2 {
			return errors.New("expected JOURNAL and one ID, or only the ID if " + journalVariable + " is set")
		}
		*id = args[1]
		return checkID(cmd, *id)
	}
}

// requireSelection makes cmd take a journal and one kind of selection: IDs,
// filters or --all. If the user selects nothing, the error suggests exampleFilter. If
// exampleFilter is empty, selecting nothing means --all.
func requireSelection(cmd *cobra.Command, items, exampleFilter string, ids *[]string, filtered func() bool) {
	all := cmd.Flags().Bool("all", false, "select all "+items+" in the journal")
	cmd.Args = func(_ *cobra.Command, args []string) error {
		*ids = args[1:]
		for _, id := range *ids {
			if err := checkID(cmd, id); err != nil {
				return err
			}
		}
		switch named := len(*ids) > 0; {
		case !named && !filtered() && !*all && exampleFilter != "":
			return fmt.Errorf("no %s are selected: give IDs, a filter such as %s, or --all", items, exampleFilter)
		case named && filtered(), *all && (named || filtered()):
			return errors.New("IDs, filters and --all cannot be combined: use one of them")
		}
		return nil
	}
}

// takesOutboxID is a cobra annotation that marks a command which also accepts the IDs of outbox messages.
const takesOutboxID = "takes-outbox-id"

// takesNamedID is a cobra annotation that marks a command whose subcommands also accept IDs such as
// name:reminder-17, and the IDs of queued messages.
const takesNamedID = "takes-named-id"

func checkID(cmd *cobra.Command, id string) error {
	switch table := stored.TableOf(id); {
	case flagValue(cmd, "outbox") == "true":
		return checkOutboxIDs(id)
	case (table == stored.Named || table == stored.Queued) && cmd.Parent().Annotations[takesNamedID] != "":
		return nil
	case isOutboxID(id) && cmd.Annotations[takesOutboxID] != "":
		return nil
	case isOutboxID(id):
		return fmt.Errorf("%s is an outbox message: use it with longshore retries show, park, move, cancel or list --outbox", id)
	}
	if _, err := strconv.ParseUint(id, 10, 63); err != nil || id[0] == '0' {
		return fmt.Errorf("invalid ID %s: use a number from %s %s", quoteArg(id), cmd.Parent().CommandPath(),
			cmp.Or(cmd.Annotations["listed-by"], "list, which finds a log's ID with --message-id"))
	}
	return nil
}

// setFilter returns a flag setter for a filter. It refuses an empty value, so that an
// unset shell variable cannot select more entries than intended.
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

// nameValue is a string flag that refuses an empty value, like setFilter. flagValue can read it.
type nameValue string

func (v *nameValue) Set(value string) error { return setFilter(v)(value) }
func (v *nameValue) String() string         { return string(*v) }
func (*nameValue) Type() string             { return "string" }

// flagValue returns the value of a flag, or "" if cmd has no such flag.
func flagValue(cmd *cobra.Command, name string) string {
	if f := cmd.Flag(name); f != nil {
		return f.Value.String()
	}
	return ""
}

// usageIfInvalid converts an error caused by invalid input to one with the exit status for usage errors.
func usageIfInvalid(err error) error {
	if errors.Is(err, fs.ErrInvalid) || errors.Is(err, retries.ErrUnknownTarget) {
		return &statusError{ExitUsage, err}
	}
	return err
}

func (a *App) requireTerminal(cmd *cobra.Command, action string) error {
	if term.IsTerminal(a.In) {
		return nil
	}
	return &usageError{cmd.CommandPath(), errors.New("cannot ask for confirmation without a terminal: add --yes to " + action)}
}

// confirm asks a yes-or-no question. Unless the user agrees, it returns an error with
// the text declinedMessage.
func (a *App) confirm(question, declinedMessage string) error {
	if _, err := fmt.Fprintf(a.Err, "%s? [y/N] ", question); err != nil {
		return fmt.Errorf("ask for confirmation: %w", err)
	}
	answer, _ := bufio.NewReader(a.In).ReadString('\n') // no answer means no
	switch strings.ToLower(strings.TrimSpace(answer)) {
	case "y", "yes":
		return nil
	}
	return errors.New(declinedMessage)
}

// interruptible lets a signal cancel f, so that the caller can report a partial result.
func interruptible[T any](ctx context.Context, f func(context.Context) (T, error)) (T, error) {
	ctx, caught, release := catchSignals(ctx, slog.New(slog.DiscardHandler))
	result, err := f(ctx)
	release()
	if errors.Is(err, context.Canceled) {
		err = &interruptedError{caught.lastSignal}
	}
	return result, err
}
