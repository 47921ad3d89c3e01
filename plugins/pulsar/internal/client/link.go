// SPDX-License-Identifier: Apache-2.0

package client

import (
	"context"
	"fmt"
	"log/slog"
	"slices"
	"sync"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/pluginapi"
	"github.com/longshore-go/longshore/plugins/internal/fault"
)

// Link tracks whether the client has a connection to any broker, and whether brokers
// refuse the new connections that its consumers or producers need. Only the first connection can fail permanently.
type Link struct {
	log  *slog.Logger
	fail func(error) // shuts the client down

	mu                 sync.Mutex
	open               int // the number of connections, including failed ones that the library has yet to close
	up, wasUp, stopped bool
	changed            chan struct{} // closed and replaced when the link goes up or down
	failure            *core.Fault   // why the last connection attempt failed
	attempts           int
	rejection          *core.Fault // the credential or certificate error that Rejection returns
	refusals           []refusal   // the refusals recorded by Refuse, oldest first
	report             func(pluginapi.LinkState)
}

type refusal struct {
	of     any
	reason string
}

func newLink(log *slog.Logger, fail func(error)) *Link {
	return &Link{log: log, fail: fail, changed: make(chan struct{})}
}

// Up reports whether there is a connection.
func (l *Link) Up() bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.up
}

// Await waits until the link is in the given state, up or down. It returns false if ctx is done first.
func (l *Link) Await(ctx context.Context, up bool) bool {
	for ctx.Err() == nil {
		l.mu.Lock()
		reached, changed := l.up == up, l.changed
		l.mu.Unlock()
		if reached {
			return true
		}
		select {
		case <-changed:
		case <-ctx.Done():
		}
	}
	return false
}

// Fault describes why there is no connection.
func (l *Link) Fault() *core.Fault {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.failure == nil {
		return fault.Transient(core.FaultTimeout, fixUnreachable, "no broker has answered")
	}
	f := *l.failure
	f.Message += fmt.Sprintf(" (tries: %d)", l.attempts)
	if l.wasUp {
		return Temporary(&f)
	}
	return &f
}

// Rejection returns why the last connection attempt failed, if credentials or certificates
// were the cause and an older connection keeps the link up. Otherwise it returns nil.
func (l *Link) Rejection() *core.Fault {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.rejection
}

// Refuse reports the link as down until Accept is called, because a broker refuses a connection. The argument
// "of" is the refused consumer or producer. Refuse does not affect Up. It returns the fault, marked as temporary.
func (l *Link) Refuse(of any, why *core.Fault) *core.Fault {
	l.mu.Lock()
	defer l.mu.Unlock()
	if !slices.ContainsFunc(l.refusals, func(r refusal) bool { return r.of == of }) {
		l.refusals = append(l.refusals, refusal{of, why.Message})
		if len(l.refusals) == 1 {
			l.notify()
		}
	}
	return Temporary(why)
}

// Accept undoes Refuse, if it was called.
func (l *Link) Accept(of any) {
	l.mu.Lock()
	defer l.mu.Unlock()
	i := slices.IndexFunc(l.refusals, func(r refusal) bool { return r.of == of })
	if i < 0 {
		return
	}
	l.refusals = slices.Delete(l.refusals, i, i+1)
	if i == 0 {
		l.notify()
	}
}

// Watch calls report with the current state and after every change. The callback must not block.
func (l *Link) Watch(report func(pluginapi.LinkState)) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.report = report
	l.notify()
}

func (l *Link) stop() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.stopped = true
}

// dialed counts a connection, whether or not it was established. It must be called before the
// handshake, because the library may close a connection before it reports the failure.
func (l *Link) dialed() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.open++
}

func (l *Link) connected(host string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.wasUp, l.failure, l.attempts, l.rejection = true, nil, 0, nil
	if !l.up {
		l.log.Info("Pulsar connected", "host", host)
		l.set(true)
	}
}

func (l *Link) failed(f *core.Fault) {
	l.mu.Lock()
	defer l.mu.Unlock()
	rejected := !f.Transient || f.Code == core.FaultDenied
	if l.up {
		l.rejection = f
		if !rejected {
			l.rejection = nil
		}
		return
	}
	first := l.failure == nil || l.failure.Code != f.Code || !slices.Equal(l.failure.Diagnostics, f.Diagnostics)
	l.failure = f
	l.attempts++
	if first && !l.stopped {
		l.log.Warn("Pulsar connection attempt failed", "reason", f.Message, "tries", l.attempts)
		l.notify()
	}
	if rejected && !l.wasUp {
		l.fail(f)
	}
}

func (l *Link) closed() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.open--
	if l.open <= 0 && l.up {
		l.set(false)
	}
}

func (l *Link) set(up bool) {
	l.up, l.rejection = up, nil
	close(l.changed)
	l.changed = make(chan struct{})
	l.notify()
}

// notify reports the current state. The caller holds l.mu, which keeps reports in order.
func (l *Link) notify() {
	switch {
	case l.report == nil || l.stopped:
	case l.up && len(l.refusals) > 0:
		l.report(pluginapi.LinkState{Reason: l.refusals[0].reason})
	case l.up:
		l.report(pluginapi.LinkState{Up: true})
	case l.failure != nil:
		l.report(pluginapi.LinkState{Reason: l.failure.Message})
	default:
		l.report(pluginapi.LinkState{Reason: "the connection to the broker was lost"})
	}
}
