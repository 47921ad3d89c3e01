// SPDX-License-Identifier: Apache-2.0

package endpoint

import (
	"strings"
	"time"

	"github.com/longshore-go/longshore/host/internal/base/errtext"
	"github.com/longshore-go/longshore/internal/plugin/process"
)

// State is the state of an endpoint. It converts to host.EndpointState, which documents the values.
type State string

// The states of an endpoint.
const (
	Starting     State = "starting"
	Up           State = "up"
	Disconnected State = "disconnected"
	Restarting   State = "restarting"
	Tripped      State = "tripped"
	Lost         State = "lost"
	Stopped      State = "stopped"
)

// Status is a snapshot of an endpoint.
type Status struct {
	State      State
	Since      time.Time // when State last changed
	DownSince  time.Time // when the endpoint went down; valid while it is not up
	Reason     string    // why it is not up
	Generation uint64    // the last generation that was up, or 0

	// Only Supervisor.Status sets the remaining fields.
	Restarts  uint64   // plugin restarts, except those that only retry the connection
	Discarded uint64   // messages that the plugins have discarded
	Stderr    []string // the stderr output of the last plugin that started
	Panic     string   // the first line of the latest panic since the endpoint was up
}

// history is the state from which a supervisor builds its Status.
type history struct {
	Status
	restarts     uint64
	outage       bool               // the last plugin was ended because it could not connect
	last         process.Generation // the last plugin that started, kept for its stderr
	earlierPanic string             // the first line of an earlier plugin process's panic
	losses       losses
}

// losses counts the messages that an endpoint's plugin has discarded, across restarts. Each
// plugin process counts from zero.
type losses struct {
	generation                 uint64
	earlierTotal, currentTotal uint64
}

func (l *losses) total() uint64 { return l.earlierTotal + l.currentTotal }

// set changes the state. cause explains why the endpoint is not up.
func (h *history) set(state State, cause string) {
	if h.State != state {
		now := time.Now()
		if h.State == Up {
			h.DownSince = now
		}
		h.State, h.Since = state, now
	}
	h.Reason = errtext.Screenful(cause)
}

// lastPanic returns the first line of the latest panic since the endpoint was up, or "".
func (h *history) lastPanic() string {
	if h.last != nil && h.State != Up {
		// Stderr puts a panic before all other lines.
		if lines := h.last.Stderr(); len(lines) > 0 && (strings.HasPrefix(lines[0], "panic: ") || strings.HasPrefix(lines[0], "fatal error: ")) {
			return errtext.Screenful(lines[0])
		}
	}
	return h.earlierPanic
}

// Status returns a snapshot, without contacting the plugin.
func (s *Supervisor) Status() Status {
	s.mu.Lock()
	h := s.history
	s.mu.Unlock()
	status := h.Status
	status.Restarts, status.Discarded, status.Panic = h.restarts, h.losses.total(), h.lastPanic()
	if h.last != nil {
		status.Stderr = h.last.Stderr()
	}
	return status
}

// setState sets the endpoint's state. Lost is final.
func (s *Supervisor) setState(state State, cause error) {
	text := ""
	if cause != nil {
		text = cause.Error()
	}
	s.updateStatus(func() {
		if s.history.State != Lost {
			s.history.set(state, text)
		}
	})
}

func (s *Supervisor) markUp(g process.Generation) {
	s.updateStatus(func() {
		s.history.Generation, s.history.earlierPanic = g.Generation(), ""
		s.history.set(Up, "")
	})
}

// markOutage records that a working plugin could not connect to its broker.
func (s *Supervisor) markOutage(cause error) {
	s.updateStatus(func() {
		s.history.outage = true
		s.history.set(Disconnected, cause.Error())
	})
}

// setDownReason records why the endpoint is not up, without changing its state.
func (s *Supervisor) setDownReason(cause error) {
	s.updateStatus(func() { s.history.set(s.history.State, cause.Error()) })
}

// updateStatus calls f with the lock held, and reports any change of state.
func (s *Supervisor) updateStatus(f func()) {
	s.mu.Lock()
	was := s.history.State
	f()
	status := s.history.Status
	s.mu.Unlock()
	if status.State != was {
		s.o.StateChanged(status)
	}
}

// recordRestart counts an attempt to start the plugin again. g is nil if it failed.
func (s *Supervisor) recordRestart(g process.Generation) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if !s.history.outage {
		s.history.restarts++
	}
	s.history.outage = false
	if g != nil {
		s.history.earlierPanic = s.history.lastPanic()
		s.history.last = g
	}
}

// countLost records how many messages a generation has discarded so far. It keeps the
// highest total, because the reply to Close can arrive before an older report.
func (s *Supervisor) countLost(g process.Generation, total uint64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	switch l, n := &s.history.losses, g.Generation(); {
	case n > l.generation:
		*l = losses{generation: n, earlierTotal: l.total(), currentTotal: total}
	case n == l.generation:
		l.currentTotal = max(l.currentTotal, total)
	}
}
