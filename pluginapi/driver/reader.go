// SPDX-License-Identifier: Apache-2.0

package driver

import (
	"cmp"
	"context"
	"errors"
	"sync"
	"sync/atomic"
	"time"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/internal/base/backoff"
	"github.com/longshore-go/longshore/pluginapi"
)

// reader runs Session.Read for one registration, and starts it again after a temporary failure.
type reader struct {
	link         *link
	registration pluginapi.Registration
	inspected    core.Capabilities
	retries      bool        // a copy of Driver.RetriesReads
	hostSilent   func() bool // reports whether the host's heartbeats have stopped

	ctx     context.Context //nolint:containedctx // ends when the subscription closes
	stop    context.CancelFunc
	stopped chan struct{}
	opened  chan error // receives nil when Poll first starts, or the first Read's error if it fails sooner

	stopping   context.Context //nolint:containedctx // ends after the last Receive
	stopIntake context.CancelFunc

	buffer   *receiveBuffer               // the deliveries waiting for the host; created by the first Poll
	confirms bool                         // the first Read called OnConfirm
	openedAt time.Time                    // when the first Poll began
	current  atomic.Pointer[Subscription] // the Subscription whose Poll is running, or nil
	health   health

	mu      sync.Mutex // guards the fields below and the first write of buffer
	failure error      // the error that ended the last Read; cleared when the next Read recovers
	problem error      // the error that the running Read passed to SetProblem
}

func newReader(ctx context.Context, l *link, reg pluginapi.Registration, caps core.Capabilities) *reader {
	r := &reader{link: l, registration: reg, inspected: caps, stopped: make(chan struct{}), opened: make(chan error, 1)}
	r.ctx, r.stop = context.WithCancel(ctx)
	r.stopping, r.stopIntake = context.WithCancel(r.ctx)
	return r
}

func (r *reader) run() {
	defer close(r.stopped)
	s, err := r.link.acquire()
	if err != nil {
		r.opened <- err
		return
	}
	for delays := retryDelays; s != nil; s = r.link.await(r.ctx) {
		began := time.Now()
		err := r.read(s)
		switch {
		case r.buffer == nil:
			r.opened <- err
			return
		case r.ctx.Err() != nil:
			return
		case !r.temporary(err):
			r.buffer.end(toFault(err))
			return
		case isFault(err): // after a plain error, the link reports the outage and backs off instead
			r.readFailed(err)
			delays.ResetIfStable(time.Since(began))
			backoff.Sleep(r.ctx, delays.Next())
		default:
			r.readFailed(nil)
		}
	}
}

// read calls Session.Read once, and then releases the session. It always returns an error.
func (r *reader) read(s *session) error {
	defer s.release()
	sub := &Subscription{Registration: r.registration, Capabilities: r.inspected, Opened: r.openedAt, reader: r, session: s}
	sub.ctx, sub.cancel = context.WithCancelCause(r.ctx)
	defer sub.cancel(nil)
	defer context.AfterFunc(s.ctx, func() { sub.cancel(context.Cause(s.ctx)) })()
	err := callDriver(r.link.log, "Read", func() error { return s.Read(sub.ctx, sub) })
	if cause := context.Cause(sub.ctx); cause != nil && !errors.Is(cause, errFetchFailed) {
		err = cause // Read's own error is only an effect of the cancellation
	} else if err == nil {
		err = errReadReturned
	}
	if !isFault(err) && r.ctx.Err() == nil {
		s.fail(err)
	}
	return err
}

var errFetchFailed = errors.New("fetch failed")

// errNarrowed ends a subscription whose capabilities have shrunk. It is transient, so that the host reopens
// the subscription and rechecks its retry policy.
var errNarrowed = &core.Fault{Code: core.FaultConflict, Message: "the broker now guarantees less than at startup", Transient: true}

var errReadReturned = &core.Fault{Code: core.FaultInternal, Message: "Read returned without an error: return the result of Subscription.Poll"}

// temporary reports whether Read should start again after err. The credentials were accepted
// once, so a denial is likely a rotation in progress.
func (r *reader) temporary(err error) bool {
	if errors.Is(err, errNarrowed) || errors.Is(err, errReadReturned) {
		return false
	}
	f := toFault(err)
	return r.retries || f.Transient || f.Code == core.FaultDenied
}

// leased reports whether deliveries stay valid without their consumer, until a timeout.
func (r *reader) leased() bool { return r.buffer.caps.Unsettled == core.UnsettledOnTimeout }

// attach records that Poll has started on sub. The caller must call the returned function after
// the last fetch has returned.
func (r *reader) attach(sub *Subscription) (detach func()) {
	r.mu.Lock()
	first := r.buffer == nil
	if first {
		r.buffer, r.openedAt = newReceiveBuffer(sub.Capabilities, r.registration, r.link.log), time.Now()
		r.confirms = sub.confirm != nil
		r.buffer.ledger.ordered = sub.restoresOrder()
		r.buffer.ledger.acks.forgetful = sub.neverAckUnseen || r.buffer.ledger.ordersKeys
	}
	r.mu.Unlock()
	r.buffer.update(func() { clear(r.buffer.leaving) }) // the previous Read may have ended during a handover
	r.buffer.update(r.buffer.suspectGap)
	r.current.Store(sub)
	if first {
		r.opened <- nil
	}
	void := func() {
		if !r.leased() {
			r.buffer.revokeAll(r.buffer.caps.Unsettled != core.UnsettledLost)
		}
	}
	// Void the deliveries as soon as Read fails, even if fetch is slow to return.
	voided := make(chan struct{})
	context.AfterFunc(sub.ctx, func() { void(); close(voided) })
	return func() {
		sub.cancel(errFetchFailed)
		<-voided
		void() // void again, to cover messages that the last fetch added after the failure
		r.current.Store(nil)
	}
}

// readFailed records that a Read has ended and will start again. fault is nil if the connection
// failed. In that case, any earlier problem is reported until the next Read has recovered.
func (r *reader) readFailed(fault error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.failure = cmp.Or(fault, r.problem, r.failure)
	r.problem = nil
	r.health.set(r.failure)
}

// recovered clears the previous Read's failure, unless the current Read (sub) has failed too.
func (r *reader) recovered(sub *Subscription) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if sub.ctx.Err() == nil {
		r.failure = nil
		r.health.set(r.problem)
	}
}

// setProblem records a problem that sub reports, unless its Read has ended.
func (r *reader) setProblem(sub *Subscription, problem error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if sub.ctx.Err() == nil {
		r.problem = problem
		r.health.set(cmp.Or(problem, r.failure))
	}
}
