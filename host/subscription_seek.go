// SPDX-License-Identifier: Apache-2.0

package host

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host/internal/base/errtext"
	"github.com/longshore-go/longshore/host/internal/consume/engine"
	"github.com/longshore-go/longshore/host/internal/pluginio/stream"
	"github.com/longshore-go/longshore/internal/wire/transportpb"
)

// ErrNoSeek means the transport does not support seeking. No request was sent to
// it.
var ErrNoSeek = errors.New("the transport does not support seeking; set the start position in the subscription's options")

// ErrSubscriptionEnded means the subscription has reached its end and delivers no
// more messages. A subscription that has only caught up has not ended.
var ErrSubscriptionEnded = errors.New("the subscription has ended; start a new host to read it again")

// maxPositionBytes is the protocol's limit for a position, in bytes.
const maxPositionBytes = 512 << 10

// Position is a target for [Subscription.Seek]. The zero value is invalid.
type Position struct {
	kind  transportpb.PositionKind
	time  time.Time
	value []byte
}

// Earliest returns the position of the oldest available message.
func Earliest() Position {
	return Position{kind: transportpb.PositionKind_POSITION_KIND_BEGINNING}
}

// Latest returns the position after the newest message, so that only messages
// published from now on are delivered.
func Latest() Position {
	return Position{kind: transportpb.PositionKind_POSITION_KIND_END}
}

// PublishedAfter returns the position of the first message published after t, using
// the transport's clock and precision. Some transports include messages published
// exactly at t. t must be between the years 1970 and 2262.
func PublishedAfter(t time.Time) Position {
	return Position{kind: transportpb.PositionKind_POSITION_KIND_TIME, time: t}
}

// AtPosition returns the position of a specific message. position comes from
// [Message.Position] or a [Receipt] on the same endpoint, or has a format described
// in the transport's documentation. The bytes are copied.
func AtPosition(position []byte) Position {
	return Position{kind: transportpb.PositionKind_POSITION_KIND_EXACT, value: cloneBytes(position)}
}

// String returns a readable description of the position.
func (p Position) String() string {
	switch p.kind {
	case transportpb.PositionKind_POSITION_KIND_BEGINNING:
		return "the earliest message"
	case transportpb.PositionKind_POSITION_KIND_END:
		return "the latest message"
	case transportpb.PositionKind_POSITION_KIND_TIME:
		return "the first message published after " + p.time.Format(time.RFC3339Nano)
	case transportpb.PositionKind_POSITION_KIND_EXACT:
		return "position " + errtext.Printable(string(p.value[:min(len(p.value), maxPrintedPosition)]))
	default:
		return "no position"
	}
}

const maxPrintedPosition = 64

// request validates p and converts it to the protocol's type.
func (p Position) request() (*transportpb.Seek, *core.Fault) {
	to := &transportpb.Seek{Kind: p.kind, Value: p.value}
	invalid := func(format string, args ...any) (*transportpb.Seek, *core.Fault) {
		return nil, &core.Fault{Code: core.FaultInvalid, Message: fmt.Sprintf(format, args...)}
	}
	switch p.kind {
	case transportpb.PositionKind_POSITION_KIND_UNSPECIFIED:
		return invalid("the position is not set; use Earliest, Latest, PublishedAfter or AtPosition")
	case transportpb.PositionKind_POSITION_KIND_TIME:
		to.Time = p.time.UnixNano()
		if p.time.Unix() < 0 || !time.Unix(0, to.Time).Equal(p.time) {
			return invalid("%s is outside the years 1970 to 2262", p.time.Format(time.RFC3339Nano))
		}
	case transportpb.PositionKind_POSITION_KIND_EXACT:
		switch n := len(p.value); {
		case n == 0:
			return invalid("the position is empty: the transport does not report message positions")
		case n > maxPositionBytes:
			return invalid("the position has %d bytes: the limit is %d", n, maxPositionBytes)
		}
	}
	return to, nil
}

// SeekError reports why [Subscription.Seek] failed.
type SeekError struct {
	Endpoint     string
	Subscription string
	To           Position
	MaybeMoved   bool // the position may have changed despite the error
	Err          error
}

// Error names the subscription, the position and the reason.
func (e *SeekError) Error() string {
	maybe := ""
	if e.MaybeMoved {
		maybe = " (it may have moved)"
	}
	return fmt.Sprintf("seek subscription %s of endpoint %s to %v%s: %v", e.Subscription, e.Endpoint, e.To, maybe, e.Err)
}

// Unwrap returns the reason.
func (e *SeekError) Unwrap() error { return e.Err }

// Seek moves the subscription to a new position and waits until it has moved. No
// messages are dispatched in the meantime.
//
// Earlier deliveries become invalid. Those not yet dispatched are discarded.
// Running handlers continue, but their verdicts are ignored: an ack does not
// prevent a replay, and a retry publishes a copy only if redelivery is uncertain.
// Copies and dead letters that are already in flight or scheduled are still
// published.
//
// A subscription shared by several hosts may move for all of them. See
// the transport's documentation for what a position means and which messages are
// replayed. The new position survives a plugin restart only if the transport stores
// positions.
//
// Seek may be called from any goroutine, including the subscription's handler, and
// while paused. Concurrent seeks run one at a time. Without a deadline, Seek waits
// up to a minute. Cancelling ctx ends the wait but not the seek.
//
// Errors have type [*SeekError] and wrap one of:
//   - [ErrEndpointDown] before the host is ready, while the plugin is down, or
//     during shutdown
//   - [ErrNoSeek] or [ErrSubscriptionEnded]
//   - a [*core.Fault] if the position was rejected; nothing changed unless
//     MaybeMoved reports that some partitions may have moved
//   - the context's error
func (s *Subscription) Seek(ctx context.Context, to Position) error {
	s.mustExist("Subscription.Seek")
	failed := func(maybeMoved bool, err error) error {
		return &SeekError{Endpoint: s.endpoint.name, Subscription: s.name, To: to, MaybeMoved: maybeMoved, Err: err}
	}
	request, fault := to.request()
	if fault != nil {
		return failed(false, fault)
	}
	if err := ctx.Err(); err != nil {
		return failed(false, err)
	}
	consumer, canSeek := s.seekable()
	switch {
	case consumer == nil:
		return failed(false, ErrEndpointDown)
	case !canSeek:
		return failed(false, ErrNoSeek)
	}
	maybeMoved, err := consumer.Seek(ctx, request)
	switch {
	case errors.Is(err, stream.ErrDetached):
		return failed(maybeMoved, ErrEndpointDown)
	case errors.Is(err, stream.ErrEnded):
		return failed(maybeMoved, ErrSubscriptionEnded)
	case err != nil:
		return failed(maybeMoved, err)
	}
	s.endpoint.host.options.logger.Info("subscription was moved", "endpoint", s.endpoint.name, "subscription", s.name, "to", to.String())
	return nil
}

// seekable returns the current consumer, or nil if the host is not running, and whether
// the transport supports seeking.
func (s *Subscription) seekable() (*engine.Consumer, bool) {
	s.pauseState.mu.Lock()
	defer s.pauseState.mu.Unlock()
	return s.pauseState.consumer, s.pauseState.canSeek
}
