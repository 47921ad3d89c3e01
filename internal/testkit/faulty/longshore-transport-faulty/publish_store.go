// SPDX-License-Identifier: Apache-2.0

//go:build unix

package main

import (
	"context"
	"errors"
	"time"

	pb "github.com/longshore-go/longshore/internal/wire/transportpb"
)

// storeFrame stores messages in order and returns their receipts. Stalled messages get
// no receipt.
func (pub *publisher) storeFrame(items []*pb.Outgoing) []*pb.Receipt {
	var receipts []*pb.Receipt
	for i, o := range items {
		if i > 0 && pub.behavior.StoresFirstOnly {
			receipts = append(receipts, &pb.Receipt{Id: o.GetId(), Status: pb.ReceiptStatus_RECEIPT_STATUS_CONFIRMED})
			continue
		}
		if r := pub.accept(o); r != nil {
			receipts = append(receipts, r)
		}
	}
	if pub.behavior.Receipts != nil {
		receipts = pub.behavior.Receipts(receipts)
	}
	return receipts
}

// accept stores one message and returns its receipt, or nil if the message is stalled.
func (pub *publisher) accept(o *pb.Outgoing) *pb.Receipt {
	if f := pub.validate(o); f != nil {
		return refusedReceipt(o, f)
	}
	if stalls, f := pub.tryStall(o); f != nil {
		return refusedReceipt(o, f)
	} else if stalls {
		return nil
	}
	confirmed := &pb.Receipt{Id: o.GetId(), Status: pb.ReceiptStatus_RECEIPT_STATUS_CONFIRMED}
	if pub.checkLimits(o) != nil {
		return confirmed // only the NoLimits defect gets here; it drops the message
	}
	if pub.behavior.Store != nil {
		o = pub.behavior.Store(o)
		if o == nil {
			return confirmed
		}
	}
	if pub.behavior.LongNameDisconnects && len(o.GetName()) > longNameThreshold {
		pub.p.disconnect()
	}
	q, ok := pub.queues[o.GetName()]
	if !ok {
		var f *pb.Fault
		q, f = pub.p.store.acquire(o.GetName())
		if f != nil {
			return refusedReceipt(o, f)
		}
		pub.queues[o.GetName()] = q
	}
	if pub.behavior.StoreDelay > 0 {
		pub.storeLater(q, o)
		return confirmed
	}
	if err := pub.put(q, o); errors.Is(err, errClosed) {
		return refusedReceipt(o, fault(closed, "publish: the endpoint is closed"))
	} else if err != nil {
		return refusedReceipt(o, transientFault(unavailable, "publish: write the journal: %v", err))
	}
	return confirmed
}

// put stores a message, and any duplicates that the behavior asks for.
func (pub *publisher) put(q *queue, o *pb.Outgoing) error {
	delay := time.Duration(o.GetDeliverAfter())
	if pub.behavior.NoDelays {
		delay = 0
	}
	if pub.behavior.BlocksWhenUnread {
		q.waitForReaders(pub.stream.Context())
	}
	err := q.put(o, delay, !pub.behavior.NoDedup)
	for range pub.behavior.Duplicates {
		err = errors.Join(err, q.put(o, delay, false))
	}
	return err
}

// waitForReaders blocks while the queue is full, for the BlocksWhenUnread defect.
func (q *queue) waitForReaders(ctx context.Context) {
	const full = 500
	defer context.AfterFunc(ctx, q.changed.Broadcast)()
	q.mu.Lock()
	defer q.mu.Unlock()
	for len(q.ready.entries) >= full && q.journal != nil && ctx.Err() == nil {
		q.changed.Wait()
	}
}

func (pub *publisher) validate(o *pb.Outgoing) *pb.Fault {
	pub.mu.Lock()
	isClosed := pub.closed
	pub.mu.Unlock()
	if isClosed {
		return fault(closed, "publish: the endpoint is closed")
	}
	if o.GetName() == "" {
		return fault(invalid, "publish: the name is empty; name the queue")
	}
	if problems := checkOptions(o.GetOptions()); len(problems) > 0 {
		f := fault(invalid, "publish: the options are wrong")
		f.Diagnostics = problems
		return f
	}
	if o.GetDeliverAfter() >= int64(maxDelay) {
		return fault(unsupported, "publish: deliver_after is %v, it has to be below %v", time.Duration(o.GetDeliverAfter()), maxDelay)
	}
	if pub.behavior.NoLimits {
		return nil
	}
	return pub.checkLimits(o)
}

func (pub *publisher) checkLimits(o *pb.Outgoing) *pb.Fault {
	if n := messageSize(o); n > maxBytes {
		return fault(tooLarge, "publish: payload and headers have %d bytes, the limit is %d", n, maxBytes)
	}
	if n := len(o.GetHeaders()); n > maxHeaders {
		return fault(tooLarge, "publish: the message has %d headers, the limit is %d", n, maxHeaders)
	}
	return nil
}

func refusedReceipt(o *pb.Outgoing, f *pb.Fault) *pb.Receipt {
	return &pb.Receipt{Id: o.GetId(), Status: pb.ReceiptStatus_RECEIPT_STATUS_REFUSED, Fault: f}
}

// tryStall reports whether the message is for the stalled destination, which never sends receipts.
// If so, it records the message's id, or returns a fault if too many messages are stalled.
func (pub *publisher) tryStall(o *pb.Outgoing) (bool, *pb.Fault) {
	name := pub.p.settings.stalledDestination // needs no lock, because settings do not change after Connect
	pub.mu.Lock()
	defer pub.mu.Unlock()
	if blocked := pub.behavior.StallsAll && len(pub.stalledIDs) > 0; !blocked && (name == "" || o.GetName() != name) {
		return false, nil
	}
	if len(pub.stalledIDs) == maxStalled {
		return true, transientFault(exhausted, "publish: %d messages wait for %s, which does not answer", maxStalled, name)
	}
	pub.stalledIDs = append(pub.stalledIDs, o.GetId())
	return true, nil
}

// pendingWrite is a message that is confirmed but not yet stored.
type pendingWrite struct {
	q  *queue
	o  *pb.Outgoing
	at time.Time
}

func (pub *publisher) storeLater(q *queue, o *pb.Outgoing) {
	pub.mu.Lock()
	defer pub.mu.Unlock()
	pub.pendingWrites = append(pub.pendingWrites, pendingWrite{q, o, time.Now().Add(pub.behavior.StoreDelay)})
	time.AfterFunc(pub.behavior.StoreDelay, func() { pub.storePending(time.Now()) })
}

func (pub *publisher) storePending(now time.Time) {
	pub.mu.Lock()
	defer pub.mu.Unlock()
	for len(pub.pendingWrites) > 0 && !pub.pendingWrites[0].at.After(now) {
		if err := pub.put(pub.pendingWrites[0].q, pub.pendingWrites[0].o); err != nil {
			logf(levelError, "store late: %v", err)
		}
		pub.pendingWrites = pub.pendingWrites[1:]
	}
}

// flush stores all pending writes. The LosesPending defect drops them instead.
func (pub *publisher) flush() {
	if pub.behavior.LosesPending {
		pub.mu.Lock()
		pub.pendingWrites = nil
		pub.mu.Unlock()
	}
	pub.storePending(time.Now().Add(pub.behavior.StoreDelay))
}
