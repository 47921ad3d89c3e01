// SPDX-License-Identifier: Apache-2.0

package main

import (
	"context"
	"sync"
	"time"

	"github.com/longshore-go/longshore/pluginapi"
)

// Ping timing.
const (
	pingUp   = time.Second
	pingDown = 250 * time.Millisecond
)

// link monitors the connection. A single goroutine reports state changes, which keeps
// them in order.
type link struct {
	cancel context.CancelFunc
	over   sync.WaitGroup
}

// ReportLink reports the initial state (up) and every later change.
func (c *conn) ReportLink(report func(pluginapi.LinkState)) {
	report(pluginapi.LinkState{Up: true})
	ctx, cancel := context.WithCancel(context.Background())
	c.link.cancel = cancel
	c.link.over.Go(func() { c.watch(ctx, report) })
}

func (c *conn) watch(ctx context.Context, report func(pluginapi.LinkState)) {
	last := pluginapi.LinkState{Up: true}
	timer := time.NewTimer(pingUp)
	defer timer.Stop()
	for {
		select {
		case <-timer.C:
		case <-ctx.Done():
			return
		}
		state := c.probe(ctx)
		if ctx.Err() != nil {
			return
		}
		if state != last {
			last = state
			report(state)
		}
		timer.Reset(pause(state.Up))
	}
}

// probe pings the server and checks the subscriptions. A replica, or a server that has
// revoked our permissions, still answers pings.
func (c *conn) probe(ctx context.Context) pluginapi.LinkState {
	if err := c.client.Ping(ctx).Err(); err != nil {
		return pluginapi.LinkState{Reason: c.fault(err).Message}
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	for s := range c.subs {
		if f := s.outage.Load(); f != nil {
			return pluginapi.LinkState{Reason: f.Message}
		}
	}
	return pluginapi.LinkState{Up: true}
}

func pause(up bool) time.Duration {
	if up {
		return pingUp
	}
	return pingDown
}

// stop waits for the monitor to exit.
func (l *link) stop() {
	if l.cancel != nil {
		l.cancel()
	}
	l.over.Wait()
}
