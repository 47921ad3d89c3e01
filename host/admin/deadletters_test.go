// SPDX-License-Identifier: Apache-2.0

package admin

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/host/dlq"
	"github.com/longshore-go/longshore/host/journal"
)

// store adds one dead letter for each error.
func (f *fixture) store(at time.Time, errs ...string) {
	letters := mapSlice(errs, func(e string) dlq.Letter {
		return dlq.Letter{Endpoint: "broker", Subscription: "orders", Time: at, Error: e}
	})
	_, err := f.journal.Write(f.t.Context(), host.JournalBatch{DeadLetters: letters})
	must(f.t, err)
}

// pages follows next_after and returns one field of the items on each page.
func (f *fixture) pages(route, field string) (pages [][]any) {
	for after := ""; ; {
		var p page[map[string]any]
		f.decode("GET /api/v1/"+route+"?limit=2&after="+after, &p)
		pages = append(pages, mapSlice(p.Items, func(item map[string]any) any { return item[field] }))
		if after = p.NextAfter; after == "" {
			return pages
		}
	}
}

func TestListsArePaged(t *testing.T) {
	f := newFixture(t)
	for _, route := range []string{"dead-letters", "dead-letters/groups", "replays", "retries", "held-keys"} {
		f.expect(request("GET /api/v1/"+route), 200, `"items":[]`)
	}
	f.store(time.Now(), "x", "y", "y", "z", "z", "z")
	equal(t, f.pages("dead-letters", "error"), [][]any{{"x", "y"}, {"y", "z"}, {"z", "z"}})
	equal(t, f.pages("dead-letters/groups", "pattern"), [][]any{{"z", "y"}, {"x"}})
	f.expect(request("GET /api/v1/dead-letters/groups?limit=1"), 200, `"total":6`)
}

func TestDeletingAGroupSparesNewerLetters(t *testing.T) {
	f, now := newFixture(t), time.Now()
	f.store(now, "timeout 1", "timeout 2", "other")
	var groups page[journal.DeadLetterGroup]
	f.decode("GET /api/v1/dead-letters/groups", &groups)
	f.store(now.Add(time.Nanosecond), "timeout 3")
	body := fmt.Sprintf(`{"group":%q,"until":%q}`, groups.Items[0].ID, groups.Items[0].Last.Format(time.RFC3339Nano))
	f.expect(request("POST /api/v1/dead-letters/delete "+body), 200, `"deleted":2`)
	equal(t, f.pages("dead-letters", "error"), [][]any{{"other", "timeout 3"}})
}

func TestReplayIsRequestedOnceAndCanBeCancelled(t *testing.T) {
	f := newFixture(t)
	f.store(time.Now(), "x", "y")
	var got page[dlq.Replay]
	f.decode(`POST /api/v1/replays {"ids":["2"],"rate":7,"trial":3,"keep_going":true}`, &got)
	equal(t, got.Items[0].Total, 1)
	equal(t, got.Items[0].ReplayOptions, dlq.ReplayOptions{Rate: 7, Trial: 3, KeepGoing: true})
	f.expect(request(`POST /api/v1/replays {"ids":["2"]}`), 409, "already being replayed")
	f.expect(request("POST /api/v1/replays/"+got.Items[0].ID+"/cancel"), 200, `"state":"cancelled"`)
}

func TestBadRequestsChangeNothing(t *testing.T) {
	f := newFixture(t)
	f.store(time.Now(), "x")
	const remove = "POST /api/v1/dead-letters/delete "
	for _, tt := range []struct {
		line string
		code int
		want string
	}{
		{remove, 400, "one JSON object"},
		{remove + `{"all":true}{}`, 400, "one JSON object"},
		{remove + `null`, 400, "invalid selection"},
		{remove + `{"ids":[],"group":""}`, 400, "invalid selection"},
		{remove + `{"all":true,"ids":["1"]}`, 400, "invalid selection"},
		{remove + `{"all":true,"gruop":"1"}`, 400, "unknown field"},
		{remove + `{"group":"nonsense"}`, 200, `"deleted":0`},
		{remove + strings.Repeat(" ", maxRequestBytes+1), 413, "too large"},
		{`POST /api/v1/dead-letters/delete?group=7 {"all":true}`, 400, "in the body"},
		{`POST /api/v1/replays {"all":true,"rate":-1}`, 400, "rate"},
		{"POST /api/v1/replays/9/cancel", 404, "9"},
		{"POST /api/v1/retries/9/run-now", 404, "no retry"},
		{"GET /api/v1/dead-letters/nine", 404, "nine"},
		{"GET /api/v1/dead-letters?limit=501", 400, "use 1 to 500"},
		{"GET /api/v1/dead-letters?group=%zz", 400, "invalid query"},
		{"GET /api/v1/dead-letters?gruop=1", 400, "unknown parameter"},
		{"GET /api/v1/retries?after=-1", 400, "next_after"},
	} {
		f.expect(request(tt.line), tt.code, tt.want)
	}
	equal(t, f.pages("dead-letters", "error"), [][]any{{"x"}})
}
