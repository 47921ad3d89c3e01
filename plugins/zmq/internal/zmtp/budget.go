// SPDX-License-Identifier: Apache-2.0

package zmtp

import (
	"errors"
	"net"
	"os"
	"slices"
	"sync"
	"time"
)

// DefaultBudget has room for two messages of the maximum size.
const DefaultBudget = 128 << 20

// These limits apply to a peer whose partly received message holds budget that other readers are waiting for.
// The peer is disconnected if it sends nothing for maxSilence. It is also disconnected if it falls more than
// slowGrace behind a transfer at minRate, a speed that any network achieves.
const (
	maxSilence = 3 * time.Second
	slowGrace  = 5 * time.Second
	minRate    = 1 << 20 // bytes per second
)

// budgetTick is how often a waiting reader checks for slow peers and calls OnWait to
// keep its own peer alive.
const budgetTick = 250 * time.Millisecond

var errSlow = errors.New("the peer stalled in a large message while others needed its buffer")

// Budget limits the memory that several readers use for large messages that are
// incomplete or not yet consumed. Create one with NewBudget.
//
// When the budget is used up, readers wait. The reader with the oldest claim never
// waits, so that at least one message can always complete. The total can therefore
// exceed the limit by one message. A peer that sends too slowly while others wait is
// disconnected.
type Budget struct {
	limit int64

	mu      sync.Mutex
	used    int64
	claims  []*claim      // the readers' claims, oldest first
	changed chan struct{} // closed when memory is released; nil while no reader waits
}

// NewBudget returns a budget of limit bytes.
func NewBudget(limit int64) *Budget { return &Budget{limit: limit} }

// Used returns how many bytes are in use.
func (b *Budget) Used() int64 {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.used
}

// BudgetOptions connects a reader to a shared Budget.
type BudgetOptions struct {
	Budget     *Budget
	Done       <-chan struct{} // cancels a wait when the connection ends
	Stop       <-chan struct{} // cancels a wait when reading stops; may be nil
	Disconnect func(error)     // closes the connection of a slow peer
	// OnWait, if not nil, is called periodically while the reader waits for the budget.
	// Its argument is the interval between calls.
	OnWait func(time.Duration)
}

// claim is one reader's share of a budget. It implements slab.Claim.
type claim struct {
	BudgetOptions
	bytes     int64
	readTime  time.Duration // total time spent in Fill
	readStart time.Time     // start of the current Fill
	reading   bool
}

// Acquire resizes the claim to n bytes, waiting until the budget has room.
func (c *claim) Acquire(n int64) error {
	b := c.Budget
	var tick *time.Ticker
	for {
		changed, disconnect := b.tryAcquire(c, n)
		if changed == nil {
			return nil
		}
		if disconnect != nil {
			disconnect(errSlow)
		}
		if tick == nil {
			tick = time.NewTicker(budgetTick)
			defer tick.Stop()
		}
		began := time.Now()
		select {
		case <-changed:
		case <-tick.C:
			if c.OnWait != nil {
				c.OnWait(budgetTick)
			}
		case <-c.Done:
			return net.ErrClosed
		case <-c.Stop:
			return os.ErrDeadlineExceeded
		}
		if time.Since(began) > 4*budgetTick {
			b.restartClocks()
		}
	}
}

// restartClocks resets the read times of all claims. Acquire calls it after this
// process was paused, so that peers are not disconnected as slow because of the pause.
func (b *Budget) restartClocks() {
	b.mu.Lock()
	defer b.mu.Unlock()
	for _, c := range b.claims {
		c.readStart, c.readTime = time.Now(), 0
	}
}

// tryAcquire resizes c to n bytes if there is room. Otherwise it returns a channel to
// wait on and, if a peer is too slow, the function that disconnects it.
func (b *Budget) tryAcquire(c *claim, n int64) (changed <-chan struct{}, disconnect func(error)) {
	b.mu.Lock()
	defer b.mu.Unlock()
	first := len(b.claims) == 0 || b.claims[0] == c
	if !first && b.used-c.bytes+n > b.limit {
		if b.changed == nil {
			b.changed = make(chan struct{})
		}
		return b.changed, b.findSlowPeer()
	}
	if c.bytes == 0 {
		b.claims = append(b.claims, c)
	}
	b.used += n - c.bytes
	c.bytes = n
	return nil, nil
}

// findSlowPeer returns the Disconnect function of the first peer that holds budget and is too slow, or
// nil. b.mu must be held.
func (b *Budget) findSlowPeer() func(error) {
	for _, c := range b.claims {
		if !c.reading {
			continue // this reader is waiting for the budget or the subscription, so its peer is not at fault
		}
		silent := time.Since(c.readStart) // Fill returns as soon as any byte arrives
		if silent > maxSilence || c.readTime+silent > slowGrace+time.Duration(c.bytes)*time.Second/minRate {
			return c.Disconnect
		}
	}
	return nil
}

// SetReading starts or stops the clock that measures how long the reader waits for its
// peer.
func (c *claim) SetReading(on bool) {
	if c.bytes == 0 {
		return
	}
	c.Budget.mu.Lock()
	defer c.Budget.mu.Unlock()
	if on {
		c.readStart = time.Now()
	} else if c.reading {
		c.readTime += time.Since(c.readStart)
	}
	c.reading = on
}

// Release returns the whole claim to the budget.
func (c *claim) Release() {
	if c.bytes == 0 {
		return
	}
	b := c.Budget
	b.mu.Lock()
	defer b.mu.Unlock()
	b.used -= c.bytes
	b.claims = slices.DeleteFunc(b.claims, func(x *claim) bool { return x == c })
	c.bytes, c.readTime, c.reading = 0, 0, false
	if b.changed != nil {
		close(b.changed)
		b.changed = nil
	}
}
