// SPDX-License-Identifier: Apache-2.0

package driver

import (
	"sync"

	"github.com/longshore-go/longshore/pluginapi"
)

// health holds the problem of the connection or of one subscription, and reports its changes.
type health struct {
	mu      sync.Mutex
	problem error       // nil while healthy
	report  func(error) // is called with each change; must not block
}

// reportTo passes the current problem, and every later change, to the callback.
func (h *health) reportTo(report func(error)) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.report = report
	report(h.problem)
}

// set replaces the problem. A nil err clears it.
func (h *health) set(err error) {
	h.mu.Lock()
	defer h.mu.Unlock()
	changed := linkState(err) != linkState(h.problem)
	h.problem = err
	if changed && h.report != nil {
		h.report(err)
	}
}

func linkState(problem error) pluginapi.LinkState {
	if problem == nil {
		return pluginapi.LinkState{Up: true}
	}
	return pluginapi.LinkState{Reason: problem.Error()}
}
