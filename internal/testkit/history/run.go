// SPDX-License-Identifier: Apache-2.0

package history

import "slices"

// run is one run of the handler for one message.
type run struct {
	*message
	process string
	batch   int
	// The positions of the run's Started event, and of the Finished or Killed event that ended it.
	// If neither did, end is the length of the history.
	start, end int
}

// call identifies the handler call of a run. The runs of a batch share one call, and so one worker.
type call struct{ batch, start int }

func (r *run) call() call {
	if r.batch != 0 {
		return call{batch: r.batch}
	}
	return call{start: r.start}
}

func countCalls(runs []*run) int {
	calls := map[call]bool{}
	for _, r := range runs {
		calls[r.call()] = true
	}
	return len(calls)
}

// findRuns pairs each Started event with the event that ends its run. It returns the positions of the Finished
// events whose runs were in progress while their process was frozen.
func (c *checker) findRuns(byName map[string]*message) (frozenRuns map[int]bool) {
	type process struct {
		active   []*run
		frozen   bool
		thawedAt int
	}
	processes, frozenRuns := map[string]*process{}, map[int]bool{}
	for i, e := range c.events {
		p := processes[e.Process]
		if p == nil {
			p = &process{}
			processes[e.Process] = p
		}
		m := byName[e.Message]
		switch {
		case e.Kind == Killed:
			for _, r := range p.active {
				r.end = i
			}
			delete(processes, e.Process)
		case e.Kind == Frozen:
			p.frozen = true
		case e.Kind == Thawed && p.frozen:
			p.frozen, p.thawedAt = false, i
		case e.Kind == Started:
			r := &run{message: m, process: e.Process, batch: e.Batch, start: i, end: len(c.events)}
			p.active, m.runs, c.runs = append(p.active, r), append(m.runs, r), append(c.runs, r)
		case e.Kind == Finished:
			n := slices.IndexFunc(p.active, func(r *run) bool { return r.message == m && r.batch == e.Batch })
			if n < 0 {
				continue
			}
			p.active[n].end = i
			frozenRuns[i] = p.frozen || p.active[n].start < p.thawedAt
			p.active = slices.Delete(p.active, n, n+1)
		}
	}
	return frozenRuns
}
