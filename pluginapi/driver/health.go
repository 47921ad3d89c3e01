// SPDX-License-Identifier: Apache-2.0

package driver

import (
	"slices"
	"sync"

	"github.com/longshore-go/longshore/pluginapi"
)

// health combines the problems of the connection and the subscriptions into one link state.
// The link is up if there are none. Otherwise the newest one is the reason.
type health struct {
	mu       sync.Mutex
	problems []problem
	report   func(pluginapi.LinkState) // never blocks
	reported pluginapi.LinkState
}

type problem struct {
	owner  any
	reason string
}

// reportTo reports the current state and every later change.
func (h *health) reportTo(report func(pluginapi.LinkState)) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.report, h.reported = report, h.state()
	report(h.reported)
}

// set replaces the problem of owner. A nil err clears it.
func (h *health) set(owner any, err error) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.problems = slices.DeleteFunc(h.problems, func(p problem) bool { return p.owner == owner })
	if err != nil {
		h.problems = append(h.problems, problem{owner, err.Error()})
	}
	if state := h.state(); h.report != nil && state != h.reported {
		h.reported = state
		h.report(state)
	}
}

func (h *health) state() pluginapi.LinkState {
	if len(h.problems) == 0 {
		return pluginapi.LinkState{Up: true}
	}
	return pluginapi.LinkState{Reason: h.problems[len(h.problems)-1].reason}
}
