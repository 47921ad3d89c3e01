// SPDX-License-Identifier: Apache-2.0

package durable

import (
	"context"
	"log/slog"
	"slices"
	"time"

	"github.com/longshore-go/longshore/host/internal/assembly/move"
	"github.com/longshore-go/longshore/host/internal/base/lograte"
	"github.com/longshore-go/longshore/host/internal/store/crash"
	"github.com/longshore-go/longshore/host/internal/store/shared"
	"github.com/longshore-go/longshore/internal/fate"
)

// membership registers a host as a replica, and acts on what its heartbeats find. A nil
// membership does nothing.
type membership struct {
	store   shared.Membership
	log     *slog.Logger
	changed func()
	guard   *crash.Guard
	sources *move.Tracker

	self          shared.Member
	subscriptions []Subscription
	joined        bool
	previous      shared.View      // the result of the previous heartbeat; only onHeartbeat uses it
	orphans       *lograte.Orphans // logs orphaned outbox messages; only onHeartbeat uses it
	contact       contact          // tracks whether this replica is cut off; only onHeartbeat uses it
	shortageAt    time.Time        // when a connection shortage was last logged; only onHeartbeat uses it
}

func (m *membership) addEndpoint(name string) {
	if m != nil {
		m.self.Endpoints = append(m.self.Endpoints, name)
	}
}

func (m *membership) addSubscription(s Subscription) {
	if m == nil {
		return
	}
	m.subscriptions = append(m.subscriptions, s)
	if !s.Collects {
		m.self.Subscriptions = append(m.self.Subscriptions, s.At)
	}
}

func (m *membership) join(ctx context.Context) error {
	if m == nil {
		return nil
	}
	m.sources.BeforeJoin()
	m.self.Changed = m.onHeartbeat
	err := m.store.Join(ctx, m.self)
	m.joined = err == nil
	return err
}

func (m *membership) leave(ctx context.Context) {
	if m != nil && m.joined {
		m.store.Leave(ctx)
	}
}

func (m *membership) onHeartbeat(current *shared.View) {
	first := m.previous.Lease.Owner == 0
	m.applyPauses(current, first)
	m.applyContact(current)
	m.sources.OnHeartbeat(current)
	if !first && current.Lease.Owner != m.previous.Lease.Owner {
		lograte.Log(m.log, slog.LevelWarn, fate.LogJournal, "this replica was silent for too long, and the others have taken over its claims",
			"fix", "check for long pauses of the process or the network")
	}
	if current.Err == nil {
		m.logDepartures(current)
		m.logOrphanedOutbox(current)
		m.logShortage(current)
		m.logOverlooked(current)
	}
	m.previous = *current
	m.guard.OnHeartbeat()
	m.changed()
}

// applyPauses applies the PauseAll and ResumeAll requests since the previous heartbeat. On the
// first heartbeat it ignores a stored resume request, which is old and must not undo a call of
// Pause before Run.
func (m *membership) applyPauses(current *shared.View, first bool) {
	for _, s := range m.subscriptions {
		if p := current.Pauses[s.At]; p.Version > m.previous.Pauses[s.At].Version && (p.Paused || !first) {
			s.SetPaused(p.Paused)
			s.Log.Info("subscription was paused or resumed for all replicas", "subscription", s.At.Name, "paused", p.Paused)
		}
	}
}

// applyContact notifies each subscription whether this replica is cut off from the journal. If no other replica
// had the subscription at the last successful heartbeat, it counts as cut off only after the duration aloneFor.
func (m *membership) applyContact(current *shared.View) {
	m.contact.update(&m.previous, current)
	for _, s := range m.subscriptions {
		switch {
		case !m.contact.lost:
			s.SetCutOff(false)
		case !current.Lease.Valid() && (servedByOthers(current, s.At) || time.Since(m.contact.lostAt) >= aloneFor):
			s.SetCutOff(true)
		}
	}
}

// logDepartures logs the other replicas that were live at the previous heartbeat and are not now.
func (m *membership) logDepartures(current *shared.View) {
	for _, replica := range m.previous.Replicas {
		live := slices.ContainsFunc(current.Replicas, func(r shared.Replica) bool { return r.ID == replica.ID })
		if !live && replica.ID != m.previous.Lease.Owner {
			m.log.Info("replica has left or is silent", "replica", replica.Name)
		}
	}
}

func (m *membership) logOverlooked(current *shared.View) {
	if current.Overlooked > 0 {
		lograte.Log(m.log, slog.LevelWarn, fate.LogJournal, "outbox messages were found behind the relay's position, and may arrive after newer ones",
			"messages", current.Overlooked, "fix", "let PostgreSQL assign their IDs")
	}
}

// logShortage logs once a minute that the inbox gets fewer connections than it needs.
func (m *membership) logShortage(current *shared.View) {
	if current.Shortage != nil && time.Since(m.shortageAt) >= time.Minute {
		m.shortageAt = time.Now()
		lograte.Log(m.log, slog.LevelWarn, fate.LogJournal, "inbox handlers wait for database connections", "error", current.Shortage)
	}
}
