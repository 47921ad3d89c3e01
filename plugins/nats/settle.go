// SPDX-License-Identifier: Apache-2.0

package nats

import (
	"context"
	"errors"
	"sync/atomic"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/pluginapi"
	"github.com/longshore-go/longshore/pluginapi/driver"
)

// maxDelay is the longest delay for a nak. A longer one could overflow the redelivery time that the
// server computes.
const maxDelay = 100 * 365 * 24 * time.Hour

// handle identifies a delivery. It does not refer to a connection, so the delivery can be settled
// after a reconnect.
type handle struct {
	reply  string // the subject for the delivery's acks
	origin *origin
}

// origin identifies the consumer that a delivery came from. Each call of Read creates one.
type origin struct {
	stream, name string
	created      time.Time
	closed       atomic.Bool // Read has returned, or the consumer was deleted
}

// lookUp returns the state of a consumer, or driver.ErrStale if it was deleted or recreated.
func (s *session) lookUp(ctx context.Context, o *origin) (*jetstream.ConsumerInfo, error) {
	consumer, err := s.consumer(ctx, o.stream, o.name)
	switch {
	case errors.Is(err, jetstream.ErrConsumerNotFound), errors.Is(err, jetstream.ErrStreamNotFound),
		err == nil && !consumer.CachedInfo().Created.Equal(o.created):
		return nil, driver.ErrStale
	case err != nil:
		return nil, transient(core.FaultUnavailable, "%v", s.classifyRequest("look up consumer "+o.name, err))
	}
	return consumer.CachedInfo(), nil
}

// Settle implements [driver.Session].
func (s *session) Settle(ctx context.Context, verdicts []pluginapi.Verdict, fail func(int, error)) {
	// An ack identifies its message only by consumer name and sequence number. If the stream was
	// recreated after the delivery, the ack would remove a different message. So if the subscription
	// has stopped reading or its consumer was deleted, first check that the same consumer still exists.
	checked := make(map[*origin]error)
	earlier := s.conn.LastError()
	var m nats.Msg
	errs := make([]error, len(verdicts))
	for i := range verdicts {
		h := verdicts[i].Handle.(*handle)
		if _, ok := checked[h.origin]; !ok && h.origin.closed.Load() {
			_, checked[h.origin] = s.lookUp(ctx, h.origin)
		}
		errs[i] = checked[h.origin]
		if errs[i] == nil {
			m = nats.Msg{Reply: h.reply, Sub: s.inbox} // Sub determines the connection on which the client sends the ack
			errs[i] = settle(&m, &verdicts[i])
		}
	}
	// The client buffers the verdicts. Flush them before reporting success, because a crash would
	// lose the buffer.
	flushErr := s.flush(ctx)
	// Do not report a denial as a failure, because the server may have applied some of the verdicts.
	if d, ok := s.denialSince(earlier); ok {
		s.ackDenials.add(verdicts[0].Handle.(*handle).origin, d, verdicts...)
	}
	for i, err := range errs {
		if err == nil {
			err = flushErr
		}
		fail(i, err)
	}
}

func settle(m *nats.Msg, v *pluginapi.Verdict) (err error) {
	switch v.Kind {
	case core.VerdictAck:
		err = m.Ack()
	case core.VerdictRequeue:
		err = m.NakWithDelay(min(v.Delay, maxDelay))
	case core.VerdictReject:
		err = m.Term()
	case core.VerdictExtend:
		err = m.InProgress()
	default: // the driver passes no other kinds
	}
	if errors.Is(err, nats.ErrConnectionClosed) {
		return transient(core.FaultUnavailable, "settle a message: the connection is closed")
	}
	return err
}
