// SPDX-License-Identifier: Apache-2.0

package relay

import (
	"slices"
	"time"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host/internal/publish"
	"github.com/longshore-go/longshore/host/internal/shared"
)

// send publishes one message, or several as a chain, and returns their outcomes. It tries until an
// outage or the publish timeout, or until this replica is no longer the relay.
func (p *pump) send(messages ...*shared.Outgoing) []publish.Outcome {
	if !p.leads() {
		return slices.Repeat([]publish.Outcome{{Result: core.ResultCut}}, len(messages))
	}
	outcomes := make([]publish.Outcome, len(messages))
	tasks := make([]*publish.Task, len(messages))
	ended := make(chan struct{}, len(messages))
	deadline := time.Now().Add(p.r.PublishTimeout)
	chain := p.chains.Add(1)
	for i, m := range messages {
		t := &publish.Task{
			Window: p.Window, Endpoint: p.Name, Clock: p.r.Clock, Message: m.Out,
			ResendUnknown: true, LeaveOutages: true, Deadline: deadline,
			Done: func(o publish.Outcome) {
				outcomes[i] = o
				ended <- struct{}{}
			},
		}
		if len(messages) > 1 {
			t.Message.Chain, t.Message.ChainIndex = chain, uint64(i)
		}
		tasks[i] = t
		t.Start()
	}
	p.await(tasks, ended)
	return outcomes
}

// await returns once each task has signaled its end.
func (p *pump) await(tasks []*publish.Task, ended <-chan struct{}) {
	check := time.NewTicker(idleInterval)
	defer check.Stop()
	closed := p.r.open.Done()
	for missing := len(tasks); missing > 0; {
		select {
		case <-ended:
			missing--
		case <-check.C:
			if p.leads() {
				continue
			}
			for _, t := range tasks {
				t.Interrupt(core.ResultCut)
			}
		case <-closed:
			closed = nil
			for _, t := range tasks {
				t.Abandon()
			}
		}
	}
}
