// SPDX-License-Identifier: Apache-2.0

package host

import (
	"sync"
	"time"

	"github.com/longshore-go/longshore/host/internal/assembly/durable"
	"github.com/longshore-go/longshore/host/internal/health/diagnosis"
	"github.com/longshore-go/longshore/host/internal/health/stall"
	"github.com/longshore-go/longshore/internal/base/monitor"
)

// problemWatch holds the state with which a run detects problems. Its lock also guards the trends
// fields of the endpoints and subscriptions.
type problemWatch struct {
	mu      sync.Mutex
	sample  stall.Sample // the latest sample of waiting work
	memory  diagnosis.Memory
	result  diagnosis.Result // the latest diagnosis
	news    diagnosis.News   // what the latest snapshot has for the other replicas
	log     diagnosis.Log    // logs when problems begin and end; used only by sampleProblems, without mu
	sampled chan struct{}    // wakes shareProblems; capacity 1
}

type endpointTrends struct{ lost, restarts diagnosis.Burst }

type subscriptionTrends struct {
	failures      diagnosis.Failures
	lost, dropped diagnosis.Burst
	backlog       diagnosis.Growth
	spool         diagnosis.Growth
}

// sampleProblems diagnoses the waiting work and the recent failures. Call it every stall.Interval.
func (r *run) sampleProblems(waits []stall.Wait) {
	r.problems.mu.Lock()
	earlier := r.problems.memory.Samples
	r.problems.sample = stall.Sample{At: time.Now(), Waits: waits}
	for _, s := range r.subs {
		s.trends.failures.Sample(s.consumer.Calls())
	}
	r.problems.mu.Unlock()

	r.host.Health() // call Health to diagnose the new sample, because the application may never call it
	samples, result := r.problems.latest()
	samples.LogChanges(r.log, earlier)
	if r.serving() { // do not log problems as beginning or ending during shutdown
		r.problems.log.Update(r.log, &result)
	}
	monitor.Signal(r.problems.sampled)
}

func (w *problemWatch) latest() (stall.History, diagnosis.Result) {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.memory.Samples, w.result
}

func (w *problemWatch) encode() []byte {
	w.mu.Lock()
	causes, news := w.result.Causes, w.news
	w.mu.Unlock()
	return diagnosis.Encode(causes, news)
}

// shareProblems passes this replica's problems and sources to the journal after each sample, until the run ends.
// It has its own goroutine, so that a disk that hangs cannot stop the sampling.
func (r *run) shareProblems() {
	for {
		select {
		case <-r.problems.sampled:
			r.durable.ShareProblems(r.problems.encode())
			r.durable.Sources().Wake() // refresh the journal's list of sources; an unshared journal has no heartbeat to trigger that
		case <-r.lifetime.Done():
			return
		}
	}
}

// diagnose adds the current problems to the health snapshot of a serving host.
func (r *run) diagnose(h *Health, stored *durable.Status) {
	facts := diagnosis.Facts{Serving: r.serving(), Inbox: r.subscriptions((*servedSubscription).hasInbox)}
	facts.Replica, facts.Others = stored.Reports()
	news := r.addPending(h, stored, facts.Others)
	var result diagnosis.Result
	r.problems.mu.Lock()
	f := finder{run: r, health: h}
	facts.Findings = f.findAll(stored)
	facts.Sample = r.problems.sample
	facts.Now = time.Now()
	result, r.problems.memory = diagnosis.Derive(facts, r.problems.memory)
	r.problems.result, r.problems.news = result, news
	r.problems.mu.Unlock()

	h.Ready = result.Ready
	h.Problems = result.Problems
	for _, s := range result.Stalls {
		h.Stalls = append(h.Stalls, Stall{
			WaitsFor: s.For, Endpoint: s.Endpoint, Subscription: s.Subscription, Destination: s.Destination, Reason: s.Text(), Since: s.Since,
		})
	}
	for i, a := range r.endpoints {
		for j, s := range a.subs {
			h.Endpoints[i].Subscriptions[j].Problem = string(diagnosis.HoldingUp(result.Causes, a.config.To(s.config.name)))
		}
	}
}

// addLifecycleProblem adds a problem that says why a starting, stopping or stopped host is not ready.
func (h *Health) addLifecycleProblem() {
	f := diagnosis.Finding{Kind: diagnosis.Stopping, Since: h.Since, Error: h.Reason, Critical: h.Reason != ""}
	if h.State == StateStarting {
		f.Kind = diagnosis.Starting
	}
	h.Problems = diagnosis.List([]diagnosis.Report{{Findings: []diagnosis.Finding{f}}})
}
