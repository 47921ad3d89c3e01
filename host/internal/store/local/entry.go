// SPDX-License-Identifier: Apache-2.0

package local

import (
	"math"
	"time"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host/internal/pluginio/stream"
	"github.com/longshore-go/longshore/host/localretry"
	"github.com/longshore-go/longshore/internal/journal/stored"
	"github.com/longshore-go/longshore/internal/wire/frame"
)

// NewEntry returns the journal entry for a delivery. The entry shares no memory with d. key is
// the delivery's ordering key, or "" if order is not kept.
func NewEntry(d *frame.Delivery, past *stream.Past, key string, delay time.Duration) localretry.Entry {
	m := d.Message
	m.Headers = m.Headers.Without(core.JournalHeader)
	e := localretry.Entry{Message: m.Clone(), OrderKey: stored.OrderKey(key), Due: time.Now().Add(delay)}
	if past.Claim {
		e.ClaimedID = new(string)
	}
	setPast(&e, d, past)
	return e
}

// setPast records a delivery's attempts and metadata in its entry.
func setPast(e *localretry.Entry, d *frame.Delivery, past *stream.Past) {
	data := stored.HostData{
		PublishedAt: d.PublishedAt, Identity: d.Identity, Position: d.Position, Carry: d.Carry, Scope: d.Scope, Undecodable: d.Undecodable,
		FirstFailure: past.FirstFailure, Span: past.Span, Publishes: past.Publishes, Backlog: past.Backlog,
	}
	e.Attempts, e.History, e.State = past.Attempts, past.History, data.Encode()
	e.Awaits = past.Awaits
	if !past.Due.IsZero() {
		e.Due = past.Due
	}
}

// restore rebuilds the delivery that NewEntry stored.
func restore(e *localretry.Entry) stream.Local {
	data := stored.DecodeHostData(e.State)
	d := frame.Delivery{
		Message: e.Message, Attempt: uint32(min(e.Attempts, math.MaxUint32-1)) + 1,
		PublishedAt: data.PublishedAt, Identity: data.Identity, Position: data.Position, Carry: data.Carry, Scope: data.Scope, Undecodable: data.Undecodable,
	}
	past := &stream.Past{Attempts: e.Attempts, History: e.History, FirstFailure: data.FirstFailure, Span: data.Span, Publishes: data.Publishes}
	return stream.Local{ID: e.ID, Delivery: d, Past: past, Backlog: data.Backlog}
}
