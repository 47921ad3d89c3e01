// SPDX-License-Identifier: Apache-2.0

package memory

import "container/heap"

// record is a stored message and its delivery state. Broker.mu guards its fields.
type record struct {
	msg          Message
	queue        *queue
	state        State
	sortKey      int64 // orders the ready heap
	heapIndex    int   // index in the ready heap, or -1
	deliveries   uint32
	reason       string
	owner        *peer // the only connection that may read the message, if the destination uses RetainProcess
	deliveryID   uint64
	consumer     *consumer // the subscription that holds the unsettled delivery, while it is connected
	profile      uint32    // profile index of the last delivery
	lockedKey    string    // the message's key, if the profile of its last delivery has OrdersKeys
	session      string    // the disconnected session that holds the unsettled delivery, if any
	ackDeadline  *alarm    // voids the delivery when it fires
	delayAlarm   *alarm    // makes the record ready when it fires
	released     bool      // no verdict will arrive, because the delivery was released or lost in transit
	lastConsumer *consumer // the subscription that received the latest delivery
	// lastSeq is the number of that delivery within lastConsumer, counted from 1.
	lastSeq       uint64
	lostInTransit bool // Broker.Lose dropped the last delivery
}

func (r *record) key() string {
	key, _ := r.msg.Headers.Get("partition-key")
	return string(key)
}

func (r *record) stopAlarms() {
	for _, t := range []*alarm{r.ackDeadline, r.delayAlarm} {
		if t != nil {
			t.Stop()
		}
	}
	r.ackDeadline, r.delayAlarm = nil, nil
}

// queue holds the messages published to one name. Records are never removed, because
// Seek and View need the full log.
type queue struct {
	name     string
	records  []*record
	ready    readyHeap
	totals   Totals
	dedupIDs map[string]bool
	// fingerprintCounts detects duplicates. A fingerprint is a payload plus its retry
	// count header.
	fingerprintCounts map[string]int
	paused            bool
	locksKeys         bool // some message in the queue has been delivered with OrdersKeys
	endWhenDrained    bool // end the subscriptions once they have read all messages; see Broker.End
	reportsCaughtUp   bool // send CaughtUp whenever all messages have been read; see Broker.CatchUp
	faults            faults

	verdicts []Verdict // the verdicts received, if Broker.KeepVerdicts was called
}

// pending counts the undelivered and unsettled messages. A released delivery counts
// only if it has an ack deadline that will void it.
func (q *queue) pending() int {
	n := q.totals.Queued
	if q.totals.Outstanding == 0 {
		return n
	}
	for _, r := range q.records {
		if r.state == Outstanding && (!r.released || r.ackDeadline != nil) {
			n++
		}
	}
	return n
}

// lockedKeys returns the keys that have a delayed retry, or an unsettled delivery that c will not settle.
func (q *queue) lockedKeys(c *consumer) map[string]bool {
	if !q.locksKeys {
		return nil
	}
	keys := map[string]bool{}
	for _, r := range q.records {
		isDelayed := r.state == Queued && r.delayAlarm != nil
		isElsewhere := r.state == Outstanding && (r.consumer != c || r.released)
		if r.lockedKey != "" && (isDelayed || isElsewhere) {
			keys[r.lockedKey] = true
		}
	}
	return keys
}

func newQueue(name string) *queue {
	return &queue{name: name, dedupIDs: map[string]bool{}, fingerprintCounts: map[string]int{}}
}

func (q *queue) pushReady(r *record) {
	r.setState(Queued)
	heap.Push(&q.ready, r)
}

func (q *queue) add(r *record) {
	q.records = append(q.records, r)
	*q.totals.counter(r.state)++
	q.totals.Published++
}

// setState changes a record's state and updates the queue's totals.
func (r *record) setState(s State) {
	*r.queue.totals.counter(r.state)--
	*r.queue.totals.counter(s)++
	r.state = s
}

func (q *queue) removeReady(r *record) {
	if r.heapIndex >= 0 {
		heap.Remove(&q.ready, r.heapIndex)
	}
}

type readyHeap []*record

func (h readyHeap) Len() int           { return len(h) }
func (h readyHeap) Less(i, j int) bool { return h[i].sortKey < h[j].sortKey }
func (h readyHeap) Swap(i, j int) {
	h[i], h[j] = h[j], h[i]
	h[i].heapIndex, h[j].heapIndex = i, j
}
func (h *readyHeap) Push(x any) {
	r := x.(*record)
	r.heapIndex = len(*h)
	*h = append(*h, r)
}
func (h *readyHeap) Pop() any {
	old := *h
	r := old[len(old)-1]
	r.heapIndex = -1
	old[len(old)-1] = nil
	*h = old[:len(old)-1]
	return r
}
