// SPDX-License-Identifier: Apache-2.0

package nats

import (
	"cmp"
	"context"
	"errors"
	"time"

	"github.com/nats-io/nats.go/jetstream"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/internal/base/backoff"
	"github.com/longshore-go/longshore/pluginapi"
	"github.com/longshore-go/longshore/pluginapi/driver"
)

// exitTime is how long a killed service's plugin may keep its pull request open.
const exitTime = 2 * time.Second

// sequence tracks the numbers that the server gives to a consumer's deliveries. A skipped number
// went either to another replica, or to a pull request that this replica has abandoned.
type sequence struct {
	last uint64
	// abandonedUntil is the time by which the server will have ended all abandoned pull requests.
	// It is reset to zero when a message arrives after that time.
	abandonedUntil time.Time
}

// abandon records that, for up to d from now, the server may still send messages to an abandoned pull request.
func (s *sequence) abandon(d time.Duration) {
	if until := time.Now().Add(d); until.After(s.abandonedUntil) {
		s.abandonedUntil = until
	}
}

// follow records m's delivery number, and reports to the driver if any deliveries were skipped before it.
func (s *sequence) follow(m jetstream.Msg, sub *driver.Subscription) {
	meta, err := m.Metadata()
	if err != nil {
		return // reader.put reports the error
	}
	if meta.Sequence.Consumer != s.last+1 {
		sub.Skipped(!s.abandonedUntil.IsZero())
	}
	s.last = meta.Sequence.Consumer
	if time.Now().After(s.abandonedUntil) {
		s.abandonedUntil = time.Time{}
	}
}

// keepOrder prepares the reader for a subscription with KeepOrder.
func (r *reader) keepOrder() {
	r.sequence.last = r.consumer.CachedInfo().Delivered.Consumer
	r.sequence.abandon(exitTime)
	if !r.sub.Opened.IsZero() {
		r.sequence.abandon(pullTimeout) // the server may still send messages to the previous connection's pull request
	}
	r.sub.OnUnacked(r.unacked)
	// Naks at shutdown could use up max_deliver, because the server counts every delivery, and in a rolling deploy
	// each replica may nak the same message. Without that limit they are harmless: KeepOrder counts attempts locally.
	if r.sub.Capabilities.MaxDeliveries == 0 {
		r.sub.OnHandBack(r.handBack)
	}
}

func (r *reader) unacked(ctx context.Context) (int, error) {
	info, err := r.session.lookUp(ctx, r.origin)
	if errors.Is(err, driver.ErrStale) {
		return 0, r.deleted()
	} else if err != nil {
		return 0, err
	}
	return info.NumAckPending, nil
}

// handBack naks the unhandled messages at shutdown, so that the next process need not wait for them.
func (r *reader) handBack(ctx context.Context, handles []any) error {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.collect()
	if r.arrivals != nil {
		backoff.Sleep(ctx, pullGrace)
	}
	r.closePull()
	for _, m := range r.waiting {
		handles = append(handles, &handle{reply: m.Reply(), origin: r.origin})
	}
	r.waiting = nil
	if len(handles) == 0 {
		return nil
	}
	naks := make([]pluginapi.Verdict, len(handles))
	for i, h := range handles {
		naks[i] = pluginapi.Verdict{Handle: h, Kind: core.VerdictRequeue}
	}
	var failure error
	r.session.Settle(ctx, naks, func(_ int, err error) { failure = cmp.Or(failure, err) })
	return failure
}
