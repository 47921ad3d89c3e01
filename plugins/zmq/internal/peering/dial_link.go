// SPDX-License-Identifier: Apache-2.0

package peering

import (
	"errors"
	"fmt"
	"log/slog"
	"net"
	"sync"

	"github.com/longshore-go/longshore/plugins/zmq/internal/zmtp"
)

// linkTracker tracks which dialed addresses are connected. It calls Config.OnLink when
// the last peer disconnects and when one reconnects, and the host logs those changes.
// With several addresses, the tracker itself also logs when each one connects or
// disconnects.
type linkTracker struct {
	log       *slog.Logger
	addresses []Address
	onLink    func(up bool, reason string)
	logEach   bool // log when each address connects or disconnects

	mu             sync.Mutex
	down           []bool // for each address, whether its last dial failed or its connection was lost
	lastProblem    []string
	connectedCount int
	state          linkState
	reported       linkState
	reporting      bool
}

// linkState holds the arguments for OnLink. The zero value means unknown.
type linkState struct {
	known, up bool
	reason    string
}

func newLinkTracker(c Config) *linkTracker {
	return &linkTracker{
		log: c.Log, addresses: c.Connect, onLink: c.OnLink, logEach: c.OnLink == nil || len(c.Connect) > 1,
		down: make([]bool, len(c.Connect)), lastProblem: make([]string, len(c.Connect)),
	}
}

// markConnected records that address i has connected.
func (l *linkTracker) markConnected(i int) {
	l.mu.Lock()
	reconnected := l.down[i]
	l.down[i], l.lastProblem[i] = false, ""
	l.connectedCount++
	l.state = linkState{known: true, up: true}
	l.mu.Unlock()
	switch {
	case reconnected && l.logEach:
		l.log.Info("reconnected to peer", "peer", l.addresses[i].String())
	case !reconnected:
		l.log.Debug("connected to a peer", "peer", l.addresses[i].String())
	}
	l.report()
}

// markDisconnected records that address i has disconnected.
func (l *linkTracker) markDisconnected(i int, err error) {
	reason := fmt.Sprintf("%s: %v", l.addresses[i], unwrapNetError(err))
	l.mu.Lock()
	l.down[i] = true
	l.connectedCount--
	if l.connectedCount == 0 {
		l.state = linkState{known: true, reason: reason}
	}
	l.mu.Unlock()
	if l.logEach {
		l.log.Warn("lost connection to peer", "peer", l.addresses[i].String(), "reason", unwrapNetError(err).Error())
	}
	l.report()
}

// markDialFailed records a failed dial of address i. It reports only the first failure
// in a series. The exception is a name lookup or handshake error that differs from the
// previous one, because such an error may need a configuration change.
func (l *linkTracker) markDialFailed(i int, err error) {
	reason := unwrapNetError(err).Error()
	problem := problemKey(err)
	l.mu.Lock()
	first := !l.down[i]
	isNew := problem != "" && l.lastProblem[i] != problem
	if isNew {
		l.lastProblem[i] = problem
	}
	l.down[i] = true
	if l.connectedCount == 0 && (!l.state.known || isNew) {
		l.state = linkState{known: true, reason: fmt.Sprintf("%s: %s", l.addresses[i], reason)}
	}
	l.mu.Unlock()
	switch {
	case first && l.logEach, !first && isNew:
		l.log.Warn("cannot connect to peer", "peer", l.addresses[i].String(), "reason", reason)
	default:
		l.log.Debug("cannot connect to peer", "peer", l.addresses[i].String(), "reason", reason)
	}
	l.report()
}

// problemKey returns a string that identifies a failed handshake or name lookup, or ""
// for other errors.
func problemKey(err error) string {
	if _, ok := errors.AsType[*net.DNSError](err); ok {
		return "lookup" // use a fixed key, because the error text can name a different local port each time
	}
	if _, ok := errors.AsType[*zmtp.HandshakeError](err); ok {
		return unwrapNetError(err).Error()
	}
	return ""
}

// report calls onLink with the link state, and repeats the call if the state has changed meanwhile. Only one
// goroutine calls onLink at a time, without holding the lock.
func (l *linkTracker) report() {
	if l.onLink == nil {
		return
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.reporting {
		return
	}
	l.reporting = true
	for l.reported != l.state {
		l.reported = l.state
		state := l.reported
		l.mu.Unlock()
		l.onLink(state.up, state.reason)
		l.mu.Lock()
	}
	l.reporting = false
}
