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
	// maxListedLanes limits the ordered groups of messages (lanes) that a position tracks. With more, each read
	// scans from the lowest ID.
	maxListedLanes = 4096
	// The position is advanced after this much time, or after this many new IDs; see position.step. Each step
	// queries pg_locks, but rarer steps make each read scan more deleted rows.
	stepInterval = 200 * time.Millisecond
	stepIDs      = 1000
	// passAfter is how long the position waits for an open transaction before moving past it. After that,
	// every read must query pg_locks, and the newer rows are read again when the transaction ends.
	passAfter = 500 * time.Millisecond
)

// position remembers up to which ID a service's outbox is empty. While any session holds a snapshot,
// as a backup does, PostgreSQL keeps deleted rows, and a read from the start would scan them all.
//
// A lane is a group of outbox messages that are published in order; see laneOf. Each lane has a floor: an ID
// up to which it has no messages. For lanes that are not in floors, that is the position's own ID. A
// transaction that was still open when the position moved past it may commit lower IDs, so the position
// rewinds when such a transaction ends.
type position struct {
	mu sync.Mutex
	progress
	rewinds int // the number of rewinds and resets, used to ignore the results of queries made before one
}

// progress holds the fields of a position that reset clears.
type progress struct {
	epoch    outboxEpoch
	id       int64
	floors   map[laneID]int64
	complete bool // true if the latest scan reached the end of the outbox

	drawn     int64             // the highest allocated outbox ID at the latest scan
	stepped   int64             // the highest allocated outbox ID when the method step last ran
	steppedAt time.Time         // when the method step last ran
	settled   int64             // every ID up to this one is committed, rolled back, or in a transaction older than passAfter
	writers   map[string]writer // the open transactions that write to the outbox, by virtual transaction ID
}

type laneID struct {
	endpoint string
	lane     int64
}

// writer is a transaction that has locked the outbox for writing.
type writer struct {
	floor int64 // a lower bound: every ID that the transaction inserts is higher
	since time.Time
}

// mark is a snapshot of a position, taken for one outbox query.
type mark struct {
	epoch   outboxEpoch // zero if the query starts at the lowest ID
	id      int64
	lanes   []laneID // the ordered message groups that the query covers, sorted
	floors  []int64
	passed  map[string]writer
	rewinds int
}

// reset clears the position, so that the next read starts at the lowest ID.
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

// mark returns a snapshot of the position, limited to the tracked lanes (ordered message groups) that match.
func (p *position) mark(matches func(laneID) bool) mark {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.markOf(slices.DeleteFunc(slices.Collect(maps.Keys(p.floors)), func(l laneID) bool { return !matches(l) }))
}

func everyLane(laneID) bool { return true }

// markLanes is like mark, for the given lanes, whether or not the position tracks them.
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

// raise records where each lane (ordered message group) now starts, after a query that used the snapshot m.
// firsts maps each lane to its lowest message ID, or to 0 if the lane is empty.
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
		case first == 0 && m.id == p.id: // drop an empty lane, unless the position has moved and the lane may have a newer message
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

// advance applies the result of one scan request. It returns the next request, unless the scan has ended.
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
	if r.after == p.id { // otherwise the IDs between p.id and this page were read too early, and more may have committed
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

// holds reports whether a query that used the snapshot m missed no message. Read o after that query.
func (m *mark) holds(o observation) bool {
	for name := range m.passed {
		if !o.writers[name] {
			return false
		}
	}
	return m.id == 0 || m.epoch == o.epoch && m.id <= o.drawn
}

// retreat lowers m's IDs, so that a query that may have missed messages can be repeated. It goes back to before
// every open transaction that m had skipped. A query is thus repeated at most twice, however many of them end.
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

// columns returns m.lanes as two arrays, for use as query parameters.
func (m *mark) columns() (endpoints [][]byte, lanes []int64) {
	endpoints, lanes = make([][]byte, len(m.lanes)), make([]int64, len(m.lanes))
	for i, l := range m.lanes {
		endpoints[i], lanes[i] = []byte(l.endpoint), l.lane
	}
	return endpoints, lanes
}
