// SPDX-License-Identifier: Apache-2.0

package simulation

import (
	"slices"

	"github.com/longshore-go/longshore/internal/testkit/leasetest"
	"github.com/longshore-go/longshore/internal/testkit/memory"
)

// site is a broker and the service's consumer group on it. Only a run with moves has more than one.
type site struct {
	transport, group string
	broker           *memory.Broker
	leases           *leasetest.Queue // used only if the source leases its messages

	// Guarded by world.mu.
	partitions map[string]*tenure
	readers    []string // the processes that have run on it
	abandoned  []span   // the periods in which the service had moved to another broker
}

func (w *world) addSite(transport, group string) {
	s := &site{transport: transport, group: group, broker: memory.New(), partitions: map[string]*tenure{}}
	s.leases = leasetest.NewQueue(s.broker, inputQueue, w.source().Capabilities)
	s.broker.KeepVerdicts()
	s.broker.WatchGroups(func(c memory.GroupChange) { w.owners.change(s, c) })
	w.sites = append(w.sites, s)
}

func (s *site) String() string { return s.transport + "/" + s.group }

// unfinished returns the subscription's messages that the broker still has.
func (s *site) unfinished() []memory.Settlement {
	if totals := s.broker.Totals(inputQueue); totals.Queued+totals.Outstanding == 0 {
		return nil
	}
	return slices.DeleteFunc(s.broker.All(inputQueue), func(m memory.Settlement) bool {
		return m.State != memory.Queued && m.State != memory.Outstanding
	})
}

// published returns a queue's messages on all brokers, oldest first. Messages sent to a broker that the service
// had already left are omitted, so they count as lost. The caller does not hold w.mu.
func (w *world) published(queue string) (all []memory.Message) {
	for _, s := range w.sites {
		messages := s.broker.Published(queue)
		w.mu.Lock()
		for _, m := range messages {
			at := m.PublishedAt.Sub(w.began)
			if queue == inputQueue || !slices.ContainsFunc(s.abandoned, span{at, at}.overlaps) {
				all = append(all, m)
			}
		}
		w.mu.Unlock()
	}
	slices.SortStableFunc(all, func(a, b memory.Message) int { return a.PublishedAt.Compare(b.PublishedAt) })
	return all
}

// inputs returns the subscription's messages on all brokers.
func (w *world) inputs() (all []memory.Settlement) {
	for _, s := range w.sites {
		all = append(all, s.broker.All(inputQueue)...)
	}
	return all
}

// breakBrokers causes a fault on all brokers, and returns the function that ends it.
func (w *world) breakBrokers(cause func(*memory.Broker) (repair func())) (repair func()) {
	var repairs []func()
	for _, s := range w.sites {
		repairs = append(repairs, cause(s.broker))
	}
	return func() {
		for _, repair := range repairs {
			repair()
		}
	}
}

// noteUnfetched notes the messages that no replica has fetched yet. It must be called at least once every
// watchInterval. The caller does not hold w.mu.
func (w *world) noteUnfetched() {
	if w.Replicas == 1 || w.Moves > 0 {
		return
	}
	var names []string
	s := w.sites[0]
	if w.source().leased {
		s.leases.Each(func(m *leasetest.Message) {
			if m.Deliveries == 0 {
				names = append(names, nameIn(m.Payload))
			}
		})
	} else {
		for _, m := range s.unfinished() {
			if m.Deliveries == 0 {
				names = append(names, nameIn(m.Payload))
			}
		}
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, name := range names {
		// A message that was missing at an earlier call has been fetched and refunded. One that has run is a copy.
		if w.now()-max(w.unfetchedAt[name], w.byName[name].at) <= watchInterval && w.runs[name] == 0 {
			w.unfetchedAt[name] = w.now()
		}
	}
}
