// SPDX-License-Identifier: Apache-2.0

package admin

import (
	"net/http"

	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/host/internal/health/diagnosis"
)

// Readiness is the response of /readyz.
type Readiness struct {
	Ready bool       `json:"ready"`
	State host.State `json:"state"`
	// Reasons lists why the host is not ready, and warnings such as stalls and failing
	// destinations, which leave it ready.
	Reasons []string `json:"reasons"`
	// Problems is [host.Health.Problems], without the errors of handlers. It is set only for
	// /readyz?verbose.
	Problems []host.Problem `json:"problems,omitempty"`
}

// Status is the response of /api/v1/status.
type Status struct {
	host.Health
	Reasons  []string `json:"reasons"`             // as in [Readiness]
	Notices  []Notice `json:"notices,omitempty"`   // what the console and "longshore status" show below the problems
	Journal  bool     `json:"journal"`             // true if the API can list retries and dead letters
	Name     string   `json:"name,omitempty"`      // [Options.Name]
	ReadOnly bool     `json:"read_only,omitempty"` // true if the request used [Options.ReadToken]
	Redacted []string `json:"redacted,omitempty"`  // [Options.Redact]
	User     string   `json:"user,omitempty"`      // the user who sent the request, as named by one of [Options.Proxies]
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

func readyz(h *host.Host, hidden redaction) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		health, code := h.Health(), http.StatusOK
		if !health.Ready {
			code = http.StatusServiceUnavailable
		}
		body := Readiness{Ready: health.Ready, State: health.State, Reasons: reasons(health, hidden)}
		if r.URL.Query().Has("verbose") {
			body.Problems = mapSlice(health.Problems, withoutToken)
		}
		writeJSON(w, code, body)
	}
}

// withoutToken returns the parts of a problem that may be shown without a token. A handler's error can
// quote a message, so Error is kept only for the kinds of problem whose errors /readyz shows anyway.
func withoutToken(p host.Problem) host.Problem {
	switch diagnosis.Kind(p.Kind) {
	case diagnosis.Journal, diagnosis.JournalStalled, diagnosis.Pool, diagnosis.Plugin, diagnosis.Broker, diagnosis.BrokerStalled,
		diagnosis.SubscriptionDown, diagnosis.Destination, diagnosis.Registry, diagnosis.Stopping:
	case diagnosis.Lock: // Impact and Advice would reveal another program's database session and table
		p.Impact, p.Advice = "Messages wait for the lock.", "Use the admin token to see the lock and its holder."
	default:
		p.Error = ""
	}
	if p.MessageID != "" {
		p.MessageID, p.Impact = "", "Use the admin token to see the message's ID."
	}
	return p
}
