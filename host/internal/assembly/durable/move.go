// SPDX-License-Identifier: Apache-2.0

package durable

import (
	"slices"

	"github.com/longshore-go/longshore/host/internal/assembly/move"
	"github.com/longshore-go/longshore/host/journaltype"
)

// newTracker returns nil unless the journal is a built-in one.
func (r *Runtime) newTracker() *move.Tracker {
	p := &r.o.Journal.parts
	if p.Recorder == nil {
		return nil
	}
	return move.NewTracker(move.Options{Store: p.Recorder.Sources(), Log: r.o.Log, Membership: p.Shared, Mover: p.Mover})
}

// AddSources registers an endpoint, so that the journal records its sources and an operator can move it.
func (r *Runtime) AddSources(e *move.Endpoint) {
	e.Publishing = func() bool { return r.relay.Publishing(e.Name) || r.copies.Publishing(e.Name) }
	e.HasCopies = func() bool {
		return slices.ContainsFunc(r.copies.Status().Endpoints, func(s journaltype.JournalStats) bool { return s.Endpoint == e.Name && s.Waiting+s.Parked > 0 })
	}
	r.sources.Add(e)
}

// Sources returns the tracker of the host's sources, which may be nil.
func (r *Runtime) Sources() *move.Tracker { return r.sources }
