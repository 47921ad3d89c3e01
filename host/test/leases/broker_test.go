// SPDX-License-Identifier: Apache-2.0

package leases

import (
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/internal/testkit/leasetest"
	"github.com/longshore-go/longshore/internal/testkit/memory"
)

const lease = leasetest.Lease

var (
	refunding = leasetest.Refunding()
	limited   = leasetest.Limited(5)
	// unordered is a source that can requeue without counting the delivery, but does not keep key order.
	unordered = func() core.Capabilities {
		c := refunding
		c.OrdersKeys = false
		return c
	}()
)

type message = leasetest.Message

// publish publishes n messages with the given key. Each carries the key's next version number.
func (w *world) publish(key string, n int) {
	for range n {
		w.versions[key]++
		headers := core.Headers{{Name: w.keyHeader, Value: []byte(key)}}
		w.broker.Publish("in", memory.Message{Payload: fmt.Append(nil, w.versions[key]), Headers: headers})
	}
}

// count returns the number of unacked messages that match.
func (w *world) count(match func(*message) bool) (n int) {
	w.queue.Each(func(m *message) {
		if !m.Acked && !m.GivenUp && match(m) {
			n++
		}
	})
	return n
}

func anyMessage(*message) bool { return true }
func isLeased(m *message) bool { return m.Leased() }

const (
	cutOff leasetest.Fault = "the replica is cut off"
	// A call that begins during this fault takes a second to reach the broker, so later calls overtake it.
	delayed leasetest.Fault = "calls are delayed"
)

var errCutOff = errors.New("connection timed out")

// link is one replica's connection to the broker. Its faults persist across restarts of the replica.
type link struct {
	mu    sync.Mutex
	until map[leasetest.Fault]time.Time
}

func (l *link) inject(f leasetest.Fault, d time.Duration) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.until[f] = time.Now().Add(d)
}

func (l *link) has(f leasetest.Fault) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return time.Now().Before(l.until[f])
}

func (l *link) call(atBroker func()) error {
	if l.has(cutOff) {
		return errCutOff
	}
	if l.has(delayed) {
		time.Sleep(time.Second)
	}
	atBroker()
	return nil
}
