// SPDX-License-Identifier: Apache-2.0

package driver

import (
	"cmp"
	"context"
	"log/slog"
	"sync"
	"time"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/internal/base/backoff"
)

const (
	pingInterval = time.Second
	pingTimeout  = 10 * time.Second
	// reconnectGrace is how long after a failure publishes and verdicts wait for a new
	// session, so that they do not fail if the reconnect is quick.
	reconnectGrace = 2 * time.Second
	// callTimeout is the timeout for Settle, and for Close and Dial during a reconnect.
	callTimeout = 30 * time.Second
)

// retryDelays is the backoff between attempts to Dial, and before restarting a failed Read.
var retryDelays = backoff.Sequence{First: 50 * time.Millisecond, Limit: 2 * time.Second, Jitter: 0.5, Stable: 10 * time.Second}

var errClosed = &core.Fault{Code: core.FaultClosed, Message: "the endpoint is closed"}

// link keeps one session open, and replaces it when it fails.
type link struct {
	log    *slog.Logger
	dial   func(context.Context) (Session, error)
	health health

	stop    context.CancelFunc
	stopped chan struct{}

	mu       sync.Mutex
	session  *session      // the current session; nil while disconnected
	latest   *session      // the current session, or the one that failed last
	outage   *core.Fault   // the cause of the outage while disconnected
	failedAt time.Time     // when the last session failed
	changed  chan struct{} // closed and replaced when session changes
}

// connect dials the first session.
func connect(ctx context.Context, log *slog.Logger, dial func(context.Context) (Session, error)) (*link, error) {
	l := &link{log: log, dial: dial, stopped: make(chan struct{}), changed: make(chan struct{})}
	s, err := l.open(ctx)
	if err != nil {
		return nil, toFault(err)
	}
	ctx, l.stop = context.WithCancel(context.Background())
	go l.run(ctx, s)
	return l, nil
}

func (l *link) open(ctx context.Context) (*session, error) {
	var dialed Session
	err := callDriver(l.log, "Dial", func() (err error) {
		dialed, err = l.dial(ctx)
		return err
	})
	if err != nil {
		return nil, err
	}
	s := newSession(dialed, l.log)
	l.set(s, nil)
	return s, nil
}

// run replaces failed sessions until ctx ends. It leaves the last session open, so that
// link.close can flush it.
func (l *link) run(ctx context.Context, s *session) {
	defer close(l.stopped)
	delays := retryDelays
	for s != nil {
		connected := time.Now()
		l.watch(ctx, s)
		if ctx.Err() != nil {
			return
		}
		l.set(nil, context.Cause(s.ctx))
		closing, cancel := context.WithTimeout(ctx, callTimeout)
		if err := s.close(closing); err != nil {
			l.log.Debug("close a failed connection", "error", err)
		}
		cancel()
		delays.ResetIfStable(time.Since(connected))
		s = l.redial(ctx, &delays)
	}
}

// watch pings s until it fails or ctx ends.
func (l *link) watch(ctx context.Context, s *session) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	defer context.AfterFunc(s.ctx, cancel)()
	pinger, ok := s.Session.(Pinger)
	for ok && backoff.Sleep(ctx, pingInterval) {
		limited, cancel := context.WithTimeout(ctx, pingTimeout)
		err := callDriver(l.log, "Ping", func() error { return pinger.Ping(limited) })
		cancel()
		switch {
		case ctx.Err() != nil:
		case err == nil || isFault(err):
			l.health.set(err)
		default:
			s.fail(err)
			return
		}
	}
	<-ctx.Done()
}

// redial returns a new session, or nil if ctx ends first. The settings worked once, so even
// a refused login counts as temporary.
func (l *link) redial(ctx context.Context, delays *backoff.Sequence) *session {
	for backoff.Sleep(ctx, delays.Next()) {
		limited, cancel := context.WithTimeout(ctx, callTimeout)
		s, err := l.open(limited)
		cancel()
		if err == nil {
			return s
		}
		if ctx.Err() == nil {
			l.set(nil, err)
		}
	}
	return nil
}

// set makes s the current session. A nil s means an outage with the given cause.
func (l *link) set(s *session, cause error) {
	l.mu.Lock()
	if l.session != nil {
		l.failedAt = time.Now()
	}
	l.session, l.latest = s, cmp.Or(s, l.latest)
	if cause != nil {
		l.outage = toFault(cause)
		l.outage.Transient = true
	}
	close(l.changed)
	l.changed = make(chan struct{})
	l.mu.Unlock()
	l.health.set(cause)
}

// latestSession returns the current session, or the one that failed last.
func (l *link) latestSession() Session {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.latest.Session
}

// acquire returns the current session, which the caller must release, or a transient fault.
func (l *link) acquire() (*session, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	switch s := l.session; {
	case s == nil:
		return nil, l.outage
	case s.ctx.Err() != nil: // the session has failed, but link.run has not replaced it yet
		return nil, toFault(context.Cause(s.ctx))
	default:
		s.calls.Add(1)
		return s, nil
	}
}

// acquireSoon is like acquire, but waits for a new session during the first reconnectGrace of an outage.
func (l *link) acquireSoon(ctx context.Context) (*session, error) {
	if s, err := l.acquire(); err == nil {
		return s, nil
	}
	l.mu.Lock()
	since := l.failedAt
	if l.session != nil {
		since = time.Now()
	}
	l.mu.Unlock()
	ctx, cancel := context.WithDeadline(ctx, since.Add(reconnectGrace))
	defer cancel()
	if s := l.await(ctx); s != nil {
		return s, nil
	}
	return l.acquire()
}

// await is like acquire, but waits for a session. It returns nil if ctx ends first.
func (l *link) await(ctx context.Context) *session {
	for ctx.Err() == nil {
		l.mu.Lock()
		changed := l.changed
		l.mu.Unlock()
		if s, err := l.acquire(); err == nil {
			return s
		}
		select {
		case <-changed:
		case <-ctx.Done():
		}
	}
	return nil
}

// close waits for outstanding receipts and closes the session.
func (l *link) close(ctx context.Context) error {
	l.stop()
	select {
	case <-l.stopped:
	case <-ctx.Done():
	}
	l.mu.Lock()
	s := l.session
	l.session, l.outage = nil, errClosed
	l.mu.Unlock()
	if s == nil {
		return ctx.Err()
	}
	s.flush(ctx)
	return s.close(ctx)
}
