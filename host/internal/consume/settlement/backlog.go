// SPDX-License-Identifier: Apache-2.0

package settlement

import (
	"cmp"
	"fmt"
	"log/slog"
	"time"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host/internal/base/lograte"
	"github.com/longshore-go/longshore/host/internal/health/stall"
	"github.com/longshore-go/longshore/host/internal/store/local"
	"github.com/longshore-go/longshore/host/localretry"
	"github.com/longshore-go/longshore/internal/fate"
	"github.com/longshore-go/longshore/internal/journal/stored"
)

const (
	// MaxBacklog is how many of a subscription's messages may wait in the journal for one failing
	// destination.
	MaxBacklog = 10_000
	// plainRetry is the retry delay of an entry that waits for a destination. It applies if the journal or a replica
	// ignores Awaits, and is short enough that the destination still counts as failing at the next try.
	plainRetry = 30 * time.Second
	// refusedRetry is the time between the probes of a destination that refuses messages.
	refusedRetry = 5 * time.Second
	// A destination that has accepted a message within recentlyAccepted is probably a full queue that is being
	// read. It is probed every busyRetry.
	recentlyAccepted = 10 * time.Second
	busyRetry        = time.Second
)

// backlogs counts a subscription's messages that wait in the journal for failing destinations. At
// MaxBacklog, the subscription stops reading. The subscription's lock guards it.
type backlogs struct {
	e *Executor
	// all has the journal's counts from before each destination's outage.
	all     map[core.Destination]localretry.Stats
	grouped bool           // the journal is known to record what its entries wait for
	full    stall.Blockage // why the subscription does not read
}

// Backlog describes the messages that wait in the journal for one destination.
type Backlog struct {
	To       core.Destination
	Messages int // the number of messages, including those blocked by an earlier one of their key
}

// Backlogs returns the backlogs of failing destinations. The caller holds the lock.
func (e *Executor) Backlogs() (all []Backlog) {
	for to := range e.backlogs.all {
		if e.outageOf(to, true).blame == fate.BlameDestination {
			all = append(all, Backlog{to, e.backlogs.size(to)})
		}
	}
	return all
}

// AwaitedEndpoint returns an endpoint that stored messages wait for, because it fails or is slow, or "".
// The caller holds the lock.
func (e *Executor) AwaitedEndpoint() string {
	for _, w := range stored.Waits(e.o.Local.Stats()) {
		return w.Awaits.Endpoint
	}
	return e.outages.congestion.endpoint
}

// BacklogFull returns why a backlog stops the subscription from reading, or zero. The caller holds the lock.
func (e *Executor) BacklogFull() stall.Blockage { return e.backlogs.full }

// ProbeDelay implements local.Target.ProbeDelay. Only a probe can show that a destination has stopped
// refusing. A reconnect or a late receipt is noticed anyway, so those outages need few probes.
func (e *Executor) ProbeDelay(to core.Destination) time.Duration {
	switch o := e.outageOf(to, true); {
	case o.blame == fate.BlameDependency:
		return 0
	case o.blame == fate.BlameConnection, o.silent:
		return plainRetry
	case time.Since(o.accepted) < recentlyAccepted:
		return busyRetry
	}
	return refusedRetry
}

// add starts tracking a destination's backlog, before a message is stored for it. The flag returning is set if
// that message comes from the journal. The caller does not hold the lock.
func (bs *backlogs) add(to core.Destination, returning bool) {
	bs.e.Lock.Lock()
	defer bs.e.Lock.Unlock()
	if _, ok := bs.all[to]; ok {
		return
	}
	before := bs.e.o.Local.Stats()
	if returning || local.Awaiting(&before, to) > 0 { // the backlog is older than this outage or process
		before = localretry.Stats{}
	}
	bs.all[to] = before
	bs.e.outages.start()
}

// The remaining methods need the lock.

// size returns the length of a backlog. It includes blocked messages, since every later message of a waiting
// key is stored. If the journal does not record Awaits, it counts all entries added since the outage began.
func (bs *backlogs) size(to core.Destination) int {
	now, before := bs.e.o.Local.Stats(), bs.all[to]
	bs.grouped = bs.grouped || now.Waits != nil
	if !bs.grouped {
		return max(now.Waiting-before.Waiting, 0)
	}
	if n := local.Awaiting(&now, to); n > 0 {
		return n + max(now.Held-before.Held, 0)
	}
	return 0
}

// review forgets the backlogs that are empty or whose outage is over.
func (bs *backlogs) review() {
	for to := range bs.all {
		if bs.size(to)+bs.e.storing == 0 || bs.e.outageOf(to, true).blame == fate.BlameDependency {
			delete(bs.all, to)
		}
	}
	bs.checkLimit()
}

// checkLimit stops or resumes reading. A source that drops messages when it is full is always read.
func (bs *backlogs) checkLimit() {
	e, was := bs.e, bs.full.Reason
	bs.full = stall.Blockage{}
	for to := range bs.all {
		if !e.o.DropsOverflow && bs.size(to) >= MaxBacklog {
			bs.full.Reason = fmt.Sprintf("reading has stopped, because %d messages wait in the journal for %s", MaxBacklog, cmp.Or(to.Name, "endpoint "+to.Endpoint))
			bs.full.Fix = "fix the destination, or remove them with longshore retries cancel"
		}
	}
	switch full := bs.full; {
	case was == "" && full.Reason != "":
		e.Lock.After(func() { lograte.Log(e.Sender.Log, slog.LevelWarn, core.LogFull, full.String()) })
		e.Dispatcher.UpdateCredit()
	case was != "" && full.Reason == "":
		e.Lock.After(func() {
			lograte.Log(e.Sender.Log, slog.LevelInfo, core.LogFull, "reading resumes, because the journal has room again")
		})
		e.Dispatcher.UpdateCredit()
	}
}
