// SPDX-License-Identifier: Apache-2.0

package host

import (
	"sync"

	"github.com/longshore-go/longshore/host/internal/engine"
)

// pauseState is whether a subscription is paused, over all runs.
type pauseState struct {
	mu       sync.Mutex
	paused   bool
	consumer *engine.Consumer // of the run that serves; nil = none does
	seeks    bool             // its transport can move it
}

// Pause stops dispatching messages until [Subscription.Resume] is called. Running
// handlers continue. Messages already received stay unsettled in the host, and no
// more are requested from the transport. Pause may be called at any time from any
// goroutine, even before Run.
//
// A host with a paused subscription is still ready, but does not shut down on its
// own because messages may be unread. Shutdown works as usual, and first handles
// waiting messages that would otherwise be lost.
func (s *Subscription) Pause() {
	s.exists("Subscription.Pause")
	s.pause(true)
}

// Resume undoes [Subscription.Pause]. It has no effect if the subscription is not
// paused.
func (s *Subscription) Resume() {
	s.exists("Subscription.Resume")
	s.pause(false)
}

// Paused reports whether [Subscription.Pause] is in effect. It ignores the state of
// any [CircuitBreaker].
func (s *Subscription) Paused() bool {
	s.exists("Subscription.Paused")
	s.pausing.mu.Lock()
	defer s.pausing.mu.Unlock()
	return s.pausing.paused
}

func (s *Subscription) pause(on bool) {
	p := &s.pausing
	p.mu.Lock()
	defer p.mu.Unlock()
	p.paused = on
	switch {
	case p.consumer == nil:
	case on:
		p.consumer.Pause()
	default:
		p.consumer.Resume()
	}
}

// begin makes the consumer of a run.
func (p *pauseState) begin(o engine.Options, seeks bool) *engine.Consumer {
	p.mu.Lock()
	defer p.mu.Unlock()
	o.Paused = p.paused
	p.consumer, p.seeks = engine.NewConsumer(o), seeks
	return p.consumer
}

// end forgets the consumer of a run.
func (p *pauseState) end() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.consumer = nil
}
