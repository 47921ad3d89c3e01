// SPDX-License-Identifier: Apache-2.0

package host

import (
	"context"
	"log/slog"
	"slices"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host/internal/lograte"
	"github.com/longshore-go/longshore/host/internal/relay"
	"github.com/longshore-go/longshore/host/internal/shared"
	"github.com/longshore-go/longshore/internal/wire/convert"
)

// sharedStore returns nil unless replicas share the journal.
func (o *options) sharedStore() shared.Store {
	if j, ok := o.journal.(shared.Journal); ok {
		return j.Shared()
	}
	return nil
}

// newRelay returns nil unless the journal is shared.
func (r *run) newRelay() *relay.Relay {
	if r.shared == nil {
		return nil
	}
	o := relay.Options{Store: r.shared, Log: r.log, Clock: r.clock, PublishTimeout: r.opts.publishLimit}
	for _, a := range r.endpoints {
		o.Endpoints = append(o.Endpoints, relay.Endpoint{Name: a.config.name, Outbox: a.outbox, Caps: convert.ToPublishing(a.spec.GetPublishing())})
	}
	return relay.New(o)
}

// join registers the host as a replica, if the journal is shared.
func (r *run) join(ctx context.Context) error {
	if r.shared == nil {
		return nil
	}
	var last shared.View
	m := shared.Member{
		Connected: func(endpoint string) bool { return r.byName[endpoint].ready() },
		Changed:   func(now *shared.View) { r.applyView(&last, now); last = *now },
	}
	for _, a := range r.endpoints {
		m.Endpoints = append(m.Endpoints, a.config.name)
	}
	for _, s := range r.subs {
		if s.rules().collect == nil {
			m.Subscriptions = append(m.Subscriptions, s.endpoint.config.To(s.config.name))
		}
	}
	err := r.shared.Join(ctx, m)
	r.joined = err == nil
	return err
}

// applyView applies the pauses and logs the replica changes since the last heartbeat.
func (r *run) applyView(last, now *shared.View) {
	first := last.Lease.Owner == 0
	for _, s := range r.subs {
		// An old request to resume must not undo a pause that this host starts with.
		at := s.endpoint.config.To(s.config.name)
		if p := now.Pauses[at]; p.Version > last.Pauses[at].Version && (p.Paused || !first) {
			s.config.pause(p.Paused)
			s.endpoint.log.Info("subscription was paused or resumed for all replicas", "subscription", s.config.name, "paused", p.Paused)
		}
	}
	if !first && now.Lease.Owner != last.Lease.Owner {
		lograte.Log(r.log, slog.LevelWarn, core.LogJournal, "this replica was silent for too long, and the others have taken over its claims",
			"fix", "check for long pauses of the process or the network")
	}
	for _, gone := range last.Replicas {
		if now.Err == nil && !slices.ContainsFunc(now.Replicas, func(r shared.Replica) bool { return r.ID == gone.ID }) && gone.ID != last.Lease.Owner {
			r.log.Info("replica has left or is silent", "replica", gone.Name)
		}
	}
	r.notifyChanged()
}

// leave hands this host's journal claims to the other replicas. If that fails, they
// take them over a little later.
func (r *run) leave(drain context.Context) {
	if r.joined {
		ctx, cancel := context.WithTimeout(context.Background(), closeTimeout(drain, minCloseTimeout))
		defer cancel()
		r.shared.Leave(ctx)
	}
}

func (r *run) addReplicas(h *Health) {
	if r.shared == nil {
		return
	}
	view := r.shared.View()
	for _, replica := range view.Replicas {
		h.Replicas = append(h.Replicas, Replica{Name: replica.Name, Started: replica.Started, Seen: replica.Seen, Self: replica.ID == view.Lease.Owner})
	}
	for endpoint, n := range view.Outbox {
		if slices.ContainsFunc(view.Replicas, func(r shared.Replica) bool { return slices.Contains(r.Endpoints, endpoint) }) {
			h.Outbox += n
		} else {
			h.Orphaned += n
		}
	}
	if h.Outbox == 0 && h.State == StateServing && r.relay.Busy() { // a message was stored since the last heartbeat
		h.Outbox = 1
	}
}
