// SPDX-License-Identifier: Apache-2.0

package journal

import (
	"math"
	"slices"
	"testing"
	"time"

	"github.com/longshore-go/longshore/host"
)

// mixed returns a journal in which entry 1 is publishing, 2 and 3 wait, and 4 is parked.
func mixed(t *testing.T) (*Journal, *Admin) {
	j, parked := openAt(t, tempPath(t)), entry("a", math.MaxInt64)
	parked.Failures, parked.Copy.Subscription = 1, "it's"
	add(j, entry("a", 0), entry("a", math.MaxInt64), entry("b", 0), parked)
	claim(j, 0, 1)
	return j, adminAt(t, j.db.path)
}

func listed(t *testing.T, a *Admin, f Filter) (got []string) {
	for after := ""; ; {
		page := must(a.List(t.Context(), f, after, 1))
		if len(page) == 0 {
			return got
		}
		equal(t, len(page), 1)
		after = page[0].ID
		got = append(got, after+" "+string(page[0].State))
	}
}

func TestListFiltersAndPages(t *testing.T) {
	_, a := mixed(t)
	equal(t, listed(t, a, Filter{}), []string{"1 publishing", "2 waiting", "3 waiting", "4 parked"})
	equal(t, listed(t, a, Filter{Endpoint: "a", State: StateWaiting}), []string{"2 waiting"})
	equal(t, listed(t, a, Filter{Subscription: "it's"}), []string{"4 parked"})
	equal(t, listed(t, a, Filter{State: StateParked}), []string{"4 parked"})
	equal(t, listed(t, a, Filter{State: StatePublishing}), []string{"1 publishing"})
	equal(t, listed(t, a, Filter{IDs: []string{"4", "x", "2", "4", "99"}}), []string{"2 waiting", "4 parked"})
}

func TestAdminRefusesBadArguments(t *testing.T) {
	_, a := mixed(t)
	_, err := a.Cancel(t.Context(), Filter{State: "late"})
	errorContains(t, err, `unknown state "late"`)
	_, err = a.List(t.Context(), Filter{}, "x", 1)
	errorContains(t, err, `after "x"`)
	_, err = a.List(t.Context(), Filter{}, "", 0)
	errorContains(t, err, "at least 1")
	_, err = a.Get(t.Context(), "")
	equal(t, err, ErrNotFound)
}

func TestChangesSkipEntriesOnlyWhileTheyArePublished(t *testing.T) {
	j, a := mixed(t)
	equal(t, must(a.RunNow(t.Context(), Filter{IDs: []string{"1", "4"}})), Result{Changed: 1, Publishing: 1})
	equal(t, claim(j, time.Since(epoch), 9), []string{"1", "4"})
	equal(t, must(a.Cancel(t.Context(), Filter{Endpoint: "a"})), Result{Changed: 1, Publishing: 2})
	check(t, j.Close())
	equal(t, listed(t, a, Filter{}), []string{"1 waiting", "3 waiting", "4 parked"})
	equal(t, must(a.Cancel(t.Context(), Filter{})), Result{Changed: 3})
	equal(t, must(a.Stats(t.Context())), nil)
}

func TestCancelSpansPagesWhileTheHostWrites(t *testing.T) {
	const n = 2*pageEntries + 1
	j := openAt(t, tempPath(t))
	add(j, slices.Repeat([]host.JournalEntry{entry("a", 0)}, n)...)
	a, result := adminAt(t, j.db.path), make(chan Result, 1)
	go func() { result <- must(a.Cancel(t.Context(), Filter{Endpoint: "a"})) }()
	written := 0
	for ; written == 0 || len(result) == 0; written++ {
		add(j, entry("b", 0))
	}
	equal(t, <-result, Result{Changed: n})
	equal(t, must(j.Stats(t.Context())), []host.JournalStats{{Endpoint: "b", Waiting: written, NextDue: epoch}})
}
