// SPDX-License-Identifier: Apache-2.0

package feed

import (
	"sync"
	"time"

	lib "github.com/apache/pulsar-client-go/pulsar"
)

// rewindTime is how long a newly active consumer holds its messages, in case older ones follow.
const rewindTime = 500 * time.Millisecond

// activation finds where a failover consumer's messages start to be in order.
//
// During its failover delay, a broker can send the newest messages to the next active consumer. It
// then rewinds to the first unacked message, and sends its notice. A read that is in flight at that
// moment arrives after the notice, and can even undo the rewind.
type activation struct {
	mu        sync.Mutex
	active    bool          // according to the latest notice
	dropping  bool          // messages were dropped, and the broker has yet to send them again
	last      lib.MessageID // the latest arrival
	holdUntil time.Time
}

// notify records the broker's notice.
func (a *activation) notify(active bool) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.active = active
	if active {
		a.holdUntil = time.Now().Add(rewindTime)
	} else {
		a.dropping = false // another consumer gets those messages
	}
}

// admit records an arrival, and reports whether to keep it. If rewound is true, the broker is about
// to send all earlier arrivals again.
func (a *activation) admit(id lib.MessageID) (keep, rewound bool) {
	a.mu.Lock()
	defer a.mu.Unlock()
	rewound = !follows(id, a.last) && !continuesBatch(id, a.last)
	a.last = id
	switch {
	case !a.active:
		a.dropping = true
	case rewound:
		a.dropping = false
	}
	return !a.dropping, rewound
}

// hold returns how much longer the messages that were kept must wait.
func (a *activation) hold() time.Duration {
	a.mu.Lock()
	defer a.mu.Unlock()
	return max(time.Until(a.holdUntil), 0)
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
