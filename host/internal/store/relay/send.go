// SPDX-License-Identifier: Apache-2.0

package relay

import (
	"cmp"
	"slices"
	"time"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host/internal/pluginio/publish"
	"github.com/longshore-go/longshore/host/internal/store/shared"
	"github.com/longshore-go/longshore/internal/fate"
	"github.com/longshore-go/longshore/internal/journal/stored"
)

// errSilent is the fault for a key's messages that are not tried, because their destination does not answer.
var errSilent = &core.Fault{Code: core.FaultTimeout, Transient: true, Message: "the destination has not confirmed earlier messages yet"}

// send publishes one message, or several as a chain, and returns their outcomes. It tries until an
// outage or the publish timeout, or until this replica stops being the relay.
func (l *lane) send(messages ...*stored.Outgoing) []publish.Outcome {
	p := l.p
	if shared.IsKeyLane(l.id) && l.silent[messages[0].Copy.To.Name] {
		return []publish.Outcome{{Result: fate.ResultTransient, Outage: true, Blame: publish.BlameDestination, Fault: errSilent}}
	}
	f := &flight{messages: messages, tasks: make([]*publish.Task, len(messages)), began: time.Now()}
	outcomes := make([]publish.Outcome, len(messages))
	ended := make(chan struct{}, len(messages))
	chain := p.chains.Add(1)
	for i, m := range messages {
		t := &publish.Task{
			Window: p.Window, Endpoint: p.Name, Clock: p.r.Clock, Message: stored.FrameOf(&m.Copy),
			ResendUnknown: true, LeaveOutages: true, Deadline: f.began.Add(p.r.PublishTimeout), QueueTimeout: p.r.PublishTimeout,
			Done: func(o publish.Outcome) {
				outcomes[i] = o
				ended <- struct{}{}
			},
		}
		t.Message.DedupID = cmp.Or(m.Copy.DedupID, m.Token)
		if len(messages) > 1 {
			t.Message.Chain, t.Message.ChainIndex = chain, uint64(i)
		}
		f.tasks[i] = t
	}
	if p.r.running.Err() != nil || p.moving() || !p.role.lasts(l.term) || !l.term.add(f) {
		return slices.Repeat([]publish.Outcome{{Result: fate.ResultCut}}, len(messages))
	}
	for _, t := range f.tasks {
		t.Start()
	}
	p.r.await(f.tasks, ended)
	l.term.remove(f, outcomes)
	return outcomes
}

// await returns once each task has signaled its end.
func (r *Relay) await(tasks []*publish.Task, ended <-chan struct{}) {
	stopped, abandoned := r.running.Done(), r.open.Done()
	for missing := len(tasks); missing > 0; {
		select {
		case <-ended:
			missing--
		case <-stopped:
			stopped = nil
			interrupt(tasks)
		case <-abandoned:
			abandoned = nil
			for _, t := range tasks {
				t.Abandon()
			}
		}
	}
}
