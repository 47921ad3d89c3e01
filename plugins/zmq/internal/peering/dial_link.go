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
// the last peer is lost and when the first is back, which the host logs. With several
// addresses, it also logs the changes of each.
type linkTracker struct {
	log       *slog.Logger
	addresses []Address
	onLink    func(up bool, reason string)
	logEach   bool // log the changes of each address

	mu          sync.Mutex
	down        []bool // by address: a dial failed or the connection was lost
	lastProblem []string
	up          int
	state       linkState
	reported    linkState
	reporting   bool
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

// attached records that address i has connected.
func (l *linkTracker) attached(i int) {
	l.mu.Lock()
	reconnected := l.down[i]
	l.down[i], l.lastProblem[i] = false, ""
	l.up++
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

// lost records that address i has disconnected.
func (l *linkTracker) lost(i int, err error) {
	reason := fmt.Sprintf("%s: %v", l.addresses[i], unwrapNetError(err))
	l.mu.Lock()
	l.down[i] = true
	l.up--
	if l.up == 0 {
		l.state = linkState{known: true, reason: reason}
	}
	l.mu.Unlock()
	if l.logEach {
		l.log.Warn("lost connection to peer", "peer", l.addresses[i].String(), "reason", unwrapNetError(err).Error())
	}
	l.report()
}

// failed records a failed dial of address i. It reports the first of consecutive
// failures, and after that only new lookup or handshake errors, which a restart of the
// peer may not fix.
func (l *linkTracker) failed(i int, err error) {
	reason := unwrapNetError(err).Error()
	problem := problemKey(err)
	l.mu.Lock()
	first := !l.down[i]
	isNew := problem != "" && l.lastProblem[i] != problem
	if isNew {
		l.lastProblem[i] = problem
	}
	l.down[i] = true
	if l.up == 0 && (!l.state.known || isNew) {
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
		return "lookup" // its text can contain a new port each time
	}
	if _, ok := errors.AsType[*zmtp.HandshakeError](err); ok {
		return unwrapNetError(err).Error()
	}
	return ""
}

// report calls onLink until it has passed on the latest state. Only one goroutine calls
// it at a time, without holding the lock.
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
