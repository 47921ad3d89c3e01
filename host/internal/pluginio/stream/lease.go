// SPDX-License-Identifier: Apache-2.0

package stream

import (
	"slices"
	"time"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host/internal/base/clock"
	"github.com/longshore-go/longshore/internal/fate"
	"github.com/longshore-go/longshore/internal/wire/frame"
)

const (
	// minLease is the shortest MaxHold that is worth extending.
	minLease = 10 * time.Millisecond
	// maxExtensions bounds the unanswered extensions of one delivery.
	maxExtensions = 3
	// A lease is extended early, with the current batch, if it is due within 1/earlyShare of its length.
	earlyShare = 16
	// A failed extension is retried after 1/retryShare of the lease. Half of the lease is left at that point.
	retryShare = 16
	// A plugin without credit gets 1/quietShare of a lease to refund its buffered deliveries.
	quietShare = 4
)

// leases is the single timer that extends the leases of a source's items. Each lease is extended
// when half of it has passed.
type leases struct {
	alarm       clock.Alarm
	next        time.Time // when the alarm fires; zero if it is not set
	watchedOnly bool
}

// extends reports whether the host keeps extending the leases of deliveries with capabilities c.
func extends(c *core.Capabilities) bool { return c.Extend && c.MaxHold >= minLease }

// AckTimeout returns how long a delivery with capabilities c can stay unacked. It returns 0 if there
// is no limit, or if the host keeps extending it.
func AckTimeout(c *core.Capabilities) time.Duration {
	if extends(c) {
		return 0
	}
	return c.MaxHold
}

// extension returns the lease length to request. It stays below MaxHold, which is an exclusive limit.
func extension(c *core.Capabilities) time.Duration { return c.MaxHold - c.MaxHold/10 }

// ExpireUnwatched stops extending the leases of items without a Watcher, so that a
// cancelled handler cannot keep its message.
func (s *Source) ExpireUnwatched() { s.leases.watchedOnly = true }

// extendBy makes extendLeases run no later than at.
func (s *Source) extendBy(at time.Time) {
	if s.leases.next.IsZero() || at.Before(s.leases.next) {
		s.leases.next = at
		s.o.Clock.Set(&s.leases.alarm, at)
	}
}

func (s *Source) extendLeases() {
	s.o.Lock.Lock()
	defer s.o.Lock.Unlock()
	s.leases.next = time.Time{}
	c, now := s.conn, time.Now()
	if c == nil || c.state != connOpen {
		return
	}
	if first := c.window.first; first != nil && first.Overstays() {
		c.sink.ReturnUnstarted()
	}
	for i := c.window.first; i != nil; i = i.next {
		if i.extendAt == 0 || !i.credited || s.leases.watchedOnly && i.Watcher == nil {
			continue
		}
		if by, age := extension(i.Caps), now.Sub(i.Received); i.extendAt-age <= by/earlyShare {
			i.extendAt = age + by/2
			if i.extensions < maxExtensions && i.Void() == fate.VoidLive {
				i.extensions++
				c.answers.awaited[i.ID] = i
				i.Settle(frame.VerdictRun{Kind: core.VerdictExtend, Hold: by, WantResult: true})
			}
		}
		s.extendBy(i.Received.Add(i.extendAt))
	}
}

// extendAgain retries a failed lease extension soon, because the next regular one would be too late.
func (i *Item) extendAgain() {
	i.extendAt = min(i.extendAt, time.Since(i.Received)+extension(i.Caps)/retryShare)
	i.conn.source.extendBy(i.Received.Add(i.extendAt))
}

// Overstays reports whether the host has held the item for about one ack timeout. It is always false if the
// source cannot take messages back without counting a delivery.
func (i *Item) Overstays() bool {
	return i.Caps.Refunds && time.Since(i.Received) > extension(i.Caps)*3/4
}

// Refundable reports whether Refund may be called, provided that no handler has started the item.
func (i *Item) Refundable() bool {
	return i.Caps.Refunds && i.Origin == FromPlugin && i.Past == nil && i.Void() == fate.VoidLive
}

// Refund returns the message to the source, which does not count this delivery.
func (i *Item) Refund() { i.Settle(frame.VerdictRun{Kind: core.VerdictRequeue, Refund: true}) }

// LocksKey reports whether the source itself keeps the item in order with the other messages of key.
func (i *Item) LocksKey(key string) bool {
	return i.Caps.OrdersKeys && i.Delivery().Message.Headers.Value("partition-key") == key
}

// Quiet reports whether the plugin has had no credit for so long that no more deliveries can arrive.
func (s *Source) Quiet() bool {
	tooSoon := func(c core.Capabilities) bool { return time.Since(s.withheldAt) < c.MaxHold/quietShare }
	return s.withheld && !slices.ContainsFunc(s.conn.Profiles, tooSoon)
}

// AwaitRefunds keeps the credit withheld until the plugin has applied the refunds. A fetch could
// otherwise overtake them.
func (s *Source) AwaitRefunds() {
	c := s.conn
	c.refunding++
	c.barrier(func() {
		c.refunding--
		s.sendCredit()
	})
}
