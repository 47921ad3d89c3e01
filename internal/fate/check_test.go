// SPDX-License-Identifier: Apache-2.0

package fate_test

import (
	"strings"
	"testing"
	"time"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/internal/fate"
	"github.com/longshore-go/longshore/internal/testkit/outcometable"
)

// These cases are not covered by testdata/rows.tsv.
func TestCheck(t *testing.T) {
	a, b := outcometable.Kinds()["A"], outcometable.Kinds()["B"]
	counting := outcometable.Kinds()["M"]
	counting.Counts = core.CountNative
	refused := fate.Route{To: core.Destination{Name: "t"}, State: fate.RouteRefused}
	later := fate.Reaction{Outcome: core.Outcome{Kind: core.OutcomeRetryAfter, After: time.Second}}
	plain := open
	plain.Caps.Headers = core.HeadersNone
	thriceLocally := fate.Policy{MaxAttempts: 3, Backoff: true, Local: true}
	limited := outcometable.Kinds()["C"]
	limited.MaxHold = 30 * time.Second
	quorum := outcometable.Kinds()["C"]
	quorum.MaxDeliveries = 21
	deadLettering := quorum
	deadLettering.Reject = core.RejectDeadLetters
	for _, tt := range []struct {
		name        string
		p           fate.Policy
		s           core.Capabilities
		retry, dead fate.Route
		d           fate.Declared
		refuses     string // the options of the expected errors, separated by spaces
		warns       string
	}{
		{name: "a valid policy", p: fate.Policy{MaxAttempts: 3, DeadLetter: true}, s: a, retry: open, dead: open, d: fate.Declared{Cap: true, DeadLetter: true}},
		{name: "a refused retry destination", s: a, retry: refused, d: fate.Declared{RetryTo: true}, refuses: "RetryTo"},
		{name: "a refused dead-letter destination", p: fate.Policy{DeadLetter: true}, s: a, retry: open, dead: refused, refuses: "DeadLetterTo"},
		{name: "no dead-letter destination", p: fate.Policy{DeadLetter: true}, s: a, retry: open, refuses: "DeadLetterTo"},
		{name: "copies without headers", p: fate.Policy{MaxAttempts: 3}, s: a, retry: plain, refuses: "RetryTo"},
		{name: "dead letters without headers", p: fate.Policy{DeadLetter: true}, s: a, retry: open, dead: plain, warns: "DeadLetterTo"},
		{name: "invalid numbers", s: a, retry: open, d: fate.Declared{Cap: true, LongestBackoff: -1, Floor: -1, Workers: -1}, refuses: "MaxAttempts Backoff Floor Workers"},
		{name: "capabilities that contradict", s: core.Capabilities{Extend: true}, retry: open, refuses: "-"},
		{name: "a count without redelivery", p: fate.Policy{MaxAttempts: 3}, s: counting, warns: "MaxAttempts"},
		{name: "a count without redelivery, one attempt", p: fate.Policy{MaxAttempts: 1}, s: counting},
		{name: "attempts up to the broker's limit", p: fate.Policy{MaxAttempts: 21}, s: quorum},
		{name: "attempts beyond the broker's limit", p: fate.Policy{MaxAttempts: 22}, s: quorum, refuses: "MaxAttempts"},
		{name: "local attempts beyond the broker's limit", p: fate.Policy{MaxAttempts: 22, Local: true}, s: quorum, retry: localStored},
		{name: "unlimited attempts under a broker's limit", s: quorum, refuses: "MaxAttempts"},
		{name: "unlimited attempts where the broker dead-letters at its limit", s: deadLettering},
		{name: "backoff within the ack timeout", p: fate.Policy{Backoff: true, MaxAttempts: 3}, s: limited, d: fate.Declared{LongestBackoff: 29 * time.Second}},
		{name: "backoff that reaches the ack timeout", p: fate.Policy{Backoff: true, MaxAttempts: 3}, s: limited, d: fate.Declared{LongestBackoff: 30 * time.Second}, refuses: "Backoff"},
		{name: "backoff through a delayed copy", p: fate.Policy{Backoff: true}, s: a, retry: open, d: fate.Declared{LongestBackoff: time.Hour}},
		{name: "backoff and dead letter without a limit", p: fate.Policy{Backoff: true, DeadLetter: true}, s: b, dead: open, d: fate.Declared{LongestBackoff: time.Hour}, warns: "Backoff"},
		{name: "backoff and dead letter with a time limit", p: fate.Policy{Backoff: true, DeadLetter: true, Elapsed: true}, s: a, retry: open, dead: open, d: fate.Declared{LongestBackoff: time.Hour}},
		{name: "delayed reactions and dead letter without a limit", p: fate.Policy{DeadLetter: true}, s: b, dead: open, d: fate.Declared{Panic: later, Errors: []fate.ErrorClass{{Reaction: later}}}, warns: "OnPanic OnError"},
		{name: "backoff on a source that cannot requeue", p: fate.Policy{Backoff: true, MaxAttempts: 1}, s: counting, d: fate.Declared{LongestBackoff: time.Hour}, refuses: "Backoff"},
		{name: "backoff whose copies have no destination", p: fate.Policy{Backoff: true, MaxAttempts: 3}, s: outcometable.Kinds()["U"], d: fate.Declared{LongestBackoff: time.Hour}, refuses: "RetryTo"},
		{name: "local retries need no destination", p: fate.Policy{MaxAttempts: 3, Local: true}, s: outcometable.Kinds()["U"], retry: localInPlace},
		{name: "automatic local retries need no destination", p: fate.Policy{MaxAttempts: 3, Backoff: true}, s: outcometable.Kinds()["U"], retry: localStored, d: fate.Declared{LongestBackoff: time.Hour}},
		{name: "local retries where the source cannot retry", p: fate.Policy{MaxAttempts: 3, Local: true}, s: counting, retry: localInPlace},
		{name: "in-memory retries within the ack timeout", p: thriceLocally, s: limited, retry: localInPlace, d: fate.Declared{LongestBackoff: 14 * time.Second}},
		{name: "in-memory retries that add up to the ack timeout", p: thriceLocally, s: limited, retry: localInPlace, d: fate.Declared{LongestBackoff: 15 * time.Second}, warns: "LocalRetries"},
		{name: "an in-memory retry that reaches the ack timeout", p: thriceLocally, s: limited, retry: localInPlace, d: fate.Declared{LongestBackoff: 30 * time.Second}, refuses: "Backoff"},
		{name: "a stored retry beyond the ack timeout", p: thriceLocally, s: limited, retry: localStored, d: fate.Declared{LongestBackoff: time.Hour}},
		{name: "key order on a source without order", p: thriceLocally, s: core.Capabilities{}, retry: localStored, d: fate.Declared{KeepOrder: true}, warns: "KeepOrder"},
		{name: "key order on a source that redelivers late", p: thriceLocally, s: core.Capabilities{Ack: core.AckSingle, MaxHold: time.Minute, Unsettled: core.UnsettledOnTimeout, Order: core.OrderTotal}, retry: localStored, d: fate.Declared{KeepOrder: true}, warns: "KeepOrder"},
		{name: "key order on a queue that redelivers in any order", p: thriceLocally, s: core.Capabilities{Ack: core.AckSingle, Unsettled: core.UnsettledOnDisconnect}, retry: localStored, d: fate.Declared{KeepOrder: true}, warns: "KeepOrder"},
		{name: "key order kept by the broker", p: thriceLocally, s: core.Capabilities{Ack: core.AckSingle, MaxHold: time.Minute, Unsettled: core.UnsettledOnTimeout, OrdersKeys: true}, retry: localStored, d: fate.Declared{KeepOrder: true, SharedJournal: true}},
		{name: "key order kept by the broker, with a journal for each replica", p: thriceLocally, s: core.Capabilities{Ack: core.AckSingle, MaxHold: time.Minute, Unsettled: core.UnsettledOnTimeout, OrdersKeys: true}, retry: localStored, d: fate.Declared{KeepOrder: true}, warns: "KeepOrder"},
		{name: "key order on a source that no replica shares", p: thriceLocally, s: core.Capabilities{Exclusive: true}, retry: localStored, d: fate.Declared{KeepOrder: true}},
		{name: "key order on an ordered source", p: thriceLocally, s: core.Capabilities{Order: core.OrderTotal}, retry: localStored, d: fate.Declared{KeepOrder: true}},
	} {
		t.Run(tt.name, func(t *testing.T) {
			var refuses, warns []string
			found := fate.Check(tt.p, []core.Capabilities{tt.s, tt.s}, tt.retry, tt.dead, tt.d)
			for _, f := range found {
				option := f.Option
				if option == "" {
					option = "-"
				}
				if f.Warning {
					warns = append(warns, option)
				} else {
					refuses = append(refuses, option)
				}
				if f.Message == "" || f.Fix == "" || !strings.HasSuffix(f.String(), f.Fix) {
					t.Errorf("%+v does not say what is wrong and what to do", f)
				}
				if f.Warning && len(refuses) < strings.Count(tt.refuses, " ") {
					t.Error("a warning is listed before an error")
				}
			}
			if got := strings.Join(refuses, " "); got != tt.refuses {
				t.Errorf("refuses %q, want %q: %v", got, tt.refuses, found)
			}
			if got := strings.Join(warns, " "); got != tt.warns {
				t.Errorf("warns of %q, want %q: %v", got, tt.warns, found)
			}
		})
	}
}
