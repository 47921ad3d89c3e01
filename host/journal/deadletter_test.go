// SPDX-License-Identifier: Apache-2.0

package journal

import (
	"context"
	"fmt"
	"io/fs"
	"math"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/longshore-go/longshore/host/internal/stored"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/host/dlq"
)

var everything DeadLetterFilter

func storeLetters(j *Journal, letters ...dlq.Letter) {
	must(j.Write(context.Background(), host.JournalBatch{DeadLetters: letters}))
}

// storeWith returns a journal with a letter for each "SUBSCRIPTION ERROR", a second apart.
func storeWith(t *testing.T, specs ...string) (*Journal, *Admin) {
	j := openAt(t, tempPath(t))
	letters := make([]dlq.Letter, len(specs))
	for i, spec := range specs {
		name, text, _ := strings.Cut(spec, " ")
		letters[i] = dlq.Letter{
			Endpoint: "a", Subscription: name, Error: text, MessageID: fmt.Sprint("m", i+1),
			Time: epoch.Add(time.Duration(i) * time.Second), Message: core.Message{Payload: []byte("hello")},
		}
	}
	storeLetters(j, letters...)
	return j, adminAt(t, j.db.path)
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
	path := version1(t)
	a := adminAt(t, path)
	equal(t, groupSizes(a), nil)
	equal(t, must(a.RequestReplay(t.Context(), everything, dlq.ReplayOptions{})), nil)
	equal(t, must(a.db.version()), 1)

	want := dlq.Letter{
		ID: "1", MessageID: "m", Endpoint: "a", Subscription: "it's", Time: epoch, Error: "bad \xff", Key: "k", Carry: []byte{0},
		Message: core.Message{Name: "n", Payload: []byte{0, 255}, Headers: core.Headers{{Name: "h", Value: []byte{}}}},
		Details: dlq.Details{Attempts: 2, Stack: "s", History: []dlq.Attempt{{Number: 2, Time: epoch, Error: "bad"}}},
	}
	storeLetters(openAt(t, path), want, dlq.Letter{Key: "k", Error: "a redelivery"})
	equal(t, must(a.DeadLetters(t.Context(), everything, Page{Limit: 9})), []DeadLetter{{Letter: want, Group: "1"}})
	equal(t, groupSizes(a), []string{"1 bad \xff"})
	equal(t, must(a.Get(t.Context(), "1")).JournalEntry, samples()[0])
}

func TestErrorPatternsHideNumbersAndIDs(t *testing.T) {
	for text, want := range map[string]string{
		"order 17: balance -3.50":                        "order *: balance *",
		`no user "f47ac10b-abcd-4372-a567-0e02b2c3d479"`: `no user "*"`,
		"dial 127.0.0.1:80: timeout after 1.5µs":         "dial *: timeout after *",
		"GET /orders/ord_9Xk at 2026-01-02T03:04:05Z.":   "GET /orders/* at *.",
		"HTTP 503: order 7, exit status 2, status 12345": "HTTP 503: order *, exit status 2, status *",
		"commit deadbeef by ann@example.com failed":      "commit * by * failed",
		"publish to orders@broker: bad field":            "publish to orders@broker: bad field",
	} {
		equal(t, groupKeyOf(&dlq.Letter{Error: text}).pattern, want)
	}
}

func TestGroupsOfASubscriptionAreBounded(t *testing.T) {
	var specs []string
	for i := range maxGroups + 3 {
		specs = append(specs, "s "+string(rune('一'+i)))
	}
	_, a := storeWith(t, specs...)
	sizes := groupSizes(a)
	equal(t, []any{len(sizes), sizes[0]}, []any{maxGroups + 1, "3 " + otherErrors})
}

func TestDeadLettersAreFilteredGroupedAndPaged(t *testing.T) {
	_, a := storeWith(t, "x late 1", "x 100% full", "y late 3", "x late 4")
	for want, f := range map[string]DeadLetterFilter{
		"1234": {Endpoint: "a"}, "124": {Subscription: "x"}, "14": {Group: "1"}, "2": {Error: "%"}, "3": {MessageID: "m3"},
		"23": {Since: epoch.Add(time.Second), Until: epoch.Add(3 * time.Second)},
		"4":  {IDs: []string{"3", "4", "x"}, Subscription: "x"}, "": {Group: "' OR 1"},
	} {
		equal(t, letterIDs(a, f, Page{Limit: 9}), want)
		n := 0
		for _, g := range must(a.DeadLetterGroups(t.Context(), f)) {
			n += g.Count
		}
		equal(t, n, len(want))
	}
	equal(t, letterIDs(a, everything, Page{After: "1", Limit: 2}), "23")
	equal(t, letterIDs(a, everything, Page{After: "4", Limit: 2, NewestFirst: true}), "32")
	equal(t, must(a.DeadLetterGroups(t.Context(), everything))[0], DeadLetterGroup{"1", "a", "x", "late *", "late 4", 2, epoch, epoch.Add(3 * time.Second)})
}

func TestAGroupsLastTimeCoversLettersStoredOutOfOrder(t *testing.T) {
	j, a := storeWith(t)
	storeLetters(j, dlq.Letter{Time: epoch.Add(time.Second)}, dlq.Letter{Time: epoch})
	for _, f := range []DeadLetterFilter{everything, {Since: epoch}} {
		equal(t, must(a.DeadLetterGroups(t.Context(), f))[0].Last, epoch.Add(time.Second))
	}
}

func TestChangesSpanPagesAndSubscriptions(t *testing.T) {
	_, a := storeWith(t, append(slices.Repeat([]string{"x late"}, pageEntries+1), "y full")...)
	equal(t, len(must(a.RequestReplay(t.Context(), everything, dlq.ReplayOptions{}))), 2)
	equal(t, must(a.DeleteDeadLetters(t.Context(), DeadLetterFilter{Subscription: "x"})), pageEntries+1)
	equal(t, progress(a, "1"), "done: 1001 = 0 succeeded, 0 failed, 0 pending")
	equal(t, groupSizes(a), []string{"1 full"})
}

func TestReplayRemovesOnlyLettersThatSucceeded(t *testing.T) {
	j, a := storeWith(t, "x late", "x late", "x late", "x late")
	ctx := t.Context()
	_, err := a.RequestReplay(ctx, everything, dlq.ReplayOptions{Rate: math.NaN()})
	equal(t, err, fs.ErrInvalid)
	equal(t, must(a.RequestReplay(ctx, everything, dlq.ReplayOptions{})), must(j.RunningReplays(ctx)))
	equal(t, must(a.RequestReplay(ctx, everything, dlq.ReplayOptions{})), nil)
	equal(t, must(j.ExpireDeadLetters(ctx, time.Now())), 0)

	check(t, j.db.script("UPDATE letters SET message = x'00' WHERE id = 1"))
	page := must(j.ReadReplay(ctx, "1", "", 9, 1))
	equal(t, []any{len(page), page[0].ID}, []any{1, "2"})
	equal(t, must(a.DeadLetter(ctx, "1")).Err, stored.ErrDamagedLetter)
	page[0].Error = "full"
	check(t, j.RecordReplay(ctx, "1", dlq.Progress{Succeeded: []string{"3"}, Failed: page}))
	equal(t, groupSizes(a), []string{"2 late", "1 full"})

	check(t, a.CancelReplay(ctx, "1"))
	equal(t, must(j.ReadReplay(ctx, "1", "", 9, 99)), nil)
	equal(t, a.CancelReplay(ctx, "2"), ErrNotFound)
	equal(t, must(j.ExpireDeadLetters(ctx, epoch.Add(time.Second))), 1)
	must(a.RequestReplay(ctx, everything, dlq.ReplayOptions{}))
	equal(t, progress(a, "1"), "cancelled: 4 = 1 succeeded, 2 failed, 1 pending")
	equal(t, progress(a, "2"), "running: 2 = 0 succeeded, 0 failed, 2 pending")
}
