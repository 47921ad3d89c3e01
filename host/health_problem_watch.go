// SPDX-License-Identifier: Apache-2.0

package host

import (
	"sync"

	"github.com/longshore-go/longshore/host/internal/diagnosis"
	"github.com/longshore-go/longshore/host/internal/durable"
)

// problemWatch is what a run remembers in order to find problems. Its lock also guards the trends
// of the endpoints and subscriptions.
type problemWatch struct {
	mu      sync.Mutex
	onsets  diagnosis.Onsets
	sampled chan struct{} // has room for one signal to shareProblems
}

type endpointTrends struct{ lost, restarts diagnosis.Burst }

type subscriptionTrends struct {
	failures      diagnosis.Failures
	lost, dropped diagnosis.Burst
	backlog       diagnosis.Growth
}

// sampleProblems counts the recent failures. Call it every stall.Interval.
func (r *run) sampleProblems() {
	r.problems.mu.Lock()
	for _, s := range r.subs {
		s.trends.failures.Sample(s.consumer.Calls())
	}
	r.problems.mu.Unlock()
	select {
	case r.problems.sampled <- struct{}{}:
	default:
	}
}

// shareProblems passes this replica's problems to the journal after each sample, until the run ends.
// It has its own goroutine, so that a disk that hangs cannot stop the sampling.
func (r *run) shareProblems() {
	for {
		select {
		case <-r.problems.sampled:
			_, causes := r.host.snapshot()
			r.durable.ShareProblems(diagnosis.Encode(causes))
		case <-r.lifetime.Done():
			return
		}
	}
}

// addProblems completes the snapshot of a serving host, and returns this replica's causes.
func (r *run) addProblems(h *Health, stored *durable.Status) []diagnosis.Finding {
	r.problems.mu.Lock()
	f := finder{run: r, health: h}
	causes := diagnosis.Causes(r.problems.onsets.Lasting(f.findAll(stored)))
	r.problems.mu.Unlock()
	h.setProblems(stored.Reports(causes))
	for i, a := range r.endpoints {
		for j, s := range a.subs {
			h.Endpoints[i].Subscriptions[j].Problem = string(diagnosis.HoldingUp(causes, a.config.To(s.config.name)))
		}
	}
	return causes
}

// addLifecycleProblem explains why a host that has started or stopped is not ready.
func (h *Health) addLifecycleProblem() {
	f := diagnosis.Finding{Kind: diagnosis.Stopping, Since: h.Since, Error: h.Reason, Critical: h.Reason != ""}
	if h.State == StateStarting {
		f.Kind = diagnosis.Starting
	}
	h.setProblems([]diagnosis.Report{{Findings: []diagnosis.Finding{f}}})
}

func (h *Health) setProblems(reports []diagnosis.Report) {
	for _, p := range diagnosis.List(reports) {
		h.Problems = append(h.Problems, Problem(p))
	}
}
