// SPDX-License-Identifier: Apache-2.0

package mqtt

import (
	"cmp"
	"slices"
	"strings"
	"sync"

	"github.com/longshore-go/longshore/pluginapi"
)

// links combines the states of all connections into one.
type links struct {
	mu        sync.Mutex
	each      map[string]pluginapi.LinkState // the state of each connection, by name
	last      pluginapi.LinkState
	known     bool // the listener has already received the state in the field last
	to        func(pluginapi.LinkState)
	notifying bool
}

// add registers a connection and returns the callback for its state.
func (l *links) add(name string) func(up bool, reason string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.each == nil {
		l.each = make(map[string]pluginapi.LinkState)
	}
	l.each[name] = pluginapi.LinkState{Reason: "not connected yet"}
	return func(up bool, reason string) {
		l.mu.Lock()
		if _, there := l.each[name]; there {
			l.each[name] = pluginapi.LinkState{Up: up, Reason: line(reason)}
		}
		l.mu.Unlock()
		l.notify()
	}
}

func (l *links) remove(name string) {
	l.mu.Lock()
	delete(l.each, name)
	l.mu.Unlock()
	l.notify()
}

// report sets the listener and reports the current state.
func (l *links) report(to func(pluginapi.LinkState)) {
	l.mu.Lock()
	l.to, l.known = to, false
	l.mu.Unlock()
	l.notify()
}

// state returns the combined state. l.mu must be held.
func (l *links) state() pluginapi.LinkState {
	names := make([]string, 0, len(l.each))
	for name := range l.each {
		names = append(names, name)
	}
	slices.Sort(names)
	for _, name := range names {
		if s := l.each[name]; !s.Up {
			if name != "" {
				s.Reason = "connection " + shown(name) + ": " + s.Reason
			}
			return s
		}
	}
	return pluginapi.LinkState{Up: true}
}

// notify reports changes in order, without holding the lock during the callback.
func (l *links) notify() {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.notifying || l.to == nil {
		return
	}
	l.notifying = true
	for now := l.state(); !l.known || now != l.last; now = l.state() {
		l.last, l.known = now, true
		to := l.to
		l.mu.Unlock()
		to(now)
		l.mu.Lock()
	}
	l.notifying = false
}

func line(reason string) string {
	return cmp.Or(strings.Join(strings.Fields(reason), " "), "the connection is lost")
}
