// SPDX-License-Identifier: Apache-2.0

package cli

import (
	"context"
	"errors"
	"fmt"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/longshore-go/longshore/cmd/longshore/internal/retries"
	"github.com/longshore-go/longshore/host/journal"
	"github.com/longshore-go/longshore/internal/base/gctune"
	"github.com/longshore-go/longshore/internal/journal/queue"
	"github.com/longshore-go/longshore/internal/journal/search"
)

const (
	progressInterval = 2 * time.Second
	// A page from the admin API has at most remotePageSize matches, and takes at most remoteTimeout.
	remotePageSize = 500
	remoteTimeout  = 2 * time.Minute
)

// pageFunc returns a page of a search, as search.Find does.
type pageFunc func(ctx context.Context, after string, limit int) (search.Page, error)

func storePages(s *retries.Store, q search.Query) pageFunc {
	return func(ctx context.Context, after string, limit int) (search.Page, error) {
		return search.Find(ctx, s.Journal, q, after, limit)
	}
}

// searchFlags holds the flags that find and queue list share.
type searchFlags struct {
	output, after string
	limit         int
}

func (f *searchFlags) add(cmd *cobra.Command) {
	cmd.Flags().IntVar(&f.limit, "limit", defaultListLimit, "maximum number of messages to list")
	cmd.Flags().StringVar(&f.after, "after", "", "continue at this `POSITION`, which the previous page has printed")
	outputFlag(cmd, &f.output, "text", "json")
	cmd.Args = cobra.MatchAll(cmd.Args, func(*cobra.Command, []string) error { return checkLimit(f.limit) })
}

func (a *App) findCommand() *cobra.Command {
	var (
		query search.Query
		term  string
		flags searchFlags
	)
	cmd := &cobra.Command{
		Use:   "find [JOURNAL] {TERM | --key KEY | --message-id ID | --text TEXT}",
		Short: "Show where a message waits, and what happens to it next",
		Long: `Search the outbox, scheduled messages, queues, retries and dead letters. For each
match, show where it waits, why, since when, and what happens next. TERM may be a
key, text, a message ID, or the ID of a stored message, such as name:reminder-7. For
a message ID, the inbox also says whether it was handled.

The answer ends with the places that were searched, and those that were not. The
exit status is 11 if a queue that can be searched was not. Ctrl-C prints the matches
so far, and where to continue. JSON output has items, inbox, places and next_after.

JOURNAL may also be the ADDRESS of a running service, as in longshore status. Without
$LONGSHORE_JOURNAL, the default is $LONGSHORE_ADMIN. A lone argument that looks like
a journal or an address is not a TERM, so search for it with --text or --key.

` + journalAccessHelp,
		Example: `  longshore find order-42
  longshore find service.yaml --key customer-17
  longshore find 127.0.0.1:9090 --text alice@example.com`,
		Args: func(_ *cobra.Command, args []string) error {
			terms := slices.DeleteFunc(append([]string{query.Key, query.MessageID, query.Text}, args[1:]...), func(s string) bool { return s == "" })
			if len(terms) != 1 || search.Trim(terms[0]) == "" {
				return errors.New("expected one thing to find: give a TERM, --key, --message-id or --text, which also takes a path or URL")
			}
			term = search.Trim(strings.Join(args[1:], ""))
			return nil
		},
		RunE: func(cmd *cobra.Command, args []string) error {
			if isAdminAddress(args[0]) {
				pages, err := a.remotePages(args[0], url.Values{"q": {term}, "key": {query.Key}, "message_id": {query.MessageID}, "text": {query.Text}})
				if err != nil {
					return &usageError{cmd.CommandPath(), err}
				}
				return a.printSearch(cmd.Context(), pages, flags, retries.FindText)
			}
			defer gctune.AddBallast()() // a search turns every message into garbage, and keeps little
			if term != "" {
				query = search.Anything(term)
			}
			return a.withJournalStore(func(cmd *cobra.Command, s *retries.Store) error {
				return a.printSearch(cmd.Context(), storePages(s, query), flags, retries.FindText)
			})(cmd, args)
		},
	}
	cmd.Flags().Func("key", "find the messages whose key is exactly `KEY`; the fastest search of a large queue", setFilter(&query.Key))
	cmd.Flags().Func("message-id", "find the message with this `ID`, as shown in the logs", setFilter(&query.MessageID))
	cmd.Flags().Func("text", "find the messages that have `TEXT`, in any letter case", setFilter(&query.Text))
	flags.add(cmd)
	addServiceFlag(cmd)
	return cmd
}

// remotePages searches through a service's admin API.
func (a *App) remotePages(address string, query url.Values) (pageFunc, error) {
	client, err := a.newAdminClient(address)
	if err != nil {
		return nil, err
	}
	return func(ctx context.Context, after string, limit int) (page search.Page, err error) {
		ctx, cancel := context.WithTimeout(ctx, remoteTimeout)
		defer cancel()
		query.Set("after", after)
		query.Set("limit", strconv.Itoa(min(limit, remotePageSize)))
		if _, err := client.get(ctx, "api/v1/find", query.Encode(), &page, func() bool { return page.Items != nil }); err != nil {
			return page, fmt.Errorf("search through %s: %w", client.base.Host, err)
		}
		return page, nil
	}, nil
}

// printSearch prints a search's result, even if an error or a signal has cut it short.
func (a *App) printSearch(ctx context.Context, pages pageFunc, f searchFlags, text func(search.Page, time.Time) string) error {
	found, err := interruptible(ctx, func(ctx context.Context) (search.Page, error) { return a.collect(ctx, pages, f.after, f.limit) })
	if err != nil && len(found.Places) == 0 {
		return usageIfInvalid(err)
	}
	if err == nil {
		err = checkComplete(&found)
	}
	return errors.Join(err, a.print(f.output, found, text(found, time.Now())))
}

// checkComplete returns an error with the status ExitIncomplete if a search could not reach a queue. found may be nil.
func checkComplete(found *search.Page) error {
	if found != nil && queue.Failure(found.Places) != nil {
		return &statusError{ExitIncomplete, errors.New("the answer is incomplete: see where it could not look")}
	}
	return nil
}

// collect fetches pages until it has limit matches or reaches the last page, and prints its progress.
func (a *App) collect(ctx context.Context, pages pageFunc, after string, limit int) (search.Page, error) {
	all, reported := search.Page{Items: []search.Match{}, Places: []queue.Place{}, NextAfter: after}, time.Now()
	for {
		page, err := pages(ctx, all.NextAfter, limit-len(all.Items))
		if err != nil {
			return all, err
		}
		all.Append(page)
		if all.NextAfter == "" || len(all.Items) >= limit {
			return all, nil
		}
		if time.Since(reported) >= progressInterval {
			reported = time.Now()
			a.note(fmt.Sprintf("Searched %d messages and found %d so far. Press Ctrl-C to stop.\n", all.Examined, len(all.Items)))
		}
	}
}

// listQueued returns the messages in broker queues that match f, for the first page of a list command. It
// returns nil for later pages, for a lookup by ID, and for a state that queues do not have.
func (a *App) listQueued(ctx context.Context, s *retries.Store, f journal.Filter, after string, limit int) (*search.Page, error) {
	if after != "" || len(f.IDs) > 0 || queue.CheckState(f.State) != nil {
		return nil, nil //nolint:nilnil,nilerr // the list has no section for queues
	}
	q := retries.QueuedQuery(f)
	q.Queued.Own = f.State != journal.StateScheduled // the service may have scheduled a message for any group
	page, err := a.collect(ctx, storePages(s, q), "", limit)
	return &page, err
}
