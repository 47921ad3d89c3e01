// SPDX-License-Identifier: Apache-2.0

package endpoint

import (
	"context"
	"errors"
	"time"

	"github.com/longshore-go/longshore/internal/base/monitor"
	"github.com/longshore-go/longshore/internal/plugin/process"
)

// optionalWait is how long startup waits for an optional endpoint. It gives a reachable broker time
// to refuse wrong settings, even one that delays a failed login by three seconds.
const optionalWait = 4 * time.Second

var errStillConnecting = errors.New("still connecting to the broker")

// startupWait tracks whether startup receives the result of the first attempt to open the endpoint.
type startupWait uint8

const (
	startupWaiting   startupWait = iota
	startupAnswered              // the attempt ended while startup was waiting
	startupContinued             // startup went on without the attempt's result
)

// AwaitOpen returns the result of the first attempt to open the endpoint. If an optional endpoint
// takes longer than optionalWait, it returns an error and the attempt continues. Call it only once.
func (s *Supervisor) AwaitOpen(ctx context.Context) error {
	var timeout <-chan time.Time
	if s.o.Restart.Optional {
		timer := time.NewTimer(optionalWait)
		defer timer.Stop()
		timeout = timer.C
	}
	for {
		select {
		case err := <-s.opened:
			return err
		case <-ctx.Done():
			return ctx.Err()
		case <-timeout:
			if s.continueStartup() {
				return errStillConnecting
			}
		}
	}
}

// continueStartup stops waiting for the first attempt. It returns false if the attempt has just ended.
func (s *Supervisor) continueStartup() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.startup == startupAnswered {
		return false
	}
	s.startup = startupContinued
	s.history.Reason = errStillConnecting.Error()
	return true
}

// answersStartup reports whether startup is still waiting for the result of opening g, and if so stops
// AwaitOpen from timing out. An error therefore either fails startup or is retried. The attempt must have ended.
func (s *Supervisor) answersStartup(g process.Generation) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if g.Generation() > 1 || s.startup == startupContinued {
		return false
	}
	s.startup = startupAnswered
	return true
}

// reportOpened passes a result to AwaitOpen. It never blocks, because only the first result is read.
func (s *Supervisor) reportOpened(err error) {
	monitor.TrySend(s.opened, err)
}
