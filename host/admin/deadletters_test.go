// SPDX-License-Identifier: Apache-2.0

package admin

import (
	"bytes"
	"fmt"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/host/dlq"
	"github.com/longshore-go/longshore/host/hosttest"
	"github.com/longshore-go/longshore/host/journal"
	"github.com/longshore-go/longshore/internal/journal/stored"
)

// store adds one dead letter for each of the error messages in errs.
func (f *fixture) store(at time.Time, errs ...string) {
	letters := mapSlice(errs, func(e string) dlq.Letter {
		return dlq.Letter{Endpoint: "broker", Subscription: "orders", Time: at, Error: e, MessageID: e}
	})
	_, err := f.journal.Write(f.t.Context(), host.JournalBatch{DeadLetters: letters})
	must(f.t, err)
}

func (f *fixture) storeMessages(messages ...core.Message) {
	letters := mapSlice(messages, func(m core.Message) dlq.Letter {
		return dlq.Letter{Endpoint: "broker", Subscription: "old", Time: time.Now(), Error: "failed", MessageID: m.ID(), Message: m}
	})
	_, err := f.journal.Write(f.t.Context(), host.JournalBatch{DeadLetters: letters})
	must(f.t, err)
}

// pages follows next_after and returns one field of the items on each page.
func (f *fixture) pages(route, field string) (pages [][]any) {
	separator := "?"
	if strings.Contains(route, "?") {
		separator = "&"
	}
	for after := ""; ; {
		var p page[map[string]any]
		f.decode("GET /api/v1/"+route+separator+"limit=2&after="+after, &p)
		pages = append(pages, mapSlice(p.Items, func(item map[string]any) any { return item[field] }))
		after = p.NextAfter
		if after == "" {
			return pages
		}
	}
}

func TestListsArePaged(t *testing.T) {
	f := newFixture(t)
	for _, route := range []string{"dead-letters", "dead-letters/groups", "replays", "retries", "held-keys", "waits"} {
		f.expect(request("GET /api/v1/"+route), 200, `"items":[]`)
	}
	f.store(time.Now(), "x", "y", "y", "z", "z", "z")
	equal(t, f.pages("dead-letters", "error"), [][]any{{"x", "y"}, {"y", "z"}, {"z", "z"}})
	equal(t, f.pages("dead-letters/groups", "pattern"), [][]any{{"z", "y"}, {"x"}})
	f.expect(request("GET /api/v1/dead-letters/groups?limit=1"), 200, `"total":6`)
}

func TestSearchesArePagedNewestFirst(t *testing.T) {
	f := newFixture(t)
	f.store(time.Now(), "a%", "b", "a%", "a%")
	secret := core.Message{Headers: core.Headers{{Name: "Authorization", Value: []byte("hunter2")}}, Payload: []byte("a%")}
	large := core.Message{Payload: bytes.Repeat([]byte("L"), stored.PageBytes)}
	f.storeMessages(secret, large, large)
	for query, want := range map[string][][]any{
		"message_id=b": {{"2"}},
		"error=a%25":   {{"4", "3"}, {"1"}},
		"text=a%25":    {{"5", "4"}, {"3", "1"}},
		"text=hunter2": {{}}, // credentials are not searched, or repeated searches could reveal them
		"text=LLL":     {{"7"}, {"6"}, {}},
		"ids=4,2,99":   {{"2", "4"}},
	} {
		equal(t, f.pages("dead-letters?"+query, "id"), want)
	}
}

func TestAnEditOfAnOutdatedLetterIsRefusedUnlessItIsARepeat(t *testing.T) {
	f := newFixture(t)
	f.storeMessages(core.Message{Payload: []byte("broken"), Headers: core.Headers{{Name: "old"}}})
	edit := func(changes, seen string) *http.Request {
		return request(`POST /api/v1/dead-letters/1/edit {` + changes + `"edited":"` + seen + `"}`)
	}
	const (
		nothing  = ""
		fixed    = `"payload":{"encoding":"text","data":"fixed"},`
		other    = `"payload":{"encoding":"text","data":"other"},`
		removal  = `"headers":{"OLD":null},`
		conflict = "has been edited since"
	)
	f.expect(edit(nothing, ""), 200, `"changed":0`)
	f.expect(edit(fixed, ""), 200, `"changed":1`)
	f.expect(edit(fixed, ""), 200, `"changed":0`)
	for _, changes := range []string{nothing, other, removal, fixed + removal} {
		f.expect(edit(changes, ""), 409, conflict)
	}
	var shown struct{ Edited string }
	f.decode("GET /api/v1/dead-letters/1", &shown)
	f.expect(edit(removal, shown.Edited), 200, `"changed":1`)
	f.expect(edit(removal, shown.Edited), 200, `"changed":0`)
	f.expect(edit(other, shown.Edited), 409, conflict)
}

func TestAnEditChangesOnlyWhatItNames(t *testing.T) {
	f := newFixture(t)
	first := core.Message{Payload: bytes.Repeat([]byte("\r\n\xff"), payloadBytes), Headers: core.Headers{
		{Name: "Authorization", Value: []byte("hunter2")}, {Name: "Tenant", Value: []byte("a")}, {Name: "old", Value: []byte("b")},
	}}
	f.storeMessages(first)
	current := func() core.Message {
		l, err := f.options.Inspector.DeadLetter(t.Context(), "1")
		must(t, err)
		return l.Message
	}
	const edit = "POST /api/v1/dead-letters/1/edit "
	f.expect(request(edit+`{"headers":{"tenant":{"encoding":"hex","data":"00ff"},"old":null}}`), 200, "")
	want := core.Message{Payload: first.Payload, Headers: core.Headers{first.Headers[0], {Name: "tenant", Value: []byte{0, 0xff}}}}
	equal(t, current(), want)
	want.Payload = bytes.Repeat([]byte("\n"), payloadBytes)
	f.expect(request(edit+`{"payload":{"encoding":"text","data":"`+strings.Repeat(`\n`, payloadBytes)+`"}}`), 200, "")
	equal(t, current(), want)

	var shown struct{ Original content }
	f.decode("GET /api/v1/dead-letters/1", &shown)
	equal(t, shown.Original, newContent(first))
	f.expect(request(`POST /api/v1/replays {"all":true}`), 200, "")
	f.expect(request(edit+`{"headers":{"tenant":null}}`), 409, "replay")
}

func TestAReplayTargetMustBeRunning(t *testing.T) {
	f := newFixture(t)
	f.storeMessages(core.Message{})
	hosttest.Start(t, f.host)
	for _, target := range []string{`"to_subscription":"typo"`, `"to_endpoint":"broker"`, `"to_endpoint":"typo","to_subscription":"orders"`} {
		f.expect(request(`POST /api/v1/replays {"all":true,`+target+`}`), 400, `replay to \"orders\" on \"broker\"`)
	}
	f.expect(request(`POST /api/v1/replays {"all":true,"to_subscription":"orders"}`), 200, `"to_subscription":"orders"`)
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
	const remove, edit = "POST /api/v1/dead-letters/delete ", "POST /api/v1/dead-letters/1/edit "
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
		{"POST /api/v1/retries/9/cancel", 404, "no retry"},
		{"GET /api/v1/retries/9", 404, "9"},
		{edit + `{}`, 400, "changes nothing"},
		{edit + `{"payload":{"encoding":"text","data":"a","truncated":true}}`, 400, "truncated or redacted"},
		{edit + `{"headers":{"token":{"encoding":"redacted"}}}`, 400, "truncated or redacted"},
		{edit + `{"payload":{"encoding":"hex","data":"abc"}}`, 400, "two hex digits"},
		{edit + `{"payload":{"data":"a"}}`, 400, "use text or hex"},
		{edit + `{"headers":{"":null}}`, 400, "no name"},
		{edit + "{\"payload\":{\"encoding\":\"text\",\"data\":\"\xff\"}}", 400, "UTF-8"},
		{edit + strings.Repeat(" ", maxEditBytes+1), 413, "too large"},
		{`POST /api/v1/dead-letters/9/edit {"headers":{"a":null}}`, 404, "9"},
		{"POST /api/v1/dead-letters/export {}", 400, "invalid selection"},
		{"POST /api/v1/dead-letters/import?dry_run=1", 400, "no parameters"},
		{"GET /api/v1/dead-letters/groups?text=x", 400, "unknown parameter"},
		{"GET /api/v1/dead-letters/nine", 404, "nine"},
		{"GET /api/v1/dead-letters?limit=501", 400, "use 1 to 500"},
		{"GET /api/v1/dead-letters?group=%zz", 400, "invalid query"},
		{"GET /api/v1/dead-letters?gruop=1", 400, "unknown parameter"},
		{"GET /api/v1/retries?after=-1", 400, "next_after"},
	} {
		f.expect(request(tt.line), tt.code, tt.want)
	}
	equal(t, f.pages("dead-letters", "error"), [][]any{{"x"}})
	equal(t, f.pages("dead-letters", "edited"), [][]any{{nil}})
	equal(t, strings.Count(f.log.String(), "\n"), 1) // only the deletion that matched nothing is logged
}
