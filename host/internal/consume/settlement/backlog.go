// SPDX-License-Identifier: Apache-2.0

package settlement

import (
	"cmp"
	"fmt"
	"log/slog"
	"strings"
	"time"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host/internal/base/lograte"
	"github.com/longshore-go/longshore/host/internal/health/stall"
	"github.com/longshore-go/longshore/internal/fate"
)

const (
	// MaxBacklog is how many of a subscription's messages a replica keeps in the journal for one
	// destination. Each is read and written once in every round.
	MaxBacklog = 10_000
	// roundPerMessage lengthens the rounds of a large backlog, to limit the load on the journal.
	roundPerMessage = 3 * time.Millisecond
	// maxRound bounds how long stored messages lag behind their destination's recovery. It is short
	// enough for the destination to count as failing from one round to the next.
	maxRound = 30 * time.Second
)

// backlogs counts a subscription's messages that wait in the journal for failing destinations. At
// MaxBacklog, the subscription stops reading.
//
// The journal does not know what its entries wait for. A destination's entries are due together,
// and go back to the journal while it fails. Each such round counts them, which restores the count
// after a restart. Between rounds they are unclaimed, so an operator can cancel them.
//
// The subscription's lock guards it.
type backlogs struct {
	e    *Executor
	all  map[core.Destination]*backlog // the name is empty for an endpoint that is down
	full stall.Blockage                // why the subscription does not read
}

type backlog struct {
	stored    int       // more than the journal has, until the next round, if some were cancelled
	due       time.Time // of the next round
	scheduled int       // entries that are due then
	// blockedBefore is how many of the subscription's messages were behind blocked keys before this
	// outage. Any more are taken to be behind the backlog's.
	blockedBefore int
}

// Backlog describes the messages that wait in the journal for one destination.
type Backlog struct {
	To       core.Destination
	Messages int // including those that are blocked behind them
}

// Backlogs returns the backlogs of failing destinations. The caller holds the lock.
func (e *Executor) Backlogs() (all []Backlog) {
	for to, b := range e.backlogs.all {
		if to.Name != "" {
			all = append(all, Backlog{to, e.backlogs.size(b)})
		}
	}
	return all
}

// BacklogFull returns why the subscription must not read, if it must not. The caller holds the lock.
func (e *Executor) BacklogFull() stall.Blockage { return e.backlogs.full }

// add counts a message that is about to be stored, and returns when it is due. returning means that
// it comes from the journal. The caller does not hold the lock.
func (bs *backlogs) add(o outage, delay time.Duration, returning bool) (due time.Time) {
	to := core.Destination{Endpoint: o.to.Endpoint}
	if o.blame == fate.BlameDestination {
		to.Name = o.to.Name
	}
	bs.e.Lock.Lock()
	defer bs.e.Lock.Unlock()
	b := bs.all[to]
	if b == nil {
		b, to.Name = new(backlog), strings.Clone(to.Name) // it may point into a frame
		bs.all[to] = b
		if !returning { // otherwise the outage is older than this process
			b.blockedBefore = bs.e.o.Local.Stats().Held
		}
	}
	if now := time.Now(); !now.Before(b.due) {
		b.due, b.scheduled = now.Add(min(max(delay, time.Duration(b.stored)*roundPerMessage), maxRound)), 0
	}
	if !returning {
		b.stored++
	}
	b.scheduled++
	b.stored = max(b.stored, b.scheduled)
	bs.e.outages.start()
	return b.due
}

// The remaining methods need the lock.

// size counts blocked messages too, since every later message of a waiting key is stored.
func (bs *backlogs) size(b *backlog) int {
	stats := bs.e.o.Local.Stats()
	return min(b.stored+max(stats.Held-b.blockedBefore, 0), stats.Waiting+bs.e.storing)
}

// review forgets the backlogs that are empty or whose outage is over. It takes the count of a round
// that has ended.
func (bs *backlogs) review() {
	if len(bs.all) == 0 {
		return
	}
	now := time.Now()
	betweenRounds := bs.e.Source.Flow().Injected == 0 && bs.e.o.Local.Stats().NextDue.After(now)
	for to, b := range bs.all {
		if betweenRounds && now.Before(b.due) {
			b.stored = b.scheduled
		}
		if bs.size(b) == 0 || bs.e.outageOf(to).blame == fate.BlameDependency {
			delete(bs.all, to)
		}
	}
	bs.checkLimit()
}

// checkLimit stops or resumes reading. A source that drops its overflow is read in any case.
func (bs *backlogs) checkLimit() {
	e, was := bs.e, bs.full.Reason
	bs.full = stall.Blockage{}
	for to, b := range bs.all {
		if !e.o.DropsOverflow && bs.size(b) >= MaxBacklog {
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
