// SPDX-License-Identifier: Apache-2.0

package durable

import (
	"fmt"
	"slices"
	"time"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host/internal/health/stall"
	"github.com/longshore-go/longshore/host/internal/store/shared"
	"github.com/longshore-go/longshore/host/journaltype"
)

// Sample returns the work that waits for the journal.
func (r *Runtime) Sample() (waits []stall.Wait) {
	j := &r.o.Journal
	if !j.Exists() {
		return nil
	}
	for _, c := range j.calls.all {
		if w, ok := c.sample(); ok {
			waits = append(waits, w)
		}
	}
	if err := r.Err(); err != nil {
		waits = append(waits, stall.Wait{Check: "failure", For: stall.Journal, Reason: "the journal fails", Err: err})
	}
	if due := r.copies.Unclaimed(); !due.IsZero() && due.Before(time.Now()) {
		waits = append(waits, stall.Wait{
			Check: "due copies", Progress: due.UnixNano(), For: stall.Journal, Reason: "stored retries are due, but cannot be claimed",
		})
	}
	if due := r.named.stuck(); !due.IsZero() {
		waits = append(waits, stall.Wait{
			Check: "due scheduled messages", Progress: due.UnixNano(), For: stall.Journal,
			Reason: "a scheduled message is due, but an open transaction has locked it; end that transaction",
		})
	}
	return waits
}

// HasDue reports whether the journal has an unclaimed copy or scheduled message that is due for an endpoint.
func (r *Runtime) HasDue(endpoint string) bool {
	return slices.ContainsFunc(r.copies.Status().Endpoints, func(s journaltype.JournalStats) bool {
		return s.Endpoint == endpoint && !s.NextDue.IsZero() && s.NextDue.Before(time.Now())
	})
}

// Outbox returns the number of messages in an endpoint's outbox at the latest heartbeat.
func (r *Runtime) Outbox(endpoint string) int {
	if j := &r.o.Journal; j.IsShared() {
		return j.parts.Shared.View().Outbox[endpoint]
	}
	return 0
}

// SampleOutbox returns a stall.Wait if an endpoint's outbox has messages and this replica is its relay.
// Only the relay can tell a stalled outbox from one that is constantly refilled.
func (r *Runtime) SampleOutbox(endpoint string) (w stall.Wait, waits bool) {
	j := &r.o.Journal
	if !j.IsShared() {
		return w, false
	}
	view := j.parts.Shared.View()
	if view.Err != nil || view.Outbox[endpoint] == 0 || !slices.Contains(view.Relays, endpoint) || r.sources.Halted(endpoint) {
		return w, false
	}
	w = stall.Wait{
		Place: stall.Place{Endpoint: endpoint}, Check: "outbox", Progress: j.calls.relayedTo(endpoint), For: stall.Journal,
		Reason: fmt.Sprintf("%s in the outbox, which does not move", stall.Messages(view.Outbox[endpoint])),
	}
	if r.Window(endpoint).Missing() > 0 {
		w.For = stall.Broker
	}
	return w, true
}

// Alone reports whether this is the only replica with the given subscription. Without a shared journal
// that is unknown, and Alone returns false.
func (r *Runtime) Alone(at core.Destination) bool {
	j := &r.o.Journal
	if !j.IsShared() {
		return false
	}
	view := j.parts.Shared.View()
	return view.Err == nil && !servedByOthers(view, at)
}

func servedByOthers(view *shared.View, at core.Destination) bool {
	return slices.ContainsFunc(view.Replicas, func(other shared.Replica) bool {
		return other.ID != view.Lease.Owner && slices.Contains(other.Subscriptions, at)
	})
}
