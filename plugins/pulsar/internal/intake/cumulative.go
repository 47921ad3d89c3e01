// SPDX-License-Identifier: Apache-2.0

package intake

import "container/list"

// A topic's compacted view ignores individual acks, and nobody acks the messages that compaction has
// removed. Under Config.Cumulative, each partition therefore acks everything before its oldest unfinished entry.
//
// The acks of later entries are held back. Otherwise the broker would redeliver a key's compacted value
// without the newer ones. Only an entry that has no Message.AckThrough is acked individually.

// cumulativeAcks finds the newest cumulative ack that covers no unfinished entry.
type cumulativeAcks struct {
	// unfinished has an element for each entry that is not fully acked, oldest first. Each element's value
	// is the cumulative ack that stops just before that entry.
	unfinished list.List
	newest     func() error // the latest AckThrough that was not nil
}

func (c *cumulativeAcks) add(e *entry, ackThrough func() error) {
	if e.unfinished == nil {
		e.unfinished = c.unfinished.PushBack(c.newest)
	}
	e.ackAlone = ackThrough == nil
	if ackThrough != nil {
		c.newest = ackThrough
	}
}

// update lets the cumulative ack advance past e, if all of e's messages are acked.
func (c *cumulativeAcks) update(e *entry) {
	if e.unfinished != nil && e.complete() {
		c.unfinished.Remove(e.unfinished)
		e.unfinished = nil
	}
}

// furthest returns the function that sends the newest safe cumulative ack, or nil.
func (c *cumulativeAcks) furthest() func() error {
	oldest := c.unfinished.Front()
	if oldest == nil {
		return c.newest
	}
	ack, _ := oldest.Value.(func() error)
	return ack
}
