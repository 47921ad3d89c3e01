// SPDX-License-Identifier: Apache-2.0

package pluginapi

import (
	"context"
	"errors"
	"strings"
	"time"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/internal/base/guard"
	"github.com/longshore-go/longshore/internal/base/monitor"
	"github.com/longshore-go/longshore/internal/wire/transportpb"
)

// ErrUnflushed is wrapped by an error from [Conn.Close] if confirmed publishes may not have
// arrived. The host's shutdown then fails with the error's text, which should end with the fix.
var ErrUnflushed = errors.New("confirmed messages may be lost")

// defaultCloseTimeout applies when a Close request has no timeout.
const defaultCloseTimeout = 10 * time.Second

// shutdownState tracks an endpoint's shutdown. It runs once, either on Close or when
// the host exits.
type shutdownState struct {
	cancel context.CancelFunc // cuts the shutdown short
	done   chan struct{}      // closed when the shutdown has finished
}

// Close stops receiving, flushes pending verdicts and accepted publishes, and closes
// the connection. It returns the state that the next plugin process resumes from.
// Publishes that have no receipt at the timeout get an unknown receipt. If the host
// exits meanwhile, Close continues; see closeAfterHostExit.
func (s *server) Close(ctx context.Context, r *transportpb.CloseRequest) (*transportpb.CloseResponse, error) {
	timeout := time.Duration(r.GetLimit())
	if timeout <= 0 {
		timeout = defaultCloseTimeout
	}
	closeCtx, cancel := context.WithTimeout(context.WithoutCancel(ctx), timeout)
	defer cancel()
	state, first := s.beginShutdown(cancel)
	if !first {
		return nil, closedFault("close")
	}
	defer close(state.done)
	resume, err := s.runShutdown(closeCtx, true, closeGrace)
	var unflushed string
	if errors.Is(err, ErrUnflushed) {
		unflushed = strings.ToValidUTF8(truncate(err.Error(), maxFaultText), "?")
	} else if err != nil {
		return nil, err
	}
	if len(resume) > maxResumeBytes {
		return nil, newFault(core.FaultTooLarge, "close: %d resume bytes, the limit is %d", len(resume), maxResumeBytes)
	}
	return &transportpb.CloseResponse{Resume: resume, Lost: s.supervision.lost.Total(), Unflushed: unflushed}, nil
}

// beginShutdown returns the shutdown state and reports whether this call created it. If
// so, the caller must run the shutdown.
func (s *server) beginShutdown(cancel context.CancelFunc) (*shutdownState, bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.shutdown != nil {
		return s.shutdown, false
	}
	s.shutdown = &shutdownState{cancel: cancel, done: make(chan struct{})}
	s.closed = true
	return s.shutdown, true
}

// closeAfterHostExit shuts the endpoint down after the host has exited. It stops
// receiving, skips pending verdicts and flushes accepted publishes. It returns when the
// connection is closed or ctx is done. If Close is already running, it may continue
// until ctx is done.
func (s *server) closeAfterHostExit(ctx context.Context) {
	s.closeAfterHostExitWithGrace(ctx, closeGrace)
}

// closeAfterHostExitWithGrace is like closeAfterHostExit, but the caller chooses how long
// the transport's Close has to return after ctx is done.
func (s *server) closeAfterHostExitWithGrace(ctx context.Context, grace time.Duration) {
	closeCtx, cancel := context.WithCancel(context.WithValue(ctx, hostGoneKey{}, true))
	defer cancel()
	state, first := s.beginShutdown(cancel)
	s.mu.Lock()
	for _, sub := range s.subs {
		sub.cancel()
	}
	s.mu.Unlock()
	if first {
		defer close(state.done)
		if _, err := s.runShutdown(closeCtx, false, grace); err != nil {
			s.log.Warn("close endpoint", "error", err)
		}
		return
	}
	select {
	case <-state.done:
		return
	case <-ctx.Done():
	}
	state.cancel()
	monitor.AwaitFor(context.Background(), state.done, grace)
}

// runShutdown stops all subscriptions and the publish stream, then closes the
// connection. If applyVerdicts is set, it first waits for pending verdicts.
func (s *server) runShutdown(ctx context.Context, applyVerdicts bool, grace time.Duration) ([]byte, error) {
	defer s.cancel()
	killed := ctx.Err() != nil                // true after a simulated kill (see package inproc), when nothing can be flushed
	if s.lockLifecycle(ctx, "close") == nil { // wait for a running Connect
		defer s.unlockLifecycle()
	}
	s.mu.Lock()
	conn, pub := s.conn, s.publisher
	subs := make([]*subscription, 0, len(s.subs))
	for _, sub := range s.subs {
		subs = append(subs, sub)
	}
	s.mu.Unlock()
	for _, sub := range subs {
		sub.stopIntake()
	}
	if pub != nil {
		pub.stopAccepting()
		pub.await(pub.allDispatched, ctx.Done())
	}
	for _, sub := range subs {
		if applyVerdicts {
			sub.waitForVerdicts(ctx)
		}
		sub.failLaterVerdicts()
	}
	if conn == nil {
		return nil, nil
	}
	resume, err := s.closeConn(ctx, conn, grace, killed)
	if pub != nil {
		pub.failOutstanding()
		pub.await(pub.allReceiptsSent, ctx.Done())
	}
	return resume, err
}

// closeConn calls the transport's Close and waits for it, at most for the grace period after
// ctx is done. The flag killed suppresses the warning about an incomplete flush.
func (s *server) closeConn(ctx context.Context, conn Conn, grace time.Duration, killed bool) ([]byte, error) {
	type closeResult struct {
		resume []byte
		err    error
	}
	done := make(chan closeResult, 1)
	go func() {
		var res closeResult
		if f := guard.Transport(s.log, "Close", func() { res.resume, res.err = conn.Close(ctx) }); f != nil {
			res.err = f
		}
		done <- res
	}()
	interpret := func(res closeResult) ([]byte, error) {
		if errors.Is(res.err, ErrUnflushed) {
			return res.resume, res.err
		}
		if res.err != nil && ctx.Err() != nil && errors.Is(res.err, ctx.Err()) {
			// Close timed out. Return the resume state anyway, because the next plugin
			// process needs it to recover.
			if !killed {
				s.log.Warn("close timed out before everything was flushed")
			}
			return res.resume, nil
		}
		if res.err != nil {
			return nil, toFault("close", res.err)
		}
		return res.resume, nil
	}
	select {
	case res := <-done:
		return interpret(res)
	case <-ctx.Done():
	}
	// Wait a little longer. A transport that honors its context returns within the
	// grace period.
	timer := time.NewTimer(grace)
	defer timer.Stop()
	select {
	case res := <-done:
		return interpret(res)
	case <-timer.C:
		return nil, newFault(core.FaultTimeout, "close: the transport's Close did not return")
	}
}

// closeGrace is how long the transport's Close has to return after its timeout.
const closeGrace = 100 * time.Millisecond

func (sub *subscription) waitForVerdicts(ctx context.Context) {
	for {
		sub.mu.Lock()
		idle := len(sub.queuedVerdicts) == 0 && !sub.settling
		sub.mu.Unlock()
		if idle {
			return
		}
		select {
		case <-sub.settlerIdle:
		case <-sub.settlerDone:
			return
		case <-ctx.Done():
			return
		}
	}
}

// failLaterVerdicts makes all later verdicts fail, because the endpoint is closed.
func (sub *subscription) failLaterVerdicts() {
	sub.mu.Lock()
	sub.endpointClosed = true
	sub.mu.Unlock()
}

// close closes the transport's Subscription. If the stream ended gracefully, it calls
// [Finisher.Finish] first. Finish is skipped if the endpoint is already closed, because
// some verdicts may then have failed.
func (sub *subscription) close(graceful bool) {
	sub.mu.Lock()
	graceful = graceful && !sub.endpointClosed
	sub.mu.Unlock()
	done := make(chan struct{})
	go func() {
		defer close(done)
		ctx, cancel := context.WithTimeout(context.WithoutCancel(sub.ctx), sub.server.options.AbandonTimeout)
		defer cancel()
		if graceful && sub.features.finisher != nil {
			_ = guard.Transport(sub.log, "Finish", func() { sub.features.finisher.Finish(ctx, nil) })
		}
		var err error
		if f := guard.Transport(sub.log, "Close", func() { err = sub.source.Close(ctx) }); f != nil {
			return
		}
		if err != nil {
			sub.log.Warn("close subscription", "error", err)
		}
	}()
	sub.waitOrAbandon(done, "Close")
}
