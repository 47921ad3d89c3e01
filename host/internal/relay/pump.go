// SPDX-License-Identifier: Apache-2.0

package relay

import (
	"context"
	"maps"
	"slices"
	"sync/atomic"
	"time"

	"github.com/longshore-go/longshore/host/internal/shared"
	"github.com/longshore-go/longshore/internal/backoff"
)

const (
	// pollInterval is the longest wait from a commit to its publish. Polling works through
	// PgBouncer, and unlike NOTIFY it does not serialize the application's commits.
	// Only a backlog is read more often, because a read costs much more than a message does.
	pollInterval = 40 * time.Millisecond
	// idleInterval is how often a replica that is not the relay looks whether it has become it.
	idleInterval  = 200 * time.Millisecond
	errorInterval = time.Second
	storeTimeout  = 30 * time.Second
	// stopTimeout bounds the wait for receipts at shutdown. A missing one costs only a duplicate.
	stopTimeout = 5 * time.Second
	// maxLanes is how many destinations of an endpoint are published side by side.
	maxLanes = 64
	// maxResting bounds the lanes that wait for their destination. Further ones are tried again
	// each time that their turn comes.
	maxResting = 1024
)

// restDelays spaces out the tries of a lane whose destination is failing.
var restDelays = backoff.Sequence{First: 100 * time.Millisecond, Limit: 5 * time.Second, Jitter: 0.25}

// pump relays one endpoint. Each lane that it reads has a goroutine.
type pump struct {
	Endpoint
	r       *Relay
	results chan result
	err     atomic.Pointer[error]
	chains  atomic.Uint64 // the latest chain's ID

	// Used by run alone.
	busy     map[int64]struct{} // lanes that are being published or recorded
	finished []int64            // of those, the ones to record
	done     []shared.Outgoing  // their messages
	resting  map[int64]*rest
	nextRead time.Time // zero if messages are probably waiting
}

// rest is the wait of a lane for its destination. It leaves the lane's place to another one.
type rest struct {
	delays backoff.Sequence
	until  time.Time
}

type result struct {
	lane    int64
	done    []shared.Outgoing
	waits   bool // an outage has stopped the lane
	backlog bool // the lane probably has more messages
}

func newPump(r *Relay, e Endpoint) *pump {
	return &pump{Endpoint: e, r: r, results: make(chan result, maxLanes), busy: make(map[int64]struct{}), resting: make(map[int64]*rest)}
}

// leads reports whether this replica is the endpoint's relay.
func (p *pump) leads() bool {
	view := p.r.Store.View()
	return p.r.running.Err() == nil && view.Lease.Valid() && slices.Contains(view.Relays, p.Name)
}

func (p *pump) run() {
	timer := time.NewTimer(0)
	defer timer.Stop()
	stop := p.r.running.Done()
	for {
		wait, err := p.round()
		results := p.results
		p.err.Store(nil)
		if err != nil && p.r.running.Err() == nil {
			p.err.Store(&err)
			wait, results = errorInterval, nil
		}
		if stop == nil && (len(p.busy) == 0 || err != nil) {
			return
		}
		timer.Reset(wait)
		select {
		case r := <-results:
			p.note(r)
		case <-timer.C:
		case <-stop:
			stop = nil
		case <-p.r.open.Done():
			return
		}
		for len(p.results) > 0 {
			p.note(<-p.results)
		}
	}
}

func (p *pump) note(r result) {
	p.finished, p.done = append(p.finished, r.lane), append(p.done, r.done...)
	if r.backlog {
		p.nextRead = time.Time{}
	}
	if len(r.done) > 0 {
		delete(p.resting, r.lane)
	}
	if r.waits && p.resting[r.lane] == nil && len(p.resting) < maxResting {
		p.resting[r.lane] = &rest{delays: restDelays}
	}
	if rest := p.resting[r.lane]; rest != nil {
		rest.until = time.Now().Add(rest.delays.Next())
	}
}

// skippedLanes returns the lanes that must not be read now.
func (p *pump) skippedLanes() []int64 {
	lanes := slices.Collect(maps.Keys(p.busy))
	for lane, rest := range p.resting {
		switch over := time.Since(rest.until); {
		case over < 0:
			lanes = append(lanes, lane)
		case over > time.Minute: // it has not been read since, so it is empty
			delete(p.resting, lane)
		}
	}
	return lanes
}

// round records the finished lanes, starts new ones, and returns when to look again.
func (p *pump) round() (time.Duration, error) {
	ctx, cancel := context.WithTimeout(p.r.open, storeTimeout)
	defer cancel()
	if len(p.done) > 0 {
		if err := p.r.Store.SettleOutbox(ctx, p.done); err != nil {
			return 0, err
		}
	}
	for _, lane := range p.finished {
		delete(p.busy, lane)
	}
	p.finished, p.done = nil, nil
	if down, _ := p.Window.Outage(); down || !p.leads() || len(p.busy) == maxLanes {
		return idleInterval, nil
	}
	if wait := time.Until(p.nextRead); wait > 0 {
		return wait, nil
	}
	p.nextRead = time.Now().Add(pollInterval)
	lanes, more, err := p.r.Store.ReadOutbox(ctx, p.Name, p.skippedLanes(), maxLanes-len(p.busy))
	for _, messages := range lanes {
		p.busy[messages[0].Lane] = struct{}{}
	}
	for _, messages := range lanes {
		l := &lane{p: p, id: messages[0].Lane, width: p.widthOf(messages[0].Lane)}
		p.r.goroutines.Go(func() { p.results <- l.publish(messages) })
	}
	if more {
		p.nextRead = time.Time{}
		return 0, err
	}
	return pollInterval, err
}

// widthOf returns how many messages a lane may have in flight. The lanes share a part of the
// window, so that a backlog does not delay the service's other publishes. One message is enough
// to find out whether a failing destination works again.
func (p *pump) widthOf(lane int64) int {
	if p.resting[lane] != nil {
		return 1
	}
	return max(p.Window.Reserved()/len(p.busy), 1)
}
