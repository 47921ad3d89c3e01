// SPDX-License-Identifier: Apache-2.0

package settlement

import (
	"fmt"
	"log/slog"
	"math"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host/internal/crash"
)

var errCrashes = fmt.Errorf("the host crashed %d times while it was handling this message alone", crash.Limit)

// Isolate waits, after Open, until a message that may have crashed the host can run alone.
// The caller calls leave, unless it is nil, when the handler has returned. If run is false the
// handler must not run, and the caller settles an empty result.
func (s *Settlement) Isolate() (leave func(), run bool) {
	watch := s.e.o.Crashes
	// Replays count their own crashes.
	if watch == nil || !s.item.Returns() && s.ticket == nil || s.replayed() || !watch.Suspect() {
		return nil, true
	}
	id := s.Delivery.ID()
	if watch.Guilty(id) {
		s.run.effects |= crashed
		return nil, false
	}
	if leave = watch.Enter(id, s.e.draining); leave == nil && s.item.Returns() {
		s.run.effects |= interrupted | yielded
		return nil, false
	}
	return leave, true
}

// crashPolicy prepares the dead letter of a message that crashes the host, and returns its
// policy. Without a dead-letter destination the message goes to the store, so it is never lost.
func (s *Settlement) crashPolicy() *core.Policy {
	d := &s.decision
	if d.Dead.State != core.RouteOpen {
		d.Dead, d.profile = StoreRoute(), nil
	}
	s.Delivery.ID()
	s.e.log.line(slog.LevelError, core.LogCrash, &s.Delivery, d, &s.run)
	return &core.Policy{DeadLetter: true}
}

// countStarted corrects a broker's count, which includes deliveries that a crash ended before
// any handler saw them. A message is over the limit only if this run has started its last attempt.
func (s *Settlement) countStarted() {
	e, d := s.e, &s.Delivery
	limit := e.o.Policy.MaxAttempts
	if limit > 0 && d.Attempt.Native >= limit {
		identity := d.Identity
		if len(identity) == 0 {
			identity = []byte(d.ID())
		}
		if e.history.lastAttempts.update(identity, increment) > 1 && d.Attempt.Native > limit {
			return
		}
		d.Attempt.Native = limit
	}
	if e.o.Policy.Local { // the journal counts the failures
		d.Attempt.Native = 1
	}
}

func saturate(n uint64) uint32 { return uint32(min(n, math.MaxUint32)) }
