// SPDX-License-Identifier: Apache-2.0

package conform

import (
	"slices"
	"time"

	"github.com/longshore-go/longshore/core"
)

// keyHandler handles the messages of one partition key as a host with KeepOrder does. It takes them
// one at a time in delivery order, and skips voided deliveries.
type keyHandler struct {
	t   *Trial
	sub *Sub // the current subscription; replaced after a restart

	lease   time.Duration // the ack timeout; 0 if the source has none
	fedAt   time.Time     // when publishing of the backlog began; no lease in it is older
	keys    []string      // the unique test key of each message, in publish order
	handled []int         // indexes into keys, in the order handled
}

// startKey subscribes, handles the first message of a partition key, and then publishes a backlog with that key.
func (t *Trial) startKey() *keyHandler {
	const backlog = 7
	k := &keyHandler{t: t}
	_, k.sub = t.startSubscribed()
	k.feed(1)
	first := k.next()
	t.requireProfile([]*Delivery{first}, "acks and redelivery", redelivers)
	if first.Caps.Unsettled == core.UnsettledOnTimeout {
		k.lease = first.Caps.MaxHold
	}
	k.handle(first)
	k.sub.Barrier()
	k.fedAt = time.Now()
	k.feed(backlog)
	// A broker that locks the key may deliver only one message at a time.
	k.sub.waitUpTo(t.Subject.Quiet, func() bool { return len(k.sub.queue) >= backlog })
	return k
}

// feed sends n more messages with the partition key.
func (k *keyHandler) feed(n int) { k.keys = append(k.keys, k.send(n)...) }

func (k *keyHandler) send(n int) []string {
	ms := k.t.Messages(k.t.feedTarget(), n, 0)
	for i := range ms {
		k.t.setPartitionKey(&ms[i], "key")
	}
	k.t.FeedMessages(k.sub.p, ms)
	return Keys(ms)
}

// next returns the next delivery to handle. A timeout ends the case.
func (k *keyHandler) next() *Delivery {
	timeout := k.lease + k.t.Subject.Wait
	d := k.nextWithin(timeout)
	if d == nil {
		k.t.Fatalf("no message arrived for %v; of messages 0 to %d, a host would have handled %v%s", timeout, len(k.keys)-1, k.handled, k.sub.stateSuffix())
	}
	return d
}

// nextWithin is like next, but returns nil after the timeout.
func (k *keyHandler) nextWithin(timeout time.Duration) *Delivery {
	for until := time.Now().Add(timeout); k.sub.awaitDelivery(time.Until(until)); {
		if d := k.sub.Next(); !k.sub.isVoid(d) {
			return d
		}
	}
	return nil
}

// handle records and acks d. Like a host, it does not wait for the ack's result.
func (k *keyHandler) handle(d *Delivery) {
	if i := slices.Index(k.keys, d.Key); i >= 0 {
		k.handled = append(k.handled, i)
	}
	k.sub.Finish(d)
}

// handleAll handles deliveries until each message has been handled at least once.
func (k *keyHandler) handleAll() {
	for i := range k.keys {
		if !slices.Contains(k.handled, i) {
			k.handleUpTo(k.keys[i])
		}
	}
}

// handleUpTo handles deliveries until it has handled the message with the given key.
func (k *keyHandler) handleUpTo(key string) {
	timeout := 2 * (k.lease + k.t.Subject.Wait) // earlier messages may first have to wait out a lease
	for until := time.Now().Add(timeout); time.Now().Before(until); {
		d := k.next()
		k.handle(d)
		if d.Key == key {
			return
		}
	}
	k.t.Fatalf("message %s did not arrive within %v, although others kept arriving", key, timeout)
}

// handleFor handles the deliveries that arrive within the given time.
func (k *keyHandler) handleFor(duration time.Duration) {
	until := time.Now().Add(duration)
	for d := k.nextWithin(duration); d != nil; d = k.nextWithin(time.Until(until)) {
		k.handle(d)
	}
}

// handleBacklog publishes a sentinel message, and handles deliveries until the sentinel has been handled.
func (k *keyHandler) handleBacklog() {
	k.handleUpTo(k.send(1)[0])
	k.handleFor(k.t.Subject.Quiet)
}

func (k *keyHandler) leaseMayHaveExpired() bool {
	return k.lease > 0 && time.Since(k.fedAt) >= k.lease-clockTolerance
}

func (k *keyHandler) endsOnNewest() bool { return k.handled[len(k.handled)-1] == len(k.keys)-1 }
