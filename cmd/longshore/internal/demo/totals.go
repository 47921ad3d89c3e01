// SPDX-License-Identifier: Apache-2.0

package demo

import (
	"errors"
	"fmt"

	"github.com/longshore-go/longshore/host"
)

// ErrTotals reports that a message was lost or unexpectedly duplicated.
var ErrTotals = errors.New("the demo's totals do not add up; rerun with --log-level debug and report the output")

// totals compares the demo's own counts (sent, calls) with the host's counters.
type totals struct {
	sent, acked, dropped, dead                  uint64
	calls, requeued, local, copies, redelivered uint64
}

// plus returns t with one host's counters added. That host sent the orders after
// t.sent, up to lastOrder.
func (t totals) plus(h host.Health, lastOrder, calls uint64, local bool) totals {
	source, dead := h.Endpoints[0], h.Endpoints[1]
	c := source.Subscriptions[0].Counters
	// Every publish to the source endpoint is either an order or a retry copy.
	copies := source.Published.Confirmed - (lastOrder - t.sent)
	if local {
		t.local += c.Retried - copies
	} else {
		t.requeued += c.Retried - copies
	}
	return totals{
		sent: lastOrder, acked: t.acked + c.Acked, dropped: t.dropped + c.Dropped, dead: t.dead + dead.Published.Confirmed,
		calls: t.calls + calls, requeued: t.requeued, local: t.local, copies: t.copies + copies, redelivered: t.redelivered + c.Stale,
	}
}

func (t totals) finished() uint64 { return t.acked + t.dropped + t.dead }

func (t totals) check() error {
	if t.sent != t.finished() || t.calls != t.sent+t.requeued+t.local+t.copies+t.redelivered {
		return ErrTotals
	}
	return nil
}

// String formats the totals as two equations: one for the orders sent, and one for the handler calls.
func (t totals) String() string {
	return fmt.Sprintf("  %d sent = %d succeeded + %d dropped + %d dead-lettered\n", t.sent, t.acked, t.dropped, t.dead) +
		fmt.Sprintf("  %d handler calls = %d first", t.calls, t.sent) + formatAddend(t.requeued, "requeued") +
		formatAddend(t.local, "local retries") + formatAddend(t.copies, "copies") + formatAddend(t.redelivered, "after a crash") + "\n"
}

func formatAddend(n uint64, what string) string {
	if n == 0 {
		return ""
	}
	return fmt.Sprintf(" + %d %s", n, what)
}
