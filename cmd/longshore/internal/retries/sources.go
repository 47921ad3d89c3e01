// SPDX-License-Identifier: Apache-2.0

package retries

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/internal/base/backoff"
	"github.com/longshore-go/longshore/internal/journal/sources"
	"github.com/longshore-go/longshore/internal/journal/stored"
)

const (
	// movePoll is how often a waiting command polls a move's progress.
	movePoll = 200 * time.Millisecond
	// minCheckWait is the minimum time that "move finish" waits for a replica to check the stored publishes.
	minCheckWait = time.Minute
	// countWait is how long "move finish" waits for the new broker's backlog counts. Some transports report none.
	countWait = 10 * time.Second
)

var errNotShared = stored.Invalid("a move needs the PostgreSQL journal: stop the publishers instead, " +
	"deploy once the broker has no messages left, and run longshore move dismiss")

// Forget removes the record of a subscription's or an endpoint's former sources. See sources.State.Forget.
func (s *Store) Forget(ctx context.Context, at core.Destination) error {
	_, err := sources.Update(ctx, s.Builtin.Sources(), func(state *sources.State) error { return state.Forget(at) })
	return err
}

// Moves starts, monitors and ends a service's moves from one broker to another.
type Moves struct {
	// Endpoint is the endpoint to move. If it is empty, a method that needs it picks the only candidate.
	Endpoint string
	// AssumeDrained makes PrepareFinish and Finish use sources.State.AssumeDrained.
	AssumeDrained bool

	store  sources.Store
	shared bool
}

// Moves returns the moves of an endpoint, or of all if that is empty.
func (s *Store) Moves(endpoint string) *Moves {
	return &Moves{Endpoint: endpoint, store: s.Builtin.Sources(), shared: s.Replicated != nil}
}

// MoveStatus is the output of longshore move status.
type MoveStatus struct {
	Moves   []*sources.Progress `json:"moves"`
	Changes []sources.Notice    `json:"changes"`
	Unread  []sources.Notice    `json:"unread"`

	endpoint string // if set, the status covers only this endpoint
}

// Status returns the moves in progress, and the notices about changed or unread sources.
func (m *Moves) Status(ctx context.Context) (*MoveStatus, error) {
	s, err := sources.Read(ctx, m.store)
	if err != nil {
		return nil, err
	}
	isOther := func(endpoint string) bool { return m.Endpoint != "" && m.Endpoint != endpoint }
	covered := func(all []sources.Notice) []sources.Notice {
		return slices.DeleteFunc(append([]sources.Notice{}, all...), func(n sources.Notice) bool { return isOther(n.Endpoint) })
	}
	return &MoveStatus{
		endpoint: m.Endpoint,
		Moves:    slices.DeleteFunc(append([]*sources.Progress{}, s.AllProgress()...), func(p *sources.Progress) bool { return isOther(p.Endpoint) }),
		Changes:  covered(s.Changes()),
		Unread:   covered(s.Unread()),
	}, nil
}

// Begin starts a move, or changes its limit. See sources.State.Begin.
func (m *Moves) Begin(ctx context.Context, limit int) (*sources.Progress, error) {
	if !m.shared {
		return nil, errNotShared
	}
	s, err := sources.Update(ctx, m.store, func(s *sources.State) error {
		var endpoints []string
		for _, r := range s.Live {
			endpoints = append(endpoints, r.Endpoints...)
		}
		if err := m.choose(endpoints, "no replica is running: start the service with its old settings"); err != nil {
			return err
		}
		return s.Begin(m.Endpoint, limit)
	})
	if err != nil {
		return nil, err
	}
	return s.Progress(m.Endpoint)
}

// choose sets m.Endpoint to the only candidate, unless it is already set. none is the error text if there
// are no candidates.
func (m *Moves) choose(candidates []string, none string) error {
	slices.Sort(candidates)
	candidates = slices.Compact(candidates)
	switch {
	case m.Endpoint != "":
	case len(candidates) == 0:
		return stored.Invalid("%s", none)
	case len(candidates) > 1:
		return stored.Invalid("the service has several endpoints: add --endpoint with one of %q", candidates)
	default:
		m.Endpoint = candidates[0]
	}
	return nil
}

// requireMove chooses the endpoint, and returns an error if no move is in progress on it.
func (m *Moves) requireMove(s *sources.State) error {
	if !m.shared {
		return errNotShared
	}
	if err := m.choose(slices.Collect(maps.Keys(s.Moves)), `no endpoint is moving: start with "longshore move begin"`); err != nil {
		return err
	}
	_, err := s.Progress(m.Endpoint)
	return err
}

// vouch applies AssumeDrained to s, and returns the subscriptions that count as drained only because of it.
func (m *Moves) vouch(s *sources.State) []string {
	if !m.AssumeDrained {
		return nil
	}
	return s.AssumeDrained(m.Endpoint)
}

// await polls the move's progress until done returns true or wait has passed, and returns the last progress.
func (m *Moves) await(ctx context.Context, wait time.Duration, done func(*sources.Progress) bool) (*sources.Progress, error) {
	for deadline := time.Now().Add(wait); ; backoff.Sleep(ctx, movePoll) {
		s, err := sources.Read(ctx, m.store)
		if err == nil {
			err = m.requireMove(s)
		}
		if err != nil {
			return nil, err
		}
		m.vouch(s)
		if p, err := s.Progress(m.Endpoint); err != nil || done(p) || !time.Now().Before(deadline) {
			return p, err
		}
	}
}

// update applies change to the stored state. It fails if no move is in progress on the endpoint.
func (m *Moves) update(ctx context.Context, change func(*sources.State) error) error {
	_, err := sources.Update(ctx, m.store, func(s *sources.State) error {
		if err := m.requireMove(s); err != nil {
			return err
		}
		return change(s)
	})
	return err
}

// AwaitDrain waits until the old broker is drained. It returns an error if that takes longer than wait.
func (m *Moves) AwaitDrain(ctx context.Context, wait time.Duration) error {
	p, err := m.await(ctx, wait, func(p *sources.Progress) bool { return p.Drained })
	if err == nil && !p.Drained {
		return fmt.Errorf("the move is not drained after %v: take its next step, or wait longer", wait)
	}
	return err
}

// PrepareFinish waits until the switch to the new broker is deployed. It then asks a replica to check the stored
// publishes again, because the old replicas may have added some. Unless force is set, the error can be a
// *sources.BlockedError.
func (m *Moves) PrepareFinish(ctx context.Context, wait time.Duration, force bool) (*sources.Progress, error) {
	p, err := m.await(ctx, wait, func(p *sources.Progress) bool { return p.Deployed })
	if err != nil || force {
		return p, err
	}
	if !p.Deployed {
		return nil, p.Err()
	}
	if _, err := m.await(ctx, countWait, (*sources.Progress).Counted); err != nil {
		return nil, err
	}
	if err := m.update(ctx, func(s *sources.State) error {
		s.Moves[m.Endpoint].CheckRequested = s.Now()
		return nil
	}); err != nil {
		return nil, err
	}
	if p, err = m.await(ctx, max(wait, minCheckWait), func(p *sources.Progress) bool { return p.Checked }); err != nil {
		return nil, err
	}
	return p, p.Err()
}

// Finish ends the move after the deploy, and returns the subscriptions that it assumed to be drained.
func (m *Moves) Finish(ctx context.Context, force bool) (assumed []string, err error) {
	err = m.update(ctx, func(s *sources.State) error {
		assumed = m.vouch(s)
		return s.Finish(m.Endpoint, force)
	})
	return assumed, err
}

// Abort ends the move before the deploy. It returns the number of publishes that bypassed the outbox during
// the move, by destination.
func (m *Moves) Abort(ctx context.Context, force bool) (direct map[string]int, err error) {
	err = m.update(ctx, func(s *sources.State) error {
		direct = s.Moves[m.Endpoint].Direct
		return s.Abort(m.Endpoint, force)
	})
	return direct, err
}

// Dismiss clears the matching notices, and returns their headlines. See sources.State.Dismiss.
func (m *Moves) Dismiss(ctx context.Context, subscription string) (headlines []string, err error) {
	_, err = sources.Update(ctx, m.store, func(s *sources.State) (err error) {
		headlines, err = s.Dismiss(core.Destination{Endpoint: m.Endpoint, Name: subscription})
		return err
	})
	return headlines, err
}
