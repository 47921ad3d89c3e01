// SPDX-License-Identifier: Apache-2.0

package hosttest

import (
	"context"
	"fmt"
	"testing/synctest"
	"time"

	"github.com/longshore-go/longshore/internal/base/backoff"
	"github.com/longshore-go/longshore/internal/testkit/memory"
)

// Polling intervals for state that has no change notification. A broker event resets
// the interval. The first interval is tiny, because in a synctest bubble each wait
// advances the fake clock.
const (
	firstPoll       = time.Microsecond
	maxPoll         = 5 * time.Millisecond
	maxPollInBubble = 10 * time.Second
)

// poll waits until the function done returns true, the host stops, or limit expires. ok is the last
// result of that function, and inTime is false after a timeout.
func (s *Service) poll(limit time.Duration, done func() bool) (ok, inTime bool) {
	maxPause := maxPoll
	if inBubble() {
		maxPause = maxPollInBubble
	}
	deadline := time.Now().Add(limit)
	pauses := backoff.Sequence{First: firstPoll, Limit: maxPause}
	for {
		if done() {
			return true, true
		}
		if s.ended() {
			return done(), true
		}
		if time.Now().After(deadline) {
			return false, false
		}
		timer := time.NewTimer(pauses.Next())
		select {
		case <-timer.C:
		case <-s.changed:
			pauses.Reset() // poll quickly again, because the host may react just after the broker changes
		case <-s.running.Done():
		}
		timer.Stop()
	}
}

// awaitIdle waits for a synctest bubble to become idle, so that startup takes no fake
// time. It does nothing outside a bubble or during another synctest.Wait.
func awaitIdle() {
	if inBubble() {
		defer func() { _ = recover() }()
		synctest.Wait()
	}
}

func (s *Service) awaitReady() error {
	if !s.host.Ready() {
		awaitIdle()
	}
	ok, inTime := s.poll(s.waitTimeout(), s.host.Ready)
	switch {
	case ok:
		return s.checkDeclaredNames()
	case !inTime:
		return fmt.Errorf("the host is not ready after %v: %s", s.waitTimeout(), s.state())
	case s.err != nil:
		return fmt.Errorf("the host did not start: %w", s.err)
	default:
		return nil // the host exited cleanly because its sources ended
	}
}

// Ready waits until the host is ready, for example after [Broker.Crash]. It fails
// the test if the host stops or the wait times out.
func (s *Service) Ready() {
	s.tb.Helper()
	ok, inTime := s.poll(s.waitTimeout(), s.host.Ready)
	switch {
	case ok:
	case inTime:
		s.tb.Fatalf("hosttest: waited for the host to be ready: %s%s", s.state(), s.reports())
	default:
		s.tb.Fatalf("hosttest: waited %v for the host to be ready: %s%s%s", s.waitTimeout(), s.state(), waitLimitHint, s.reports())
	}
}

// awaitEnd waits for shutdown and fails the test if the host has to be aborted.
func (s *Service) awaitEnd() {
	s.tb.Helper()
	if _, inTime := s.poll(s.waitTimeout(), s.ended); inTime {
		return
	}
	reports := s.reports() // capture the state before the abort changes it
	err := s.abort()
	s.errReported.Store(true)
	s.tb.Errorf("hosttest: %v; a handler that ignores its context blocks shutdown; set a timeout with host.WithDrainLimit%s", err, reports)
}

func (s *Service) cleanup() {
	s.tb.Helper()
	s.cancel()
	s.awaitEnd()
	s.awaitResponders()
	for _, b := range s.brokers {
		if clash := b.publishedClash(); clash != "" && !s.tb.Failed() {
			s.tb.Errorf("hosttest: %s", clash)
		}
	}
	if s.ended() && s.err != nil && !s.errReported.Load() {
		s.tb.Errorf("hosttest: the host ended with an error: %v%s", s.err, s.reports())
	}
}

// awaitResponders waits for Respond callbacks to return, because a synctest bubble must
// not end while its goroutines are running.
func (s *Service) awaitResponders() {
	s.tb.Helper()
	if !inBubble() {
		return
	}
	ctx, cancel := context.WithTimeout(context.Background(), s.waitTimeout())
	defer cancel()
	for _, b := range s.brokers {
		if b.queues.Wait(ctx, "", func(v memory.View) bool { return v.Responding() == 0 }) != nil {
			s.tb.Errorf("hosttest: a Respond callback did not return within %v after the host stopped", s.waitTimeout())
		}
	}
}
