// SPDX-License-Identifier: Apache-2.0

package engine

import "github.com/longshore-go/longshore/host/internal/consume/dispatch"

// Activity is what a move needs to know about a consumer.
type Activity struct {
	Received  uint64 // grows with each delivery
	Unsettled int    // the broker's messages that have no verdict
	Storing   int    // an upper bound on the messages that are being written to the journal
	Handling  bool   // a handler is running
}

// SetMoving begins or ends a move between brokers; see dispatch.Dispatcher.SetMoving.
func (c *Consumer) SetMoving(on bool, quota dispatch.Quota) {
	c.locked(func() {
		c.executor.SetMoving(on)
		c.o.Local.SetMoving(on)
		c.dispatcher.SetMoving(on, quota)
	})
}

// Retire stops the handlers permanently. It leaves the source if other replicas would have to wait for this one.
func (c *Consumer) Retire() {
	c.SetMoving(true, nil)
	c.locked(func() {
		c.retired = true
		_ = c.source.Leave() // State reports the fault
	})
}

// QuotaChanged resumes storing messages after a move has granted more room in the journal.
func (c *Consumer) QuotaChanged() { c.locked(c.dispatcher.UpdateCredit) }

// Activity returns a snapshot.
func (c *Consumer) Activity() Activity {
	c.mu.Lock()
	defer c.mu.Unlock()
	return Activity{
		Received: c.source.Status().Received, Unsettled: c.source.Flow().Unsettled, Storing: c.executor.MayStore(), Handling: c.dispatcher.Handling(),
	}
}
