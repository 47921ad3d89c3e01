// SPDX-License-Identifier: Apache-2.0

package journal

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"testing"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/host/dlq"
	"github.com/longshore-go/longshore/internal/journal/stored"
)

var everything DeadLetterFilter

func storeLetters(j *Journal, letters ...dlq.Letter) {
	must(j.Write(context.Background(), host.JournalBatch{DeadLetters: letters}))
}

func letterIDs(a *Admin, f DeadLetterFilter, p Page) (ids string) {
	for _, l := range must(a.DeadLetters(context.Background(), f, p)) {
		ids += l.ID
	}
	return ids
}

func groupSizes(a *Admin) (sizes []string) {
	for _, g := range must(a.DeadLetterGroups(context.Background(), everything)) {
		sizes = append(sizes, fmt.Sprint(g.Count, " ", g.Pattern))
	}
	return sizes
}

func progress(a *Admin, id string) string {
	r := must(a.Replay(context.Background(), id))
	return fmt.Sprintf("%s: %d = %d succeeded, %d failed, %d pending", r.State, r.Total, r.Succeeded, r.Failed, r.Pending)
}

func TestVersion1GainsTheDeadLetterStoreWhenAHostOpensIt(t *testing.T) {
	j := openAt(t, version1(t))
	a := adminAt(t, j.db.path)
	want := dlq.Letter{
		ID: "1", MessageID: "m", Endpoint: "a", Subscription: "it's", Time: epoch, Error: "bad \xff", Key: "k", Carry: []byte{0},
		Message: core.Message{Name: "n", Payload: []byte{0, 255}, Headers: core.Headers{{Name: "h", Value: []byte{}}}},
		Details: dlq.Details{Attempts: 2, Stack: "s", History: []dlq.Attempt{{Number: 2, Time: epoch, Error: "bad"}}},
	}
	storeLetters(j, want, dlq.Letter{Key: "k", Error: "a redelivery"})
	equal(t, must(a.DeadLetters(t.Context(), everything, Page{Limit: 9})), []DeadLetter{{Letter: want, Group: "1"}})
	equal(t, groupSizes(a), []string{"1 bad \xff"})
	equal(t, must(a.Get(t.Context(), "1")).JournalEntry, samples()[0])
}

func TestErrorPatternsHideNumbersIDsAndQuotedStrings(t *testing.T) {
	for text, want := range map[string]string{
		"order 17: balance -3.50":                        "order *: balance *",
		`no user "f47ac10b-abcd-4372-a567-0e02b2c3d479"`: `no user "*"`,
		"dial 127.0.0.1:80: timeout after 1.5µs":         "dial *: timeout after *",
		"GET /orders/ord_9Xk at 2026-01-02T03:04:05Z.":   "GET /orders/* at *.",
		"HTTP 503: order 7, exit status 2, status 12345": "HTTP 503: order *, exit status 2, status *",
		"commit deadbeef by ann@example.com failed":      "commit * by * failed",
		`customer "Ann \"A\" Lee" in "" is unknown`:      `customer "*" in "*" is unknown`,
		"can't find 'O'Brien', 'a b' or `x y`":           "can't find '*', '*' or `*`",
		"'Ann' isn't in José's or the users' list":       "'*' isn't in José's or the users' list",
		`"it's" at an unclosed "quote`:                   `"*" at an unclosed "quote`,
		"publish to orders@broker: bad field":            "publish to orders@broker: bad field",
	} {
		equal(t, groupKeyOf(&dlq.Letter{Error: text}).pattern, want)
	}
}

func TestDamagedLetterCountsAsFailedInAReplay(t *testing.T) {
	ctx, j := t.Context(), openAt(t, tempPath(t))
	storeLetters(j, make([]dlq.Letter, 2)...)
	a := adminAt(t, j.db.path)
	must(a.RequestReplay(ctx, everything, dlq.ReplayOptions{}))
	check(t, j.db.execScript("UPDATE letters SET message = x'00' WHERE id = 1"))
	page := must(j.ReadReplay(ctx, "1", "", 1, 1))
	equal(t, []any{len(page), page[0].ID}, []any{1, "2"})
	equal(t, must(a.DeadLetter(ctx, "1")).Err, stored.ErrDamagedLetter)
	equal(t, progress(a, "1"), "running: 2 = 0 succeeded, 1 failed, 1 pending")
	equal(t, errors.Is(a.EditDeadLetter(ctx, "1", nil, nil), fs.ErrInvalid), true)
}

func TestSearchByMessageIDUsesItsIndex(t *testing.T) {
	j := openAt(t, tempPath(t))
	f := DeadLetterFilter{MessageID: "m", Subscription: "s", Group: "1", Text: "t", Since: epoch}
	for _, where := range []condition{indexCondition(f), fullCondition(f)} {
		var plan string
		var n int
		check(t, j.db.queryRow("EXPLAIN QUERY PLAN SELECT *"+lettersInRange(where, true), append(where.args, 1, 9), &n, &n, &n, &plan))
		equal(t, plan, "SEARCH letters USING INDEX letters_message_id (message_id=? AND rowid>? AND rowid<?)")
	}
}

func TestNoLettersWaitInAStoppedHost(t *testing.T) {
	ctx, j := t.Context(), openAt(t, tempPath(t))
	storeLetters(j, dlq.Letter{})
	a := adminAt(t, j.db.path)
	must(a.RequestReplay(ctx, everything, dlq.ReplayOptions{}))
	check(t, j.RecordReplay(ctx, "1", dlq.Progress{Checkpoint: &dlq.Checkpoint{}, Waiting: 1}))
	check(t, j.Close())
	equal(t, must(a.Replay(ctx, "1")).Waiting, 0)
}
