// SPDX-License-Identifier: Apache-2.0

package driver

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"sync"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/internal/base/monitor"
	"github.com/longshore-go/longshore/pluginapi"
)

// session wraps a Session. It tracks the calls in progress and the missing receipts.
type session struct {
	Session
	log   *slog.Logger
	ctx   context.Context //nolint:containedctx // ends when the session fails or closes
	fail  context.CancelCauseFunc
	calls sync.WaitGroup // counts the callers that have acquired the session; see link.acquire

	mu      sync.Mutex
	sends   map[*sendCall]struct{} // calls of Send that still lack receipts
	flushed chan struct{}          // signaled when sends becomes empty
}

// sendCall is one call of Send.
type sendCall struct {
	done     func(int, pluginapi.Receipt)
	answered []bool
	missing  int
}

func newSession(dialed Session, log *slog.Logger) *session {
	s := &session{Session: dialed, log: log, sends: make(map[*sendCall]struct{}), flushed: make(chan struct{}, 1)}
	s.ctx, s.fail = context.WithCancelCause(context.Background())
	return s
}

func (s *session) release() { s.calls.Done() }

func (s *session) send(msgs []pluginapi.Outgoing, done func(int, pluginapi.Receipt)) {
	call := &sendCall{done: done, answered: make([]bool, len(msgs)), missing: len(msgs)}
	s.mu.Lock()
	s.sends[call] = struct{}{}
	s.mu.Unlock()
	if err := callDriver(s.log, "Send", func() error {
		s.Send(s.ctx, msgs, func(i int, r pluginapi.Receipt) { s.receive(call, i, r) })
		return nil
	}); err != nil {
		s.fail(errors.New(err.Error())) // replace the session; closing it gives the messages unknown receipts
	}
}

// receive handles the receipt that Session.Send reports for message i of a call.
func (s *session) receive(call *sendCall, i int, r pluginapi.Receipt) {
	if r.Status == pluginapi.ReceiptUnknown && r.Fault != nil && r.Fault.Code == core.FaultUnavailable {
		s.fail(errors.New(r.Fault.Error()))
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if i >= 0 && i < len(call.answered) {
		s.answer(call, i, r)
	}
}

// answer passes a message's receipt to the SDK, unless it already has one. s.mu is
// held, so that flush returns only after the SDK has the receipt.
func (s *session) answer(call *sendCall, i int, r pluginapi.Receipt) {
	if call.answered[i] {
		return
	}
	call.answered[i] = true
	call.done(i, r)
	call.missing--
	if call.missing > 0 {
		return
	}
	delete(s.sends, call)
	if len(s.sends) == 0 {
		monitor.Signal(s.flushed)
	}
}

// flush waits for the missing receipts, unless ctx ends or the session fails.
func (s *session) flush(ctx context.Context) {
	for {
		s.mu.Lock()
		missing := len(s.sends)
		s.mu.Unlock()
		if missing == 0 {
			return
		}
		select {
		case <-s.flushed:
		case <-s.ctx.Done():
			return
		case <-ctx.Done():
			return
		}
	}
}

// close closes the connection and then reports the missing receipts as unknown. The
// order matters, because the SDK reuses a message's memory after its receipt.
func (s *session) close(ctx context.Context) error {
	s.fail(errors.New("the connection was closed"))
	err := callDriver(s.log, "Close", func() error { return s.Close(ctx) })
	// If ctx ends first, the wait continues in the background.
	if monitor.Join(ctx, func() { s.calls.Wait(); s.abandonSends() }) != nil {
		return cmp.Or(err, ctx.Err())
	}
	return err
}

func (s *session) abandonSends() {
	unknown := pluginapi.Unknown(toFault(context.Cause(s.ctx)))
	s.mu.Lock()
	defer s.mu.Unlock()
	for call := range s.sends {
		for i := range call.answered {
			s.answer(call, i, unknown)
		}
	}
}
