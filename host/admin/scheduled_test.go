// SPDX-License-Identifier: Apache-2.0

package admin

import (
	"encoding/json"
	"net/url"
	"testing"
	"time"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/internal/testkit/scheduletest"
)

// schedule adds one scheduled message for each name.
func (f *fixture) schedule(names ...string) {
	payloads := map[string]string{}
	for _, name := range names {
		payloads[name] = "later"
	}
	scheduletest.Add(f.t, f.journal, core.Destination{Endpoint: "broker", Name: "reminders"}, payloads)
}

func TestAScheduledMessageIsShownSentAndCancelledByAnyName(t *testing.T) {
	f := newFixture(t)
	names := []string{"..", "a/../b//", "a,b", "a b+c", "100%2F", "?a=#é", "\x00\n"}
	f.schedule(names...)
	for _, name := range names {
		query := "?id=" + url.QueryEscape("name:"+name)
		body, err := json.Marshal(map[string]string{"id": "name:" + name})
		must(t, err)
		equal(t, f.pages("scheduled"+query, "name"), [][]any{{name}})
		f.expect(request("POST /api/v1/scheduled/send-now "+string(body)), 200, `"changed":1`)
		var shown retry
		f.decode("GET /api/v1/scheduled/show"+query, &shown)
		if shown.Name != name || shown.Due.After(time.Now()) || len(shown.Headers) == 0 {
			t.Errorf("got %+v, want %q, due and with headers", shown, name)
		}
		f.expect(request("POST /api/v1/scheduled/cancel "+string(body)), 200, `"changed":1`)
		f.expect(request("GET /api/v1/scheduled/show"+query), 404, "it may have been sent or cancelled")
	}
}

func TestScheduledMessagesAndRetriesAreListedApart(t *testing.T) {
	f := newFixture(t)
	f.addRetry("a")
	unnamed := host.JournalEntry{Due: time.Now().Add(time.Hour), Copy: host.Copy{To: core.Destination{Endpoint: "broker"}}}
	_, err := f.journal.Write(t.Context(), host.JournalBatch{Add: []host.JournalEntry{unnamed}})
	must(t, err)
	f.schedule("x", "y", "z")
	equal(t, f.pages("retries", "id"), [][]any{{"1"}})
	equal(t, f.pages("scheduled", "id"), [][]any{{"2", "name:x"}, {"name:y", "name:z"}})
	equal(t, f.pages("retries?message_id=timer", "state"), [][]any{{"scheduled", "scheduled"}, {"scheduled"}})
	f.expect(request(`POST /api/v1/scheduled/cancel {"id":"1"}`), 404, "it may have been sent or cancelled")
	f.expect(request(`POST /api/v1/scheduled/cancel {}`), 400, "ID is missing")
	f.expect(request("GET /api/v1/dead-letters?after=name:x"), 400, "after cannot be")
}

func TestAScheduledMessageThatIsBeingPublishedIsNotCancelled(t *testing.T) {
	f := newFixture(t)
	due := host.JournalEntry{Due: time.Now(), Copy: host.Copy{To: core.Destination{Endpoint: "broker"}}}
	_, err := f.journal.Write(t.Context(), host.JournalBatch{Add: []host.JournalEntry{due}})
	must(t, err)
	_, err = f.journal.Claim(t.Context(), host.JournalClaim{Endpoint: "broker", Now: due.Due, Lease: time.Hour, Messages: 1})
	must(t, err)
	f.expect(request(`POST /api/v1/scheduled/cancel {"id":"1"}`), 409, "is being published")
}
