// SPDX-License-Identifier: Apache-2.0

package endpoint

import (
	"context"
	"errors"
	"time"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/internal/wire/transportpb"
)

// Timeouts for closing an endpoint. The maximum lets a plugin flush to a slow broker.
// The minimum applies once the drain limit has passed.
const (
	maxCloseTimeout = 5 * time.Second
	minCloseTimeout = 100 * time.Millisecond
	// closeResponseGrace is how long the host waits for the reply to Close after the
	// plugin's own timeout has expired.
	closeResponseGrace = 800 * time.Millisecond
	// exitGrace is how long after the drain limit a plugin may take to exit. The host
	// can then still kill it and return from Run within 2 s of the limit.
	exitGrace = 1500 * time.Millisecond
)

// CloseTimeout returns the timeout for one step of closing. drain ends at the drain limit or on an
// abort, after which a step gets only minCloseTimeout.
func CloseTimeout(drain context.Context) time.Duration { return closeTimeout(drain, minCloseTimeout) }

// closeTimeout returns the timeout for one step of closing. The step may end at most
// grace after the drain limit or an abort.
func closeTimeout(drain context.Context, grace time.Duration) time.Duration {
	if errors.Is(drain.Err(), context.Canceled) {
		return grace
	}
	if deadline, ok := drain.Deadline(); ok {
		return max(min(time.Until(deadline), maxCloseTimeout-grace)+grace, minCloseTimeout)
	}
	return maxCloseTimeout
}

// Close asks the plugin to close its endpoint, ends its process and closes the publish window.
// drain ends at the drain limit. Close returns false if the plugin was unresponsive.
func (s *Supervisor) Close(drain context.Context) (responsive bool) {
	defer s.cancelExitWait()
	responsive = true
	if g := s.Current(); g != nil {
		if s.o.Host.Abort.Err() != nil {
			g.Kill()
		} else {
			responsive = s.requestClose(drain, g)
		}
	}
	s.stop()
	timer := time.NewTimer(closeTimeout(drain, exitGrace))
	defer timer.Stop()
	select {
	case <-s.done:
	case <-timer.C:
		s.o.Log.Warn("plugin did not exit in time; shutdown no longer waits for it")
		s.cancelExitWait()
		<-s.done
		// A plugin process has been killed by now. An in-process transport cannot be
		// killed, so it counts as unresponsive.
		responsive = responsive && !s.o.InProcess
	}
	s.setState(Stopped, nil)
	s.window.Close()
	return responsive
}

// requestClose calls the plugin's Close. It returns false if there is no answer, or if closing
// outlasts the drain limit.
func (s *Supervisor) requestClose(drain context.Context, g *Generation) bool {
	limit := CloseTimeout(drain)
	ctx, cancel := context.WithTimeout(s.o.Host.Abort, limit+closeResponseGrace)
	defer cancel()
	closed, err := g.Link().Close(ctx, &transportpb.CloseRequest{Limit: int64(limit)})
	if err == nil {
		s.countLost(g.Generation, closed.GetLost())
		return true
	}
	s.o.Log.Warn("endpoint did not close cleanly", "error", err)
	if f, ok := errors.AsType[*core.Fault](err); ok && f.Code == core.FaultTimeout && drain.Err() != nil {
		return false
	}
	return !errors.Is(ctx.Err(), context.DeadlineExceeded)
}
