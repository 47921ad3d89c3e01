// SPDX-License-Identifier: Apache-2.0

package operator

import (
	"context"
	"errors"
	"slices"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host/journaltype"
	"github.com/longshore-go/longshore/internal/journal/sources"
)

// pausedKind is the kind of problem that a replica reports for a paused subscription.
const pausedKind = "paused"

// Holds lists the broker moves and paused subscriptions that keep messages waiting.
type Holds struct {
	state    sources.State
	problems []journaltype.Problem
}

// Holds returns the broker moves in progress, and the pauses that running replicas have reported.
func (j *Journal) Holds(ctx context.Context) (h Holds, err error) {
	if j.Builtin != nil {
		state, err := sources.Read(ctx, j.Builtin.Sources())
		switch {
		case err == nil:
			h.state = *state
		case !errors.Is(err, sources.ErrDamaged): // treat an unreadable record of sources as having no moves
			return h, err
		}
	}
	switch {
	case j.LiveProblems != nil:
		h.problems = j.LiveProblems()
	case j.Builtin != nil:
		h.problems, err = j.Builtin.Problems(ctx)
	}
	return h, err
}

// Moving reports whether an endpoint is being moved to another broker.
func (h *Holds) Moving(endpoint string) bool { return h.state.Moving(endpoint) }

// Paused reports whether a subscription is paused on every replica that has it.
func (h *Holds) Paused(at core.Destination) bool {
	i := slices.IndexFunc(h.problems, func(p journaltype.Problem) bool {
		return p.Kind == pausedKind && p.Endpoint == at.Endpoint && p.Subscription == at.Name
	})
	if i < 0 {
		return false
	}
	paused := h.problems[i].Replicas // the replicas that have paused it; empty unless the journal is shared
	return len(paused) == 0 || !slices.ContainsFunc(h.state.Live, func(r sources.Replica) bool {
		return slices.Contains(r.Subscriptions, at) && !slices.Contains(paused, r.Name)
	})
}
