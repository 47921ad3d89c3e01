// SPDX-License-Identifier: Apache-2.0

//go:build unix

package main

import (
	"container/heap"
	"crypto/rand"
	"encoding/binary"
	"errors"
	"sync"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/longshore-go/longshore/internal/testkit/faulty"
	pb "github.com/longshore-go/longshore/internal/wire/transportpb"
)

// dedupLimit bounds the dedup ids that a queue remembers.
const dedupLimit = 1 << 16

var errClosed = errors.New("the endpoint is closed")

type entry struct {
	seq           uint64
	message       *pb.Outgoing
	identity      []byte
	size          uint64 // bytes of payload and headers
	storedAt      int64  // publish time in Unix nanoseconds
	due           int64  // earliest delivery in Unix nanoseconds; 0 means now
	deliveryCount uint32 // deliveries so far
	leaseEnd      time.Time
	acked         bool // in group mode: acked, but not yet committed
}

// queue holds the messages published to one name, in publish order. A requeued message
// returns to its original position, after its delay if it has one. The mutex is held
// during journal writes, so that the journal has the same order as the queue.
type queue struct {
	name string
	refs int // number of users; guarded by store.mu

	mu             sync.Mutex
	changed        *sync.Cond // signals any change that a subscription waits for
	journal        *journal   // nil after close
	persistence    *faulty.Persistence
	identityPrefix []byte // random prefix that makes identities unique across queues
	lastSeq        uint64
	ready          entryHeap
	delayed        entryHeap
	timer          *time.Timer
	dedup          map[string]bool
	dedupOrder     []string  // the remembered dedup ids, oldest first
	popCount       int       // messages popped so far, for the Reorders defect
	lastReadyAt    time.Time // when enqueue last added a ready message
}

func openQueue(path, name string, persistence *faulty.Persistence) (*queue, error) {
	q := &queue{name: name, persistence: persistence, dedup: map[string]bool{}, ready: entryHeap{less: bySeq}, delayed: entryHeap{less: byDue}}
	q.changed = sync.NewCond(&q.mu)
	live := map[uint64]*entry{}
	j, err := openJournal(path, func(op byte, body []byte) error { return q.replay(live, op, body) })
	if err != nil {
		return nil, err
	}
	q.journal = j
	if j.size == 0 {
		q.identityPrefix = make([]byte, 8)
		_, _ = rand.Read(q.identityPrefix) // it never fails
		if err := j.write(appendRecord(nil, opQueue, nil, append(q.identityPrefix, name...))); err != nil {
			return nil, err
		}
	}
	for _, e := range live {
		loses := persistence.LosesDelayed
		if e.deliveryCount > 0 {
			loses = persistence.LosesRetries
		}
		if loses && e.due != 0 {
			continue
		}
		e.identity = q.identity(e.seq)
		q.enqueue(e)
	}
	return q, nil
}

// replay applies one journal record to the live entries, which are keyed by sequence
// number.
func (q *queue) replay(live map[uint64]*entry, op byte, body []byte) error {
	if len(body) < 8 {
		return errors.New("a record is too short")
	}
	if op == opQueue {
		q.identityPrefix = body[:8:8]
		return nil
	}
	seq := binary.BigEndian.Uint64(body)
	e := live[seq]
	switch {
	case op == opPut && len(body) >= 24:
		o := &pb.Outgoing{}
		if err := proto.Unmarshal(body[24:], o); err != nil {
			return err
		}
		live[seq] = &entry{seq: seq, message: o, size: messageSize(o), storedAt: int64(binary.BigEndian.Uint64(body[8:])),
			due: int64(binary.BigEndian.Uint64(body[16:]))}
		q.lastSeq = max(q.lastSeq, seq)
		q.rememberDedupID(o.GetDedupId())
	case op == opDeliver && e != nil:
		e.deliveryCount++
		e.due = 0
		if q.persistence.ResetsCounts {
			e.deliveryCount = 0
		}
		if q.persistence.LosesUnsettled {
			delete(live, seq)
		}
	case op == opRequeue && e != nil && len(body) >= 16:
		e.due = int64(binary.BigEndian.Uint64(body[8:]))
	case op == opRemove && !q.persistence.ForgetsAcks:
		delete(live, seq)
	}
	return nil
}

func (q *queue) identity(seq uint64) []byte {
	return binary.BigEndian.AppendUint64(append([]byte(nil), q.identityPrefix...), seq)
}

// enqueue adds e to the ready or the delayed heap. The caller holds q.mu, unless the
// queue is still being opened.
func (q *queue) enqueue(e *entry) {
	if e.due > time.Now().UnixNano() {
		heap.Push(&q.delayed, e)
		q.resetTimer()
		return
	}
	heap.Push(&q.ready, e)
	q.lastReadyAt = time.Now()
	q.changed.Broadcast()
}

// resetTimer sets the timer for the earliest delayed message. The caller holds q.mu.
func (q *queue) resetTimer() {
	if len(q.delayed.entries) == 0 || q.journal == nil {
		return
	}
	wait := time.Until(time.Unix(0, q.delayed.entries[0].due))
	if q.timer == nil {
		q.timer = time.AfterFunc(wait, q.promoteDue)
		return
	}
	q.timer.Reset(wait)
}

func (q *queue) promoteDue() {
	q.mu.Lock()
	defer q.mu.Unlock()
	for now := time.Now().UnixNano(); len(q.delayed.entries) > 0 && q.delayed.entries[0].due <= now; {
		heap.Push(&q.ready, heap.Pop(&q.delayed))
	}
	q.resetTimer()
	q.changed.Broadcast()
}

// put stores a message. If dedup is set, it skips a message whose dedup id is known.
func (q *queue) put(o *pb.Outgoing, delay time.Duration, dedup bool) error {
	q.mu.Lock()
	defer q.mu.Unlock()
	if q.journal == nil {
		return errClosed
	}
	if dedup && q.dedup[o.GetDedupId()] {
		return nil
	}
	body, err := proto.Marshal(o)
	if err != nil {
		return err
	}
	now := time.Now()
	e := &entry{seq: q.lastSeq + 1, message: o, identity: q.identity(q.lastSeq + 1), size: messageSize(o), storedAt: now.UnixNano()}
	if delay > 0 {
		e.due = now.Add(delay).UnixNano()
	}
	if err := q.journal.write(appendRecord(nil, opPut, []uint64{e.seq, uint64(e.storedAt), uint64(e.due)}, body)); err != nil {
		return err
	}
	q.lastSeq = e.seq
	q.rememberDedupID(o.GetDedupId())
	q.enqueue(e)
	return nil
}

func (q *queue) rememberDedupID(id string) {
	if id == "" || q.dedup[id] {
		return
	}
	if len(q.dedupOrder) == dedupLimit {
		delete(q.dedup, q.dedupOrder[0])
		q.dedupOrder = q.dedupOrder[1:]
	}
	q.dedup[id] = true
	q.dedupOrder = append(q.dedupOrder, id)
}

func (q *queue) close() {
	q.mu.Lock()
	defer q.mu.Unlock()
	if q.journal != nil {
		_ = q.journal.f.Close()
		q.journal = nil
	}
	if q.timer != nil {
		q.timer.Stop()
	}
	q.changed.Broadcast()
}

// messageSize returns the size of a message's payload and headers. Size limits and credit use this size.
func messageSize(o *pb.Outgoing) uint64 {
	n := len(o.GetPayload())
	for _, h := range o.GetHeaders() {
		n += len(h.GetName()) + len(h.GetValue())
	}
	return uint64(n)
}
