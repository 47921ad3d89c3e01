// SPDX-License-Identifier: Apache-2.0

package feed

import (
	"sync"
	"time"

	lib "github.com/apache/pulsar-client-go/pulsar"
)

// A newly active consumer holds its first messages for up to this long, in case older ones follow.
// The risk is small if it has just joined, because the broker then had no permits to read for it.
const (
	takeoverHold = 3 * time.Second
	joinHold     = 500 * time.Millisecond
	holdCheck    = 10 * time.Millisecond // how often it checks for an early end
)

// maxRead is the most entries that a broker reads at once, by default.
const maxRead = 100

// activation finds where a failover consumer's messages start to be in order.
//
// During its failover delay, a broker can send the newest messages to the next active consumer. It
// then rewinds to the first unacked message, and sends its notice. A read that is in flight at that
// moment arrives after the notice, and can even undo the rewind.
type activation struct {
	mu        sync.Mutex
	notified  bool
	active    bool          // according to the latest notice
	dropping  bool          // messages were dropped, and the broker has yet to send them again
	last      lib.MessageID // the latest arrival
	entries   int           // arrivals since the latest notice
	holdUntil time.Time
}

// notify records the broker's notice.
func (a *activation) notify(active bool) {
	a.mu.Lock()
	defer a.mu.Unlock()
	hold := joinHold
	if a.notified {
		hold = takeoverHold
	}
	a.notified, a.active = true, active
	a.entries, a.holdUntil = 0, time.Now().Add(hold)
	if !active {
		a.dropping = false // another consumer gets those messages
	}
	if !a.dropping {
		a.last = nil
	}
}

// admit records an arrival, and reports whether to keep it. If rewound is true, the broker is about
// to send all earlier arrivals again.
func (a *activation) admit(id lib.MessageID) (keep, rewound bool) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if !continuesBatch(id, a.last) {
		rewound = !follows(id, a.last)
		a.entries++
	}
	a.last = id
	if rewound || a.entries > maxRead { // only one read can be in flight
		a.holdUntil = time.Time{}
	}
	switch {
	case !a.active:
		a.dropping = true
	case rewound:
		a.dropping = false
	}
	return !a.dropping, rewound
}

// isHolding reports whether older messages may still follow those that were kept.
func (a *activation) isHolding() bool {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.active && !a.dropping && time.Now().Before(a.holdUntil)
}

func (a *activation) isActive() bool {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.active
}

func (a *activation) isDropping() bool {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.dropping
}
