// SPDX-License-Identifier: Apache-2.0

package feed

import (
	"sync"

	lib "github.com/apache/pulsar-client-go/pulsar"
)

// activation finds the point from which a failover consumer's messages are in order.
//
// During its failover delay, a broker can send the newest messages to the next active consumer. It then
// rewinds to the first unacked message, and sends a notice that the consumer is active. A read that is in
// flight at that moment arrives after the notice, and can even undo the rewind.
type activation struct {
	mu       sync.Mutex
	active   bool          // whether the broker's latest notice made this consumer active
	dropping bool          // the latest message was dropped, so the broker must send it again
	last     lib.MessageID // the latest message since the broker made this consumer active
	start    lib.MessageID // the first message since activation; nil once it is verified or the broker rewinds
}

// notify records the broker's notice that this consumer is active or inactive.
func (a *activation) notify(active bool) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.active, a.last, a.start = active, nil, nil
	if !active {
		a.dropping = false // another consumer will receive the dropped messages
	}
}

// admit records a received message, and reports whether to keep it. If rewound is true, the broker is
// about to redeliver all the messages received before it.
func (a *activation) admit(id lib.MessageID) (keep, rewound bool) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.dropping = !a.active
	switch {
	case a.dropping:
		return false, false
	case a.last == nil:
		a.start = id
	case !follows(id, a.last) && !continuesBatch(id, a.last):
		a.start, rewound = nil, true
	}
	a.last = id
	return true, rewound
}

// unverified returns the first kept message if it may have overtaken older ones, or else nil.
func (a *activation) unverified() lib.MessageID {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.start
}

// resolve marks the given first message as checked. It reports false if a failover or rewind has made it obsolete.
func (a *activation) resolve(start lib.MessageID) bool {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.start != start {
		return false
	}
	a.start = nil
	return true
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
