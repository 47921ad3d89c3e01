// SPDX-License-Identifier: Apache-2.0

package admin

import (
	"testing"
	"time"

	"github.com/longshore-go/longshore/host/dlq"
	"github.com/longshore-go/longshore/host/localretry"
)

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
	f.expect(request("GET /api/v1/retries?key=%FF"), 200, `{"items":[{"id":"3","state":"held"`)
}
