// SPDX-License-Identifier: Apache-2.0

package host

import (
	"context"
	"fmt"
	"sync"

	"github.com/longshore-go/longshore/host/internal/consume/engine"
)

// pauseState holds a subscription's pause flag, which can be set before Run, and its
// current consumer.
type pauseState struct {
	mu       sync.Mutex
	paused   bool
	consumer *engine.Consumer // nil unless the host is running
	canSeek  bool             // the transport supports Seek
}

// Pause stops dispatching messages until [Subscription.Resume] is called. Running
// handlers continue. Messages already received stay unsettled in the host, and no
// more are requested from the transport. Local retries that no handler is running go
// back to the journal, which ends their snooze. Pause may be called at any time from
// any goroutine, even before Run.
//
// Some sources, such as MQTT, drop new messages once their queue is full. The host keeps reading
// those, and stores their messages in the journal. If it cannot, a pause can lose messages. See
// [SubscriptionHealth.Spools].
//
// A host with a paused subscription is still ready, but does not shut down on its
// own because messages may be unread. At shutdown, waiting messages that would
// otherwise be lost go to the journal. Without a journal, they are handled first.
func (s *Subscription) Pause() {
	s.mustExist("Subscription.Pause")
	s.pause(true)
}

// Resume undoes [Subscription.Pause]. It has no effect if the subscription is not
// paused.
func (s *Subscription) Resume() {
	s.mustExist("Subscription.Resume")
	s.pause(false)
}

// PauseAll is like [Subscription.Pause] for all replicas that share the host's journal. The others
// follow within about a second, and replicas that start later start paused, until
// [Subscription.ResumeAll]. After an error, this host is paused and the others may not be.
func (s *Subscription) PauseAll(ctx context.Context) error {
	s.mustExist("Subscription.PauseAll")
	return s.pauseAll(ctx, true)
}

// ResumeAll is like [Subscription.Resume] for all replicas; see [Subscription.PauseAll].
func (s *Subscription) ResumeAll(ctx context.Context) error {
	s.mustExist("Subscription.ResumeAll")
	return s.pauseAll(ctx, false)
}

func (s *Subscription) pauseAll(ctx context.Context, on bool) error {
	s.pause(on)
	if err := s.endpoint.host.options.journal.SetPaused(ctx, s.endpoint.To(s.name), on); err != nil {
		return fmt.Errorf("subscription %s has changed on this replica, but perhaps not on the others: %w", s.name, err)
	}
	return nil
}

// Paused reports whether [Subscription.Pause] is in effect. It ignores the state of
// any [CircuitBreaker].
func (s *Subscription) Paused() bool {
	s.mustExist("Subscription.Paused")
	s.pauseState.mu.Lock()
	defer s.pauseState.mu.Unlock()
	return s.pauseState.paused
}

func (s *Subscription) pause(on bool) {
	p := &s.pauseState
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

// newConsumer creates the subscription's consumer. It starts paused if Pause was called
// earlier.
func (p *pauseState) newConsumer(o engine.Options, seeks bool) *engine.Consumer {
	p.mu.Lock()
	defer p.mu.Unlock()
	o.Paused = p.paused
	p.consumer, p.canSeek = engine.NewConsumer(o), seeks
	return p.consumer
}

func (p *pauseState) clearConsumer() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.consumer = nil
}
