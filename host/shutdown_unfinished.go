// SPDX-License-Identifier: Apache-2.0

package host

import (
	"cmp"
	"slices"
	"sync"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host/internal/assembly/endpoint"
	"github.com/longshore-go/longshore/host/internal/consume/settlement"
	"github.com/longshore-go/longshore/host/internal/store/copies"
)

// unfinishedWork collects the contents of an AbandonedError from several goroutines.
type unfinishedWork struct {
	mu   sync.Mutex
	list []Abandoned
}

// entry finds or creates a subscription's entry. w.mu must be held.
func (w *unfinishedWork) entry(endpoint, subscription string) *Abandoned {
	i := slices.IndexFunc(w.list, func(a Abandoned) bool {
		return a.Endpoint == endpoint && a.Subscription == subscription
	})
	if i < 0 {
		i = len(w.list)
		w.list = append(w.list, Abandoned{Endpoint: endpoint, Subscription: subscription})
	}
	return &w.list[i]
}

func (w *unfinishedWork) addConsumer(left settlement.Abandoned) {
	if left.Empty() {
		return
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	e := w.entry(left.Endpoint, left.Subscription)
	e.Handlers += left.Handlers
	e.Cancelled += left.Cancelled
	e.Unhandled += left.Unhandled
	e.Settlements += left.Settlements
	e.Messages = append(e.Messages, left.Running...)
	e.Lost += left.Lost
}

// addCopies adds delayed retries that were lost.
func (w *unfinishedWork) addCopies(waiting copies.Count) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.entry(waiting.Endpoint, waiting.Subscription).Copies += waiting.Count
}

// addLost adds those of the n messages lost during shutdown that are not counted yet.
func (w *unfinishedWork) addLost(at core.Destination, n int) {
	if n <= 0 {
		return
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	e := w.entry(at.Endpoint, at.Name)
	e.Lost = max(e.Lost, n-e.Copies)
}

func (w *unfinishedWork) addHooks(s *servedSubscription, n int) {
	if n == 0 {
		return
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	w.entry(s.endpoint.config.name, s.config.name).Hooks += n
}

// addPublishes adds the application's unconfirmed publishes.
func (w *unfinishedWork) addPublishes(a *attachedEndpoint, n int) {
	if n == 0 {
		return
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	w.entry(a.config.name, "").Publishes += n
}

// addClose adds an endpoint that did not close cleanly.
func (w *unfinishedWork) addClose(a *attachedEndpoint, closed endpoint.CloseResult) {
	if closed == (endpoint.CloseResult{}) {
		return
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	e := w.entry(a.config.name, "")
	e.Unresponsive, e.Unflushed = closed.Unresponsive, closed.Unflushed
}

// err returns an *AbandonedError, or nil if all work finished.
func (w *unfinishedWork) err() error {
	if len(w.list) == 0 {
		return nil
	}
	slices.SortFunc(w.list, func(a, b Abandoned) int {
		return cmp.Or(cmp.Compare(a.Endpoint, b.Endpoint), cmp.Compare(a.Subscription, b.Subscription))
	})
	return &AbandonedError{Subscriptions: w.list}
}
