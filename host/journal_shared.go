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

// sharedStore returns the journal's interface for replicas, or nil if the journal is
// not shared.
func (o *options) sharedStore() shared.Store {
	if j, ok := o.journal.(shared.Journal); ok {
		return j.Shared()
	}
	return nil
}

// newRelay returns the relay, which publishes the messages in the transactional outbox.
// It returns nil if the journal is not shared.
func (r *run) newRelay() *relay.Relay {
	if r.shared == nil {
		return nil
	}
	o := relay.Options{Store: r.shared, Log: r.log, Clock: r.clock, PublishTimeout: r.opts.publishLimit}
	for _, a := range r.endpoints {
		o.Endpoints = append(o.Endpoints, relay.Endpoint{Name: a.config.name, Window: a.window, Caps: convert.ToPublishing(a.spec.GetPublishing())})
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
		if s.rules().collectFor == nil {
			m.Subscriptions = append(m.Subscriptions, s.endpoint.config.To(s.config.name))
		}
	}
	err := r.shared.Join(ctx, m)
	r.joined = err == nil
	return err
}

// applyView handles the changes between two heartbeats. It applies PauseAll and
// ResumeAll requests, and logs the replicas that have left or been taken over.
func (r *run) applyView(previous, current *shared.View) {
	first := previous.Lease.Owner == 0
	for _, s := range r.subs {
		// On the first heartbeat, ignore a stored resume request. It is old, and must
		// not undo a Pause call made before Run.
		at := s.endpoint.config.To(s.config.name)
		if p := current.Pauses[at]; p.Version > previous.Pauses[at].Version && (p.Paused || !first) {
			s.config.pause(p.Paused)
			s.endpoint.log.Info("subscription was paused or resumed for all replicas", "subscription", s.config.name, "paused", p.Paused)
		}
	}
	if !first && current.Lease.Owner != previous.Lease.Owner {
		lograte.Log(r.log, slog.LevelWarn, core.LogJournal, "this replica was silent for too long, and the others have taken over its claims",
			"fix", "check for long pauses of the process or the network")
	}
	for _, gone := range previous.Replicas {
		if current.Err == nil && !slices.ContainsFunc(current.Replicas, func(r shared.Replica) bool { return r.ID == gone.ID }) && gone.ID != previous.Lease.Owner {
			r.log.Info("replica has left or is silent", "replica", gone.Name)
		}
	}
	r.notifyChanged()
}

// leave releases this host's journal claims for the other replicas. If that fails, they
// take over the claims once this host's lease has expired.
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
