// SPDX-License-Identifier: Apache-2.0

package feed

import (
	"slices"
	"sync"
)

// problems holds the reasons why partitions cannot be read. The oldest is reported for the subscription.
type problems struct {
	mu     sync.Mutex
	list   []problem
	report func(error) // reports the problem to the host; nil until ReportProblem is called
}

type problem struct {
	partition *partition
	why       error
}

// ReportProblem implements pluginapi.ProblemReporter.
func (f *Feed) ReportProblem(report func(error)) {
	ps := &f.problems
	ps.mu.Lock()
	defer ps.mu.Unlock()
	ps.report = report
	ps.notify()
}

// add records or updates a partition's problem.
func (ps *problems) add(p *partition, why error) {
	ps.mu.Lock()
	defer ps.mu.Unlock()
	if i := slices.IndexFunc(ps.list, func(other problem) bool { return other.partition == p }); i >= 0 {
		ps.list[i].why = why
	} else {
		ps.list = append(ps.list, problem{p, why})
	}
	ps.notify()
}

func (ps *problems) remove(p *partition) {
	ps.mu.Lock()
	defer ps.mu.Unlock()
	ps.list = slices.DeleteFunc(ps.list, func(other problem) bool { return other.partition == p })
	ps.notify()
}

// notify reports the oldest problem. The caller holds the lock, which keeps reports in order.
func (ps *problems) notify() {
	switch {
	case ps.report == nil:
	case len(ps.list) == 0:
		ps.report(nil)
	default:
		ps.report(ps.list[0].why)
	}
}
