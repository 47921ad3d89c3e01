// SPDX-License-Identifier: Apache-2.0

package zmq

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"sync"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/pluginapi"
	"github.com/longshore-go/longshore/plugins/internal/fault"
)

// conn is the connected endpoint.
type conn struct {
	endpoint *endpoint

	lifecycleMu sync.Mutex // held while the socket is opened, reopened or closed

	mu         sync.Mutex // guards the fields below
	socket     *socket    // the open socket; nil during a reopen, after a failed reopen, and after Close
	openErr    error      // why the last reopen failed
	hasSent    bool       // the socket was used for a publish or request
	sub        *subscription
	closed     bool
	resume     []byte
	saveResume func([]byte)

	links linkReporter
}

// Connect opens the socket: a receiving one if the last Inspect call listed a
// subscription, and a sending one otherwise. It fails if it cannot listen. It does not
// fail if no peer is reachable yet.
func (e *endpoint) Connect(ctx context.Context, resume []byte) (pluginapi.Conn, error) {
	c := &conn{endpoint: e, resume: bytes.Clone(resume)}
	subName := ""
	if len(e.registrations) > 0 {
		subName = e.registrations[0].Name
	}
	if err := c.open(ctx, subName); err != nil {
		return nil, err
	}
	return c, nil
}

// open opens a socket for the subscription subName, or for sending if subName is empty.
func (c *conn) open(ctx context.Context, subName string) error {
	c.mu.Lock()
	resume := c.resume
	c.mu.Unlock()
	s, err := openSocket(ctx, c.endpoint, subName, resume, c.links.set)
	if err != nil {
		return wrapFault("connect endpoint "+c.endpoint.name, err)
	}
	c.mu.Lock()
	c.socket, c.hasSent = s, false
	save := c.saveResume
	changed := false
	if newResume := s.peers.Resume(); newResume != nil && !bytes.Equal(newResume, c.resume) {
		c.resume, changed = newResume, true
	}
	c.mu.Unlock()
	if changed && save != nil {
		save(s.peers.Resume())
	}
	return nil
}

// socketForSend returns the socket, or nil, and marks it as used for sending.
func (c *conn) socketForSend() *socket {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.closed {
		return nil
	}
	c.hasSent = true
	return c.socket
}

// checkSocket returns nil if s is set. Otherwise it returns a fault that explains why there is no socket.
func (c *conn) checkSocket(s *socket, op string) *core.Fault {
	if s != nil {
		return nil
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	switch {
	case c.closed:
		return fault.Closed(op)
	case c.openErr != nil:
		return wrapFault(op, c.openErr)
	}
	return fault.Transient(core.FaultUnavailable, "try again in a moment", "%s: the socket is being opened for a subscription", op)
}

// Subscribe starts the endpoint's only subscription. If Inspect listed no subscription,
// Connect opened a sending socket. Subscribe replaces that socket with a receiving one,
// and fails if it has already been used to send.
func (c *conn) Subscribe(ctx context.Context, r pluginapi.Registration) (pluginapi.Subscription, error) {
	if bad := checkName(r.Name); bad != nil {
		return nil, bad.fault("subscribe")
	}
	c.lifecycleMu.Lock()
	defer c.lifecycleMu.Unlock()
	c.mu.Lock()
	s, f := c.socket, c.checkSubscribe(r.Name)
	c.mu.Unlock()
	if f != nil {
		return nil, f
	}
	if s == nil || s.subName != r.Name || s.stopped.Load() {
		err := c.reopen(ctx, r.Name)
		c.mu.Lock()
		c.openErr = err
		c.mu.Unlock()
		if err != nil {
			return nil, err
		}
	}
	sub := &subscription{conn: c, name: r.Name}
	c.mu.Lock()
	defer c.mu.Unlock()
	sub.socket, c.sub = c.socket, sub
	return sub, nil
}

// checkSubscribe returns a fault if the subscription cannot be opened. c.mu must be
// held.
func (c *conn) checkSubscribe(name string) *core.Fault {
	e := c.endpoint
	switch {
	case c.closed:
		return fault.Closed("subscribe")
	case c.sub != nil:
		return fault.Permanent(core.FaultConflict, "subscribe to %s: subscription %s already reads endpoint %s, which %s; use another endpoint",
			displayName(name), displayName(c.sub.name), e.name, e.describe())
	case c.socket != nil && c.socket.subName == "" && c.hasSent:
		return fault.Permanent(core.FaultConflict, "subscribe to %s: endpoint %s, which %s, is already sending; use another endpoint to receive",
			displayName(name), e.name, e.describe())
	}
	return nil
}

// reopen closes the socket and opens a receiving one at the same address.
func (c *conn) reopen(ctx context.Context, subName string) error {
	c.mu.Lock()
	s := c.socket
	c.socket = nil
	c.mu.Unlock()
	if s != nil {
		if err := s.close(ctx); err != nil {
			return wrapFault(fmt.Sprintf("subscribe to %s", displayName(subName)), err)
		}
	}
	return c.open(ctx, subName)
}

func (c *conn) removeSubscription(s *subscription) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.sub == s {
		c.sub = nil
	}
}

// Addresses returns the listening address, with the actual port, or nil if the endpoint
// dials.
func (c *conn) Addresses() []string {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.endpoint.bind == nil || c.socket == nil {
		return nil
	}
	return c.socket.peers.Addresses()
}

// ReportResume calls save with the resume state, now and whenever it changes. The state
// holds the port that the system chose, so that a restarted plugin can listen on it
// again.
func (c *conn) ReportResume(save func([]byte)) {
	c.mu.Lock()
	c.saveResume = save
	resume := c.resume
	c.mu.Unlock()
	if resume != nil {
		save(resume)
	}
}

// ReportLink reports whether at least one dialed peer is connected. An endpoint that
// binds is always up.
func (c *conn) ReportLink(report func(pluginapi.LinkState)) {
	if c.endpoint.bind != nil {
		report(pluginapi.LinkState{Up: true})
		return
	}
	c.links.setCallback(report)
}

// Close stops reading, flushes queued messages and closes all connections. A queue or
// fan-out sender waits until ctx ends for its peers to read, and fails if they have not.
func (c *conn) Close(ctx context.Context) ([]byte, error) {
	c.lifecycleMu.Lock()
	defer c.lifecycleMu.Unlock()
	c.mu.Lock()
	s, resume := c.socket, c.resume
	c.closed, c.socket = true, nil
	c.mu.Unlock()
	if s == nil {
		return resume, nil
	}
	err := s.close(ctx)
	if err != nil && !errors.Is(err, pluginapi.ErrUnflushed) {
		return resume, wrapFault("close endpoint "+c.endpoint.name, err)
	}
	return resume, err
}

// linkReporter passes link states to a callback, one at a time and without holding a
// lock.
type linkReporter struct {
	mu        sync.Mutex
	latest    pluginapi.LinkState
	pending   bool // the callback has not received the latest state yet
	hasState  bool // a state has been set
	callback  func(pluginapi.LinkState)
	reporting bool
}

func (l *linkReporter) set(up bool, reason string) {
	l.mu.Lock()
	l.latest, l.hasState, l.pending = pluginapi.LinkState{Up: up, Reason: reason}, true, true
	l.mu.Unlock()
	l.flush()
}

func (l *linkReporter) setCallback(callback func(pluginapi.LinkState)) {
	l.mu.Lock()
	l.callback, l.pending = callback, l.hasState
	l.mu.Unlock()
	l.flush()
}

// flush calls the callback repeatedly until the latest state has been passed on. Only
// one goroutine does so at a time.
func (l *linkReporter) flush() {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.reporting || l.callback == nil {
		return
	}
	l.reporting = true
	for l.pending {
		l.pending = false
		state, callback := l.latest, l.callback
		l.mu.Unlock()
		callback(state)
		l.mu.Lock()
	}
	l.reporting = false
}
