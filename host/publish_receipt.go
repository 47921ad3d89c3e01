// SPDX-License-Identifier: Apache-2.0

package host

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host/internal/consume/settlement"
	"github.com/longshore-go/longshore/host/internal/pluginio/publish"
	"github.com/longshore-go/longshore/internal/wire/frame"
)

// ErrEndpointDown means nothing was sent because the host or the endpoint's plugin is not running, or because
// a handler cannot wait for a reconnect; see [Publisher.Publish]. A replica that has missed the end of "longshore move"
// for the endpoint also returns it, until it is restarted.
var ErrEndpointDown = errors.New("endpoint is down; try again when the host is ready")

// Receipt describes a confirmed publish.
type Receipt struct {
	Unrouted bool   // the message was accepted but has no consumer
	Position []byte // the message's position in the transport, if known
}

// PublishError reports why a publish was not confirmed.
type PublishError struct {
	To        core.Destination
	MaybeSent bool // the message may have been sent, so resending may duplicate it
	Err       error
}

// Error names the destination and the reason.
func (e *PublishError) Error() string {
	maybeSent := ""
	if e.MaybeSent {
		maybeSent = " (it may have been sent)"
	}
	reason := e.Err.Error()
	if engine, ok := e.Err.(*settlement.PublishError); ok { //nolint:errorlint // its Error method would repeat the destination
		reason = engine.Text()
	}
	return fmt.Sprintf("publish to %v%s: %s", e.To, maybeSent, reason)
}

// Unwrap returns the reason.
func (e *PublishError) Unwrap() error { return e.Err }

// Is matches [ErrEndpointDown] if the publish failed because the endpoint was down.
func (e *PublishError) Is(target error) bool {
	return target == ErrEndpointDown && errors.Is(e.Err, publish.ErrDown)
}

// notSentError returns a PublishError for a message that was certainly not sent.
func notSentError(to core.Destination, err error) error { return &PublishError{To: to, Err: err} }

type timeoutError struct{ timeout time.Duration }

func (e *timeoutError) Error() string { return fmt.Sprintf("timed out after %v", e.timeout) }

// Unwrap makes the error match context.DeadlineExceeded.
func (e *timeoutError) Unwrap() error { return context.DeadlineExceeded }

// notRunError is the [ErrEndpointDown] for a publish before Run.
type notRunError struct{}

func (notRunError) Error() string {
	return "the host is not running yet; call Run before publishing"
}

func (notRunError) Unwrap() error { return ErrEndpointDown }

func (h *Host) notServingError() error {
	h.mu.Lock()
	defer h.mu.Unlock()
	if !h.runCalled {
		return notRunError{}
	}
	return ErrEndpointDown
}

func (dest *boundDestination) receiptResult(r frame.Receipt) (Receipt, error) {
	if r.Status == frame.ReceiptConfirmed {
		return Receipt{Unrouted: r.Unrouted, Position: r.Position}, nil
	}
	e := &PublishError{To: dest.to, MaybeSent: r.Status != frame.ReceiptRefused}
	switch {
	case dest.endpoint.window.Down(r):
		e.Err = ErrEndpointDown
	case r.Fault != nil:
		e.Err = r.Fault
	default:
		e.Err = errors.New("the transport gave no reason")
	}
	return Receipt{}, e
}
