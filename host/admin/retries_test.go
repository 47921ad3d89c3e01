// SPDX-License-Identifier: Apache-2.0

package admin

import (
	"testing"
	"time"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host/dlq"
	"github.com/longshore-go/longshore/host/localretry"
)

// addRetry adds a local retry. The string failure serves as both its error and its message ID.
func (f *fixture) addRetry(failure string) {
	must(f.t, f.journal.WriteLocal(f.t.Context(), localretry.Batch{Add: []localretry.Entry{{
		Endpoint: "broker", Subscription: "orders", Due: time.Now().Add(time.Hour), History: []dlq.Attempt{{Number: 1, Error: failure}},
		Message: core.Message{Headers: core.Headers{{Name: core.IDHeader, Value: []byte(failure)}, {Name: "cookie", Value: []byte("c")}}},
	}}}))
}

func TestARetryIsFoundShownAndCancelled(t *testing.T) {
	f := newFixture(t)
	f.addRetry("a")
	f.addRetry("b")
	equal(t, f.pages("retries?message_id=b", "id"), [][]any{{"2"}})
	for _, want := range []string{`"message_id":"b"`, `"history":[{"number":1,`, `"cookie","value":{"encoding":"redacted"`} {
		f.expect(request("GET /api/v1/retries/2"), 200, want)
	}
	f.expect(request("POST /api/v1/retries/2/cancel"), 200, `"changed":1`)
	equal(t, f.pages("retries?ids=1,2", "id"), [][]any{{"1"}})
}

func TestLocalRetriesAndHeldKeys(t *testing.T) {
	f := newFixture(t)
	due := time.Date(2100, 1, 2, 3, 4, 5, 0, time.UTC)
	entry := func(key string, history ...dlq.Attempt) localretry.Entry {
		return localretry.Entry{Endpoint: "broker", Subscription: "orders", OrderKey: key, Due: due, History: history}
	}
	must(t, f.journal.WriteLocal(t.Context(), localretry.Batch{
		DeadLetters: []localretry.DeadLetter{{Letter: dlq.Letter{Endpoint: "broker", Subscription: "orders"}, HoldKey: "\xff"}},
		Add:         []localretry.Entry{entry("a", dlq.Attempt{Error: "first"}, dlq.Attempt{Error: "last"}), entry("a"), entry("\xff"), entry("\xff")},
	}))

	var keys page[heldKey]
	f.decode("GET /api/v1/held-keys?endpoint=broker&subscription=orders", &keys)
	equal(t, keys.Items, []heldKey{
		{Endpoint: "broker", Subscription: "orders", Key: excerpt{Encoding: "hex", Data: "ff", Size: 1}, Held: 2, DeadLetter: "1"},
		{Endpoint: "broker", Subscription: "orders", Key: excerpt{Encoding: "text", Data: "a", Size: 1}, Held: 1, Retry: "1", Due: due},
	})
	f.expect(request("GET /api/v1/held-keys?limit=1"), 200, `"next_after":"1"`)
	f.expect(request("GET /api/v1/held-keys?endpoint=other"), 200, `{"items":[]}`)
	f.expect(request("GET /api/v1/retries?key=a"), 200, `"error":"last","endpoint":"broker","local":true`)
	equal(t, f.pages("retries?state=waiting", "id"), [][]any{{"1"}})
	f.expect(request("GET /api/v1/retries?state=late"), 400, "unknown state")
	f.expect(request("GET /api/v1/retries?key=%FF"), 200, `{"items":[{"id":"3","state":"held"`)
}

func TestRetriesShowWhatTheyAwait(t *testing.T) {
	f := newFixture(t)
	e := localretry.Entry{Endpoint: "broker", Subscription: "orders", OrderKey: "k", Awaits: core.Destination{Endpoint: "up"}}
	must(t, f.journal.WriteLocal(t.Context(), localretry.Batch{Add: []localretry.Entry{e}}))
	for _, route := range []string{"retries", "retries/1", "held-keys"} {
		f.expect(request("GET /api/v1/"+route), 200, `"awaits":"up"`)
	}
	f.expect(request("GET /api/v1/waits"), 200, `[{"endpoint":"broker","subscription":"orders","awaits":"up","retries":1}]`)
	f.expect(request("POST /api/v1/retries/1/run-now"), 200, `"changed":1`)
	f.expect(request("GET /api/v1/waits"), 200, `{"items":[]}`)
}
