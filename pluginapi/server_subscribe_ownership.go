// SPDX-License-Identifier: Apache-2.0

package pluginapi

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/longshore-go/longshore/internal/base/guard"
	"github.com/longshore-go/longshore/internal/base/monitor"
	"github.com/longshore-go/longshore/internal/wire/convert"
	"github.com/longshore-go/longshore/internal/wire/frame"
	"github.com/longshore-go/longshore/internal/wire/transportpb"
)

const (
	// defaultHandoverTimeout applies to a handover whose context has no deadline.
	defaultHandoverTimeout = time.Minute
	// confirmTimeout limits a call of ConfirmOwnership.
	confirmTimeout = 5 * time.Second
)

// notice is a message for the host that must be sent after the batch of the running Receive.
// The receiver goroutine therefore sends it.
type notice struct {
	send func() // runs on the receiver's goroutine
	sent chan struct{}
}

// notify makes the receiver goroutine call the function send, and waits for the call. If ctx ends first, the
// call is canceled, because a late handover could affect deliveries that arrived after the scope was reassigned.
func (sub *subscription) notify(ctx context.Context, send func()) error {
	n := &notice{send: send, sent: make(chan struct{})}
	sub.mu.Lock()
	sub.notices = append(sub.notices, n)
	if sub.cancelReceive != nil {
		sub.cancelReceive()
	}
	sub.mu.Unlock()
	monitor.Signal(sub.wakeReceiver)
	select {
	case <-n.sent:
		return nil
	case <-ctx.Done():
	}
	sub.mu.Lock()
	defer sub.mu.Unlock()
	sub.notices = slices.DeleteFunc(sub.notices, func(other *notice) bool { return other == n })
	return ctx.Err()
}

// sendNotices sends the queued notices, oldest first.
func (r *receiver) sendNotices() {
	sub := r.sub
	sub.mu.Lock()
	notices := sub.notices
	sub.notices = nil
	sub.mu.Unlock()
	for _, n := range notices {
		n.send()
		close(n.sent)
	}
}

// handOver runs a handover of the scopes. The SDK passes it to [HandoverRequester.SetHandoverFunc].
func (sub *subscription) handOver(ctx context.Context, scopes []string) error {
	if len(scopes) == 0 {
		return nil
	}
	timeout := defaultHandoverTimeout
	if deadline, ok := ctx.Deadline(); ok {
		timeout = time.Until(deadline)
	}
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	defer context.AfterFunc(sub.ctx, cancel)()

	scopes = slices.Clone(scopes)
	var ids []uint64
	if err := sub.notify(ctx, func() { ids = sub.receiver.beginHandover(ctx, scopes) }); err != nil {
		return err
	}
	for _, id := range ids {
		for changed := sub.watchDelivery(id); changed != nil; changed = sub.watchDelivery(id) {
			select {
			case <-changed:
			case <-ctx.Done():
				return ctx.Err()
			}
		}
	}
	return nil
}

// beginHandover drops the buffered deliveries of scopes and tells the host of the
// handover. It returns the ids of the scopes' unsettled deliveries. ctx has a deadline.
func (r *receiver) beginHandover(ctx context.Context, scopes []string) []uint64 {
	sub := r.sub
	r.pending = slices.DeleteFunc(r.pending, func(d Delivery) bool { return slices.Contains(scopes, d.Scope) })
	deadline, _ := ctx.Deadline()
	if left := time.Until(deadline); left > 0 {
		handover := &transportpb.Handover{Timeout: int64(left)}
		for _, scope := range scopes {
			handover.Scopes = append(handover.Scopes, convert.ValidUTF8(scope))
		}
		sub.sendOrFail(&frame.SubscribeResponse{Handover: handover})
	}
	sub.mu.Lock()
	defer sub.mu.Unlock()
	return slices.DeleteFunc(sub.ledger.AppendAll(nil), func(id uint64) bool {
		return !slices.Contains(scopes, sub.ledger.Find(id).Scope)
	})
}

// watchDelivery returns nil if the host has finished with a delivery. Otherwise it
// returns a channel that is closed when that may have changed.
func (sub *subscription) watchDelivery(id uint64) <-chan struct{} {
	sub.mu.Lock()
	defer sub.mu.Unlock()
	if e := sub.ledger.Find(id); e == nil || e.Deferred { // the host is done with a deferred requeue, which only awaits its delay
		return nil
	}
	if sub.ledgerChanged == nil {
		sub.ledgerChanged = make(chan struct{})
	}
	return sub.ledgerChanged
}

// wakeHandovers wakes the waiting handovers, so that they recheck their deliveries. The caller holds sub.mu.
func (sub *subscription) wakeHandovers() {
	if sub.ledgerChanged != nil {
		close(sub.ledgerChanged)
		sub.ledgerChanged = nil
	}
}

// runConfirmer is the goroutine that answers the host's requests to confirm ownership.
func (sub *subscription) runConfirmer() {
	defer close(sub.confirmerDone)
	for sub.features.confirmer != nil {
		select {
		case <-sub.wakeConfirmer:
		case <-sub.ctx.Done():
			return
		}
		answer := &frame.SubscribeResponse{Ownership: sub.confirmOwnership()}
		if sub.notify(sub.ctx, func() { sub.sendOrFail(answer) }) != nil {
			return
		}
	}
}

func (sub *subscription) confirmOwnership() *transportpb.Ownership {
	ctx, cancel := context.WithTimeout(sub.ctx, confirmTimeout)
	defer cancel()
	var (
		validFor time.Duration
		err      error
	)
	f := guard.Transport(sub.log, "ConfirmOwnership", func() { validFor, err = sub.features.confirmer.ConfirmOwnership(ctx) })
	switch {
	case err != nil:
		f = toFault("confirm ownership", err)
	case f == nil && validFor <= 0:
		f = contractFault(sub.label, "ownership", fmt.Sprintf("is confirmed for %v", validFor), "return a positive duration or an error")
	}
	if f != nil {
		return &transportpb.Ownership{Fault: convert.FromFault(truncateFault(f))}
	}
	return &transportpb.Ownership{ValidFor: int64(validFor)}
}
