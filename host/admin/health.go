// SPDX-License-Identifier: Apache-2.0

package admin

import (
	"fmt"
	"net/http"

	"github.com/longshore-go/longshore/host"
)

// Readiness is the response of /readyz.
type Readiness struct {
	Ready bool       `json:"ready"`
	State host.State `json:"state"`
	// Reasons lists why the host is not ready. For a ready host it lists warnings.
	Reasons []string `json:"reasons"`
}

// Status is the response of /api/v1/status.
type Status struct {
	host.Health
	Reasons  []string `json:"reasons"`             // as in [Readiness]
	Journal  bool     `json:"journal"`             // true if the API can list retries and dead letters
	Name     string   `json:"name,omitempty"`      // [Options.Name]
	ReadOnly bool     `json:"read_only,omitempty"` // true if the request used [Options.ReadToken]
}

// livez returns the liveness handler. It ignores plugins and brokers, because
// restarting the host would not repair them. Health takes the engine's locks, so the
// check times out if the host is deadlocked.
func livez(h *host.Host) http.HandlerFunc {
	return func(w http.ResponseWriter, _ *http.Request) {
		state, code := h.Health().State, http.StatusOK
		if state == host.StateStopped {
			code = http.StatusInternalServerError
		}
		writeJSON(w, code, map[string]host.State{"state": state})
	}
}

func readyz(h *host.Host) http.HandlerFunc {
	return func(w http.ResponseWriter, _ *http.Request) {
		health, code := h.Health(), http.StatusOK
		if !health.Ready {
			code = http.StatusServiceUnavailable
		}
		writeJSON(w, code, Readiness{Ready: health.Ready, State: health.State, Reasons: reasons(health)})
	}
}

func reasons(h host.Health) []string {
	all := []string{}
	add := func(reason string, details ...string) {
		for _, d := range details {
			if d != "" {
				reason += ": " + d
			}
		}
		all = append(all, reason)
	}
	if h.State != host.StateServing {
		add(fmt.Sprintf("host is %s", h.State), h.Reason)
	} else if h.Reason != "" {
		add(h.Reason)
	}
	for _, e := range h.Endpoints {
		if e.State != host.EndpointUp {
			add(fmt.Sprintf("endpoint %s is %s", e.Name, e.State), e.Reason, e.Panic)
			continue // its subscriptions would repeat the reason
		}
		for _, s := range e.Subscriptions {
			if s.Reason != "" {
				add(fmt.Sprintf("subscription %s on %s is %s", s.Name, e.Name, s.State), s.Reason)
			}
		}
	}
	return all
}
