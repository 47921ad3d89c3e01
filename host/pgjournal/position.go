// SPDX-License-Identifier: Apache-2.0

package pgjournal

import (
	"cmp"
	"maps"
	"math"
	"slices"
	"strings"
	"sync"
	"time"
)

const (
	// maxListedLanes limits the lanes that a position tracks. With more, reads start at the beginning.
	maxListedLanes = 4096
	// The position advances (a step) after this much time, or after this many new IDs. Each step queries
	// pg_locks, but longer gaps make each read scan more deleted rows.
	stepInterval = 200 * time.Millisecond
	stepIDs      = 1000
	// passAfter is how long the position waits for an open transaction before moving past it. After that,
	// every read must query pg_locks, and the newer rows are read again when the transaction ends.
	passAfter = 500 * time.Millisecond
)

// position remembers up to which ID a service's outbox is empty. While any session holds a snapshot,
// as a backup does, PostgreSQL keeps deleted rows, and a read from the start would scan them all.
//
// Each lane has a floor: an ID up to which it has no messages. For lanes that are not in floors, that
// is the position's own ID. A transaction that was still open when the position moved past it may
// commit lower IDs, so the position rewinds when such a transaction ends.
type position struct {
	mu sync.Mutex
	progress
	rewinds int // counts rewinds and resets, so that results from before one are ignored
}

// progress is the part of a position that a reset forgets.
type progress struct {
	epoch    outboxEpoch
	id       int64
	floors   map[laneID]int64
	complete bool // the latest scan has listed every lane that has messages

	drawn     int64             // the highest allocated ID at the latest scan
	stepped   int64             // the highest allocated ID at the latest step
	steppedAt time.Time         // the time of the latest step
	settled   int64             // IDs up to here are committed, rolled back, or held by a writer older than passAfter
	writers   map[string]writer // the open writers, by virtual transaction ID
}

type laneID struct {
	endpoint string
	lane     int64
}

// writer is a transaction that has locked the outbox for writing.
type writer struct {
	floor int64 // all IDs that it inserts are higher than this
	since time.Time
}

// mark is a copy of a position's state, for one query.
type mark struct {
	epoch   outboxEpoch // zero if the query starts at the beginning
	id      int64
	lanes   []laneID // in order
	floors  []int64
	passed  map[string]writer
	rewinds int
}

// reset forgets everything.
func (p *position) reset() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.progress = progress{}
	p.rewinds++
}

func (p *position) isComplete() bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.complete
}

// mark returns the state of the listed lanes that match.
func (p *position) mark(matches func(laneID) bool) mark {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.markOf(slices.DeleteFunc(slices.Collect(maps.Keys(p.floors)), func(l laneID) bool { return !matches(l) }))
}

func everyLane(laneID) bool { return true }

// markLanes returns the state of the given lanes, whether or not they are listed.
func (p *position) markLanes(lanes []laneID) mark {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.markOf(lanes)
}

func (p *position) markOf(lanes []laneID) mark {
	slices.SortFunc(lanes, func(a, b laneID) int {
		return cmp.Or(strings.Compare(a.endpoint, b.endpoint), cmp.Compare(a.lane, b.lane))
	})
	m := mark{epoch: p.epoch, id: p.id, lanes: lanes, floors: make([]int64, len(lanes)), passed: maps.Clone(p.writers), rewinds: p.rewinds}
	maps.DeleteFunc(m.passed, func(_ string, w writer) bool { return w.floor >= p.id })
	for i, l := range lanes {
		floor, listed := p.floors[l]
		if !listed {
			floor = p.id
		}
		m.floors[i] = floor
	}
	return m
}

// raise raises the lanes' floors after a query from m. firsts has each lane's first ID, or 0 if empty.
func (p *position) raise(m mark, firsts map[laneID]int64) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if m.rewinds != p.rewinds {
		return
	}
	for l, first := range firsts {
		floor, listed := p.floors[l]
		switch {
		case !listed:
		case first == 0 && m.id == p.id: // if the position has moved, the lane may have a newer message
			delete(p.floors, l)
		default:
			p.floors[l] = max(floor, min(cmp.Or(first, math.MaxInt64)-1, m.id))
		}
	}
}

// beginScan returns the first request of a scan.
func (p *position) beginScan() scanRequest {
	p.mu.Lock()
	defer p.mu.Unlock()
	behind := p.drawn - p.settled
	step := behind >= stepIDs || behind > 0 && time.Since(p.steppedAt) >= stepInterval || len(p.markOf(nil).passed) > 0
	return scanRequest{after: p.id, step: step, list: p.hasRoom(), rewinds: p.rewinds}
}

func (p *position) hasRoom() bool { return p.epoch != outboxEpoch{} && len(p.floors) < maxListedLanes }

// advance applies the result of a request. It returns the next one, unless the scan has ended.
func (p *position) advance(r scanRequest, o observation, page arrivals) (next scanRequest, more bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if o.epoch != p.epoch || o.drawn < p.drawn {
		p.progress = progress{epoch: o.epoch, drawn: o.drawn, floors: make(map[laneID]int64)}
		p.rewinds++
		return next, false
	}
	p.drawn = o.drawn
	if r.step {
		p.step(o)
	}
	next, p.complete = scanRequest{after: p.id, list: true, rewinds: p.rewinds}, false
	if !r.list || r.rewinds != p.rewinds {
		return next, p.hasRoom()
	}
	for _, l := range page.lanes {
		if _, listed := p.floors[l]; !listed {
			p.floors[l] = p.id
		}
	}
	if r.after == p.id { // a later page must not advance the position: earlier pages may have missed commits
		p.id = max(p.id, min(p.settled, page.end))
	}
	next.after, p.complete = page.end, page.end == math.MaxInt64
	return next, !p.complete && p.hasRoom()
}

// step updates p.settled and p.writers. o.drawn was read before o.writers, so a transaction that is
// not in o.writers has either ended or will get higher IDs.
func (p *position) step(o observation) {
	now, writers := time.Now(), make(map[string]writer, len(o.writers))
	for name, w := range p.writers {
		if !o.writers[name] && w.floor < p.id {
			p.rewind(w.floor)
		}
	}
	p.settled = o.drawn
	for name := range o.writers {
		w, known := p.writers[name]
		if !known {
			w = writer{floor: p.stepped, since: now}
		}
		if now.Sub(w.since) < passAfter {
			p.settled = min(p.settled, w.floor)
		}
		writers[name] = w
	}
	p.stepped, p.steppedAt, p.writers = o.drawn, now, writers
}

func (p *position) rewind(id int64) {
	p.id = id
	p.rewinds++
	for l, floor := range p.floors {
		p.floors[l] = min(floor, id)
	}
}

// holds reports whether a query from m cannot have missed a message. o must be read after the query.
func (m *mark) holds(o observation) bool {
	for name := range m.passed {
		if !o.writers[name] {
			return false
		}
	}
	return m.id == 0 || m.epoch == o.epoch && m.id <= o.drawn
}

// retreat lowers m so that a query that may have missed messages can be repeated. It goes below the
// floors of all passed writers at once, so a query is repeated at most twice however many of them end.
func (m *mark) retreat() {
	if len(m.passed) == 0 {
		m.id = 0
	}
	for _, w := range m.passed {
		m.id = min(m.id, w.floor)
	}
	for i, floor := range m.floors {
		m.floors[i] = min(floor, m.id)
	}
	m.passed = nil
}

// columns returns the endpoints and numbers of m's lanes as parameters of a query.
func (m *mark) columns() (endpoints [][]byte, lanes []int64) {
	endpoints, lanes = make([][]byte, len(m.lanes)), make([]int64, len(m.lanes))
	for i, l := range m.lanes {
		endpoints[i], lanes[i] = []byte(l.endpoint), l.lane
	}
	return endpoints, lanes
}
