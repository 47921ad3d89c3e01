// SPDX-License-Identifier: Apache-2.0

package driver

import (
	"bytes"
	"context"
	"slices"
	"time"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/internal/base/backoff"
	"github.com/longshore-go/longshore/internal/base/monitor"
	"github.com/longshore-go/longshore/pluginapi"
)

const (
	// maxGapWait and maxHeldBack limit the wait for missing messages, by time and by number of buffered
	// messages. The wait blocks all keys.
	maxGapWait  = time.Minute
	maxHeldBack = 1 << 14
	// probeInterval is the time between fetches while no missing message arrives. Each such fetch may
	// return a new message instead, which must be held back.
	probeInterval = 500 * time.Millisecond
	// lastProbes is the number of extra fetches after the wait has ended, in case the broker's timer is late.
	lastProbes = 4
	// sharedFor is how long ordering stays off after another consumer has received one of the source's messages.
	sharedFor = time.Minute
)

// OnUnacked keeps key order on a broker that redelivers each message when its own lease expires, and
// sends newer messages meanwhile. count asks the broker how many messages it has delivered to the
// group that are still unacked. Its error ends Poll. Call OnUnacked before Poll, in every Read.
//
// At startup, after a reconnect and after an expired lease, the subscription then holds deliveries back
// until it has received all unacked messages, and sorts them. That takes up to one lease, with a timeout
// of one minute that is extended while they keep arriving. One expired lease voids all of the host's deliveries.
//
// The broker must send due redeliveries before new messages. Deliveries need an Attempt, and an
// Identity that sorts bytewise in the source's order. OnUnacked has an effect only with
// Registration.KeepOrder, [core.UnsettledOnTimeout] and Extend.
func (s *Subscription) OnUnacked(count func(ctx context.Context) (int, error)) {
	s.countUnacked = count
}

// Skipped reports that the broker has made deliveries that this consumer did not get. Call it during
// Poll, before passing later deliveries to Put. If mayBeLost is true, the subscription waits for their
// redelivery; see [Subscription.OnUnacked]. False means that another consumer has them. Order cannot be
// kept then, so for a minute after the last call the subscription does not wait for missing messages.
func (s *Subscription) Skipped(mayBeLost bool) {
	if s.reader.current.Load() != s {
		return
	}
	buf := s.reader.buffer
	buf.update(func() {
		if !mayBeLost || buf.shared() {
			buf.sharedUntil = time.Now().Add(sharedFor)
		}
		buf.suspectGap()
	})
}

func (s *Subscription) restoresOrder() bool {
	return s.KeepOrder && s.countUnacked != nil && s.Capabilities.Unsettled == core.UnsettledOnTimeout && s.Capabilities.Extend
}

// gap is the state of a search for unacked messages that the broker has yet to redeliver. The host gets
// no deliveries during the search. The receiveBuffer's mutex guards all fields.
type gap struct {
	suspected   int       // number of calls to suspectGap
	due         time.Time // the time by which the missing messages' leases have expired
	missing     int       // the number of missing messages at the latest count
	redelivered int       // number of redeliveries since missing was last updated
	streak      int       // number of redeliveries since the last new message
	probes      int       // number of fetches that returned no missing message
	lateProbes  int       // number of such fetches after the due time, since missing last fell
}

// note records deliveries that arrive during the search.
func (g *gap) note(deliveries []pluginapi.Delivery) {
	for i := range deliveries {
		if deliveries[i].Attempt > 1 {
			g.redelivered++
			g.streak++
		} else {
			g.streak = 0
		}
	}
}

func (buf *receiveBuffer) shared() bool { return time.Now().Before(buf.sharedUntil) }

// suspectGap starts or prolongs a search for missing messages, if order can be kept. buf.mu is held.
func (buf *receiveBuffer) suspectGap() {
	if !buf.ledger.ordered || buf.shared() {
		return
	}
	if buf.gap == nil {
		buf.gap = new(gap)
		if buf.fetching {
			buf.cancelFetch()
		}
	}
	buf.gap.suspected++
	buf.gap.due = time.Now().Add(min(buf.caps.MaxHold, maxGapWait))
	buf.gap.lateProbes = 0
}

// rewindIfExpired keeps later messages from overtaking a message whose lease has just expired. The entries
// that have just expired are ledger.expired[before:]. buf.mu is held.
func (buf *receiveBuffer) rewindIfExpired(before int) {
	l := &buf.ledger
	if !l.ordered || len(l.expired) == before || buf.shared() {
		return
	}
	buf.suspectGap()
	if !slices.ContainsFunc(l.expired[before:], func(e any) bool { return e.(*entry).taken }) {
		return
	}
	for _, e := range l.leased() {
		if e.taken {
			l.expireEntry(e)
		}
	}
	for _, e := range l.expired[before:] {
		e.(*entry).rewound = true
	}
}

// searchGap fetches once in search of missing messages, or ends the search if none is missing.
func (s *Subscription) searchGap(g *gap, fetch fetchFunc) error {
	began := time.Now()
	room, fruitless, err := s.measureGap(g)
	if room == 0 || err != nil {
		return err
	}
	if fruitless {
		defer func() { backoff.Sleep(s.ctx, probeInterval-time.Since(began)) }()
	}
	_, err = s.fetchOnce(g, func(ctx context.Context, demand pluginapi.Room) error {
		probe, cancel := context.WithTimeout(ctx, probeInterval)
		defer cancel()
		demand.Messages = min(demand.Messages, room)
		err := fetch(probe, demand)
		if probe.Err() == nil {
			return err
		}
		return nil
	})
	return err
}

// measureGap counts the missing messages, and returns how many to fetch, or 0 if the search has ended.
// The result fruitless is true if the previous fetch returned no missing message.
func (s *Subscription) measureGap(g *gap) (room int, fruitless bool, err error) {
	buf := s.reader.buffer
	buf.settling.Lock() // a concurrent ack would make the broker's count and the ledger's disagree
	defer buf.settling.Unlock()
	buf.resendAcks(s.ctx, s.session)
	buf.mu.Lock()
	suspected := g.suspected
	buf.mu.Unlock()
	ctx, cancel := context.WithTimeout(s.ctx, callTimeout)
	defer cancel()
	var unacked int
	if err := callDriver(buf.log, "OnUnacked", func() (err error) {
		unacked, err = s.countUnacked(ctx)
		return err
	}); err != nil {
		return 0, false, err
	}

	buf.mu.Lock()
	defer buf.mu.Unlock()
	moreDue := g.redelivered > 0 && g.streak > 0
	fruitless = g.advance(unacked - buf.ledger.unsettled)
	switch {
	case buf.shared():
	case g.missing <= 0 && moreDue && len(buf.next.Deliveries) < maxHeldBack:
		// Keep fetching, because a buffered message that arrived late may be due for redelivery too. If that
		// redelivery came after the host got the message, all later messages would run again.
		return g.streak, false, nil
	case g.missing <= 0 && g.suspected == suspected:
	case g.lateProbes > lastProbes, len(buf.next.Deliveries) >= maxHeldBack:
		buf.log.Warn("unacked messages were not redelivered in time, so later ones may overtake them; run one replica, with an ack timeout of at most a minute",
			"missing", g.missing)
	default:
		if fruitless && g.probes == lastProbes {
			buf.log.Warn("new messages wait until the broker redelivers earlier ones, to keep key order", "missing", g.missing, "until", g.due)
		}
		// Enlarge the fetch only while redeliveries keep arriving, so that it returns few new messages.
		return max(min(g.streak, g.missing), 1), fruitless, nil
	}
	buf.closeGap()
	return 0, false, nil
}

// advance records the number of missing messages. It returns true if none of them arrived since the last call.
func (g *gap) advance(missing int) (fruitless bool) {
	fruitless = g.missing > 0 && missing >= g.missing && g.redelivered == 0
	if missing < g.missing {
		g.lateProbes = 0 // the broker is late, but it is still redelivering
	}
	g.missing, g.redelivered = missing, 0
	if fruitless {
		g.probes++
		if time.Now().After(g.due) {
			g.lateProbes++
		}
	}
	return fruitless
}

func (buf *receiveBuffer) currentGap() *gap {
	buf.mu.Lock()
	defer buf.mu.Unlock()
	return buf.gap
}

// closeGap ends the search, and sorts the buffered deliveries into source order for the host. buf.mu is held.
func (buf *receiveBuffer) closeGap() {
	slices.SortStableFunc(buf.next.Deliveries, func(a, b pluginapi.Delivery) int { return bytes.Compare(a.Identity, b.Identity) })
	buf.gap, buf.demand = nil, pluginapi.Room{}
	monitor.Signal(buf.toReceive)
}
