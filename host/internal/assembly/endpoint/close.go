// SPDX-License-Identifier: Apache-2.0

package endpoint

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/internal/wire/transportpb"
)

// Timeouts for closing an endpoint. The maximum lets a plugin flush to a slow broker.
// The minimum applies once the drain limit has passed.
const (
	maxCloseTimeout = 5 * time.Second
	minCloseTimeout = 100 * time.Millisecond
	// lingerTimeout replaces maxCloseTimeout for a plugin that waits for its receivers, if
	// there is no drain limit.
	lingerTimeout = 20 * time.Second
	// closeResponseGrace is how long the host waits for the reply to Close after the
	// plugin's own timeout has expired.
	closeResponseGrace = 800 * time.Millisecond
	// exitGrace is how long after the drain limit a plugin may take to exit. The host
	// can then still kill it and return from Run within 2 s of the limit.
	exitGrace = 1500 * time.Millisecond
)

// CloseResult says how an endpoint closed. The zero value means that it closed cleanly.
type CloseResult struct {
	Unresponsive bool   // the plugin did not answer, or closing outlasted the drain limit
	Unflushed    string // why confirmed publishes may be lost, and the fix
}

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

// lingeringCloseTimeout is CloseTimeout for a plugin that waits for its receivers.
func lingeringCloseTimeout(drain context.Context) time.Duration {
	if drain.Err() != nil {
		return minCloseTimeout
	}
	if deadline, ok := drain.Deadline(); ok {
		return max(time.Until(deadline), 0) + minCloseTimeout
	}
	return lingerTimeout
}

// Close asks the plugin to close its endpoint, ends its process and closes the publish window.
// drain ends at the drain limit.
func (s *Supervisor) Close(drain context.Context) (result CloseResult) {
	defer s.cancelExitWait()
	if g := s.Current(); g != nil {
		if s.o.Host.Abort.Err() != nil {
			g.Kill()
		} else {
			result = s.requestClose(drain, g)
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
		result.Unresponsive = result.Unresponsive || s.o.InProcess
	}
	s.setState(Stopped, nil)
	s.window.Close()
	return result
}

// requestClose calls the plugin's Close.
func (s *Supervisor) requestClose(drain context.Context, g *Generation) (result CloseResult) {
	limit := CloseTimeout(drain)
	lingers := g.Description().GetLingers() && s.window.Counts().Confirmed > 0
	if lingers {
		limit = lingeringCloseTimeout(drain)
	}
	ctx, cancel := context.WithTimeout(s.o.Host.Abort, limit+closeResponseGrace)
	defer cancel()
	closed, err := g.Link().Close(ctx, &transportpb.CloseRequest{Limit: int64(limit)})
	if err == nil {
		s.countLost(g.Generation, closed.GetLost())
		return CloseResult{Unflushed: closed.GetUnflushed()}
	}
	s.o.Log.Warn("endpoint did not close cleanly", "error", err)
	if lingers {
		result.Unflushed = fmt.Sprintf("confirmed messages may be lost: the plugin stopped waiting for its receivers (%v); check what they have received", err)
	}
	f, isFault := errors.AsType[*core.Fault](err)
	timedOut := isFault && f.Code == core.FaultTimeout && drain.Err() != nil
	result.Unresponsive = timedOut || errors.Is(ctx.Err(), context.DeadlineExceeded)
	return result
}
