// SPDX-License-Identifier: Apache-2.0

package host

import (
	"sync"
	"time"

	"github.com/longshore-go/longshore/host/internal/assembly/durable"
	"github.com/longshore-go/longshore/host/internal/health/diagnosis"
)

// problemWatch is what a run remembers in order to find problems. Its lock also guards the trends
// of the endpoints and subscriptions.
type problemWatch struct {
	mu      sync.Mutex
	memory  diagnosis.Memory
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

// diagnose completes the snapshot of a serving host, and returns this replica's causes.
func (r *run) diagnose(h *Health, stored *durable.Status) []diagnosis.Finding {
	facts := diagnosis.Facts{Serving: r.serving(), Stalls: r.stalls.Stalls(), Inbox: r.subscriptions((*servedSubscription).hasInbox)}
	facts.Replica, facts.Others = stored.Reports()
	var result diagnosis.Result
	r.problems.mu.Lock()
	f := finder{run: r, health: h}
	facts.Findings = f.findAll(stored)
	facts.Now = time.Now()
	result, r.problems.memory = diagnosis.Derive(facts, r.problems.memory)
	r.problems.mu.Unlock()

	h.Ready = result.Ready
	h.setProblems(result.Problems)
	for _, s := range facts.Stalls {
		h.Stalls = append(h.Stalls, Stall{
			WaitsFor: s.For, Endpoint: s.Endpoint, Subscription: s.Subscription, Destination: s.Destination, Reason: s.Text(), Since: s.Since,
		})
	}
	for i, a := range r.endpoints {
		for j, s := range a.subs {
			h.Endpoints[i].Subscriptions[j].Problem = string(diagnosis.HoldingUp(result.Causes, a.config.To(s.config.name)))
		}
	}
	return result.Causes
}

// addLifecycleProblem explains why a host that has started or stopped is not ready.
func (h *Health) addLifecycleProblem() {
	f := diagnosis.Finding{Kind: diagnosis.Stopping, Since: h.Since, Error: h.Reason, Critical: h.Reason != ""}
	if h.State == StateStarting {
		f.Kind = diagnosis.Starting
	}
	h.setProblems(diagnosis.List([]diagnosis.Report{{Findings: []diagnosis.Finding{f}}}))
}

func (h *Health) setProblems(all []diagnosis.Problem) {
	for _, p := range all {
		h.Problems = append(h.Problems, Problem(p))
	}
}
