// SPDX-License-Identifier: Apache-2.0

package pluginapi

import (
	"context"
	"slices"
	"time"

	"github.com/longshore-go/longshore/internal/guard"
	"github.com/longshore-go/longshore/internal/wire/convert"
	"github.com/longshore-go/longshore/internal/wire/frame"
	"github.com/longshore-go/longshore/internal/wire/transportpb"
)

const (
	// defaultHandoverTimeout applies to a handover whose context has no deadline.
	defaultHandoverTimeout = time.Minute
	// blindHandoverTimeout limits a handover if the host cannot be told of it. Such a
	// host keeps starting the scopes' messages, so a longer wait would gain little.
	blindHandoverTimeout = time.Second
	// confirmTimeout limits a call of ConfirmOwnership.
	confirmTimeout = 5 * time.Second
)

// notice is a message for the host that must follow the result of the running Receive.
// The receiver therefore sends it.
type notice struct {
	response frame.SubscribeResponse
	withdraw []string // scopes whose buffered deliveries must not follow it
	sent     chan struct{}
}

// notify has the receiver send n, and waits for that.
func (sub *subscription) notify(ctx context.Context, n notice) error {
	n.sent = make(chan struct{})
	sub.mu.Lock()
	sub.notices = append(sub.notices, n)
	if sub.cancelReceive != nil {
		sub.cancelReceive()
	}
	sub.mu.Unlock()
	wake(sub.wakeReceiver)
	select {
	case <-n.sent:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

// sendNotice sends the oldest notice.
func (r *receiver) sendNotice() {
	sub := r.sub
	sub.mu.Lock()
	n := sub.notices[0]
	sub.notices = sub.notices[1:]
	sub.mu.Unlock()
	r.pending = slices.DeleteFunc(r.pending, func(d Delivery) bool { return slices.Contains(n.withdraw, d.Scope) })
	if n.response.Handover == nil || sub.acceptsHandover {
		sub.sendOrFail(&n.response)
	}
	close(n.sent)
}

// handOver is the function that a [HandoverRequester] calls.
func (sub *subscription) handOver(ctx context.Context, scopes []string) error {
	timeout := defaultHandoverTimeout
	if deadline, ok := ctx.Deadline(); ok {
		timeout = time.Until(deadline)
	}
	if !sub.acceptsHandover {
		timeout = min(timeout, blindHandoverTimeout)
	}
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	defer context.AfterFunc(sub.ctx, cancel)()

	scopes = slices.Clone(scopes)
	handover := &transportpb.Handover{Timeout: int64(timeout)}
	for _, scope := range scopes {
		handover.Scopes = append(handover.Scopes, convert.ValidUTF8(scope))
	}
	if err := sub.notify(ctx, notice{response: frame.SubscribeResponse{Handover: handover}, withdraw: scopes}); err != nil {
		return err
	}
	for changed := sub.watchScopes(scopes); changed != nil; changed = sub.watchScopes(scopes) {
		select {
		case <-changed:
		case <-ctx.Done():
			return ctx.Err()
		}
	}
	return nil
}

// watchScopes returns nil if the scopes have no unsettled deliveries. Otherwise it
// returns a channel that is closed when that may have changed.
func (sub *subscription) watchScopes(scopes []string) <-chan struct{} {
	sub.mu.Lock()
	defer sub.mu.Unlock()
	inScopes := func(id uint64) bool { return slices.Contains(scopes, sub.ledger.Find(id).Scope) }
	if !slices.ContainsFunc(sub.ledger.AppendAll(nil), inScopes) {
		return nil
	}
	if sub.ledgerChanged == nil {
		sub.ledgerChanged = make(chan struct{})
	}
	return sub.ledgerChanged
}

// wakeHandovers makes the waiting handovers check their scopes. The caller holds sub.mu.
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
		if sub.notify(sub.ctx, notice{response: frame.SubscribeResponse{Ownership: sub.confirmOwnership()}}) != nil {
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
	if err != nil {
		f = toFault("confirm ownership", err)
	}
	if f != nil {
		return &transportpb.Ownership{Fault: convert.FromFault(truncateFault(f))}
	}
	return &transportpb.Ownership{ValidFor: int64(validFor)}
}
