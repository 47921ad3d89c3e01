// SPDX-License-Identifier: Apache-2.0

package relay

import (
	"iter"
	"maps"
	"sync"
	"time"

	"github.com/longshore-go/longshore/host/internal/pluginio/publish"
	"github.com/longshore-go/longshore/internal/base/backoff"
	"github.com/longshore-go/longshore/internal/journal/stored"
)

// maxResting limits how many outbox queues are tracked while their destination fails, at about 1 KB each.
// Any further ones are tried again whenever a read finds them.
const maxResting = 100_000

// restDelays spaces out the tries of an outbox queue whose destination is failing.
var restDelays = backoff.Sequence{First: 100 * time.Millisecond, Limit: 5 * time.Second, Jitter: 0.25}

// rests tracks the outbox queues that an outage has stopped. Their messages wait in the journal, and the
// publish window says when each may be tried again. Only the pump's goroutine may call its methods.
type rests struct {
	window *publish.Window
	lanes  map[int64]*rest

	mu  sync.Mutex
	due []*rest // the outbox queues that may be tried again now
}

// rest is one outbox queue's wait for a failing destination. It lasts until a message leaves that queue.
type rest struct {
	lane   int64
	name   string // the name of the failing destination
	waiter *publish.Waiter
	delays backoff.Sequence
}

func (rs *rests) len() int             { return len(rs.lanes) }
func (rs *rests) has(lane int64) bool  { return rs.lanes[lane] != nil }
func (rs *rests) all() iter.Seq[int64] { return maps.Keys(rs.lanes) }

// note begins, continues or ends an outbox queue's wait for its destination, according to the result of a try.
func (rs *rests) note(tried result) {
	if len(tried.done) > 0 || tried.blocked == nil {
		rs.end(tried.lane, len(tried.done) > 0)
	}
	if tried.blocked == nil {
		return
	}
	m, r := &tried.blocked.Copy.Message, rs.lanes[tried.lane]
	if r != nil && r.name != m.Name { // an operator has redirected or removed the key's blocked message
		rs.end(r.lane, false)
		r = nil
	}
	if r == nil {
		if len(rs.lanes) == maxResting {
			return
		}
		r = &rest{lane: tried.lane, name: m.Name, delays: restDelays}
		r.waiter = rs.window.NewWaiter(m.Name, func() { rs.onTurn(r) })
		rs.lanes[r.lane] = r
	}
	if tried.outage.Blame == publish.BlameDestination {
		r.waiter.ReportOutbox(publish.Head{OutboxID: stored.OutboxID(tried.blocked.ID), MessageID: m.ID(), Fault: tried.outage.Fault})
	}
	r.waiter.Retry(max(r.delays.Next(), rs.window.WaitFor(r.name, true).Backoff))
}

func (rs *rests) onTurn(r *rest) {
	rs.mu.Lock()
	defer rs.mu.Unlock()
	rs.due = append(rs.due, r)
}

// takeDue returns up to n outbox queues that may be tried again. Any others go back to the retry rate limiter.
func (rs *rests) takeDue(n int) (lanes []int64) {
	rs.mu.Lock()
	due := rs.due
	rs.due = nil
	rs.mu.Unlock()
	for _, r := range due {
		switch {
		case rs.lanes[r.lane] != r: // the wait has ended meanwhile
		case len(lanes) < n:
			lanes = append(lanes, r.lane)
		default:
			rs.putBack(r.lane)
		}
	}
	return lanes
}

// putBack requests another retry from the rate limiter, for an outbox queue that could not use its turn.
func (rs *rests) putBack(lane int64) { rs.lanes[lane].waiter.Retry(0) }

// end ends an outbox queue's wait for its destination, if it has one.
func (rs *rests) end(lane int64, succeeded bool) {
	if r := rs.lanes[lane]; r != nil {
		r.waiter.End(succeeded)
		delete(rs.lanes, lane)
	}
}

// clear ends the waits of all outbox queues.
func (rs *rests) clear() {
	for lane := range rs.lanes {
		rs.end(lane, false)
	}
}
