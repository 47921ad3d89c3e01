// SPDX-License-Identifier: Apache-2.0

package driver

import (
	"cmp"
	"context"
	"errors"
	"time"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/pluginapi"
)

// commitGrace is how long commits may fail with transient faults before Read is
// restarted. A restart causes a rebalance, and is usually needless because the next
// commit covers a failed one.
const commitGrace = 30 * time.Second

// stream implements pluginapi.Subscription. It passes deliveries from the receiveBuffer
// to the host, and verdicts to the session.
type stream struct {
	*reader
	lost *pluginapi.LossCounter

	failingSince time.Time // when Settle calls began to fail; zero if the last call succeeded

	// Buffers that Settle reuses.
	results  []pluginapi.Result
	verdicts []pluginapi.Verdict // the verdicts to pass to the session, with the driver's handles
	indexes  []int               // for each element of verdicts, its index in the slice passed to Settle
}

func (s *stream) Profiles() []core.Capabilities { return []core.Capabilities{s.buffer.caps} }

func (s *stream) Receive(ctx context.Context, room pluginapi.Room) (pluginapi.Batch, error) {
	return s.buffer.receive(ctx, room)
}

func (s *stream) StopIntake() {
	s.buffer.interruptFetch()
	s.stopIntake()
}

func (s *stream) SetPaused(paused bool) { s.buffer.setPaused(paused) }

func (s *stream) Stats() pluginapi.Stats {
	stats := pluginapi.Stats{Uncommitted: s.buffer.uncommitted()}
	if sub := s.current.Load(); sub != nil {
		stats.Warning, _ = sub.warning.Load().(string)
		if b := sub.backlog.Load(); b != nil && time.Since(b.countedAt) < backlogLifetime {
			stats.Backlog, stats.BacklogUnacked, stats.HasBacklog = b.stats.Backlog, b.stats.BacklogUnacked, true
			stats.BacklogRetries, stats.Delayed, stats.CountedAt = b.stats.BacklogRetries, b.stats.Delayed, b.stats.CountedAt
			stats.BacklogBlocked = b.stats.BacklogBlocked
		}
	}
	return stats
}

func (s *stream) ReportProblem(report func(error)) { s.health.reportTo(report) }

func (s *stream) SetHandoverFunc(handOver func(ctx context.Context, scopes []string) error) {
	s.buffer.update(func() { s.buffer.requestHandover = handOver })
}

func (s *stream) Release(handles []any) { s.buffer.release(handles) }

func (s *stream) Settle(ctx context.Context, vs []pluginapi.Verdict) []pluginapi.Result {
	s.buffer.settling.Lock()
	defer s.buffer.settling.Unlock()
	return s.settle(ctx, vs)
}

// settle implements Settle. The caller must have locked s.buffer.settling.
func (s *stream) settle(ctx context.Context, vs []pluginapi.Verdict) []pluginapi.Result {
	s.results, s.verdicts, s.indexes = s.results[:0], s.verdicts[:0], s.indexes[:0]
	s.buffer.mu.Lock()
	for i, v := range vs {
		status := pluginapi.ResultStale
		if e := v.Handle.(*entry); s.buffer.ledger.accepts(e, v.Kind) {
			status, v.Handle = pluginapi.ResultDone, e.handle
			s.verdicts, s.indexes = append(s.verdicts, v), append(s.indexes, i)
		}
		s.results = append(s.results, pluginapi.Result{Status: status})
	}
	s.buffer.mu.Unlock()
	if len(s.verdicts) > 0 {
		sentAt := time.Now()
		s.apply(ctx, vs)
		s.buffer.settled(vs, s.results, sentAt)
		clear(s.verdicts)
	}
	return s.results
}

// apply passes s.verdicts to the session, and records failures in s.results. vs holds the SDK's original verdicts.
func (s *stream) apply(ctx context.Context, vs []pluginapi.Verdict) {
	record := func(i int, result pluginapi.Result, err error) {
		if v := s.verdicts[i]; s.leased() && (isFinal(v.Kind) || v.Refund) && worthResending(err) {
			s.buffer.ackLater(vs[s.indexes[i]].Handle.(*entry), v, err)
		} else {
			s.results[s.indexes[i]] = result
		}
	}
	session, result := s.acquire(ctx)
	if session == nil {
		for i := range s.verdicts {
			record(i, result, result.Fault)
		}
		return
	}
	defer session.release()
	if s.batchAcks(ctx, session, vs) {
		return
	}
	s.buffer.resendAcks(ctx, session) // send older acks first, so that a crash cannot leave an older message unacked behind a newer one
	if s.buffer.ledger.ordersKeys {
		s.withholdAcks(vs)
	}
	failingSince := cmp.Or(s.failingSince, time.Now())
	s.failingSince = time.Time{}
	callSettle(ctx, session, s.verdicts, func(i int, err error) {
		s.failingSince = failingSince
		record(i, s.failure(s.verdicts[i].Kind, err), err)
		if s.verdicts[i].Kind == core.VerdictExtend {
			s.buffer.warnOfExtension(err)
		}
		s.recoverFrom(err, session)
	})
}

// callSettle calls Session.Settle, and calls fail for each verdict that has an error.
func callSettle(ctx context.Context, session *session, verdicts []pluginapi.Verdict, fail func(int, error)) {
	if len(verdicts) == 0 {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, callTimeout) // limit the call, because a revoke may be waiting for it
	defer cancel()
	err := callDriver(session.log, "Settle", func() error {
		session.Settle(ctx, verdicts, func(i int, err error) {
			if err != nil {
				fail(i, err)
			}
		})
		return nil
	})
	if err != nil {
		for i := range verdicts {
			fail(i, errors.New(err.Error()))
		}
	}
}

// failure returns the result of a verdict that failed with err. If an ack's result is
// not ResultDone, the host expects a redelivery and drops its own copy of the message.
// An ack must therefore count as done if it may have arrived, or if a later commit may
// cover it.
func (s *stream) failure(kind core.VerdictKind, err error) pluginapi.Result {
	switch stale := errors.Is(err, ErrStale); {
	case kind == core.VerdictAck && (s.buffer.caps.Ack == core.AckCumulative || !stale && !isRefusal(err)):
		return pluginapi.Result{Status: pluginapi.ResultDone}
	case stale:
		return pluginapi.Result{Status: pluginapi.ResultStale}
	}
	return pluginapi.Result{Status: pluginapi.ResultFailed, Fault: toFault(err)}
}

// recoverFrom handles a failed verdict. It reconnects or restarts Read if the broker would otherwise
// not redeliver the message.
func (s *stream) recoverFrom(err error, session *session) {
	switch sub, cause := s.current.Load(), toFault(err); {
	case errors.Is(err, ErrStale), s.ctx.Err() != nil:
	case s.leased(): // do nothing: the lease will expire, and the error may concern an earlier session
	case !isFault(err):
		session.fail(err)
	case cause.Transient && s.buffer.caps.Ack == core.AckCumulative && time.Since(s.failingSince) < commitGrace:
	case sub != nil:
		cause.Transient = true
		sub.Fail(cause)
	}
}

// acquire returns the session that can settle this subscription's deliveries. If there
// is none, it returns the result to give their verdicts.
func (s *stream) acquire(ctx context.Context) (*session, pluginapi.Result) {
	if s.leased() {
		session, err := s.link.acquireSoon(ctx)
		if err != nil {
			return nil, pluginapi.Result{Status: pluginapi.ResultFailed, Fault: toFault(err)}
		}
		return session, pluginapi.Result{}
	}
	if session, err := s.link.acquire(); err == nil {
		if sub := s.current.Load(); sub != nil && sub.session == session && sub.ctx.Err() == nil {
			return session, pluginapi.Result{}
		}
		session.release()
	}
	return nil, pluginapi.Result{Status: pluginapi.ResultStale} // Read has ended, which voids the deliveries
}

func (s *stream) Seek(ctx context.Context, to pluginapi.Position) error {
	if err := s.buffer.awaitIdle(ctx); err != nil {
		return err
	}
	sub := s.current.Load()
	switch {
	case sub == nil:
		return toFault(errors.New("seek: the subscription is reconnecting"))
	case sub.seek == nil:
		return &core.Fault{Code: core.FaultUnsupported, Message: "seek: this subscription does not support seeking"}
	}
	if err := sub.seek(ctx, to); err != nil {
		return err
	}
	s.buffer.reset()
	return nil
}

func (s *stream) Close(ctx context.Context) error {
	s.stop()
	var err error
	select {
	case <-s.stopped:
	case <-ctx.Done():
		err = ctx.Err()
	}
	if n := len(s.buffer.takeUnsent()); n > 0 {
		s.buffer.log.Warn("the subscription closed before its acks reached the broker; expect duplicates", "count", n)
	}
	if n := s.buffer.reset(); n > 0 && s.buffer.caps.Unsettled == core.UnsettledLost {
		s.lost.Add(n)
		s.link.log.Error("messages were lost: they were read beyond the host's window, and the source does not redeliver",
			"subscription", s.registration.Name, "lost", n)
	}
	return err
}

// leasedStream is a stream that also accepts acks for deliveries whose lease has expired.
type leasedStream struct{ *stream }

func (s leasedStream) AckLate(ctx context.Context, handles []any) []pluginapi.Result {
	vs := make([]pluginapi.Verdict, len(handles))
	for i, h := range handles {
		vs[i] = pluginapi.Verdict{Handle: h, Kind: core.VerdictAck}
	}
	// Use a new stream with separate buffers, because the SDK still uses the results of the last Settle.
	return (&stream{reader: s.reader}).Settle(ctx, vs)
}

// confirmingStream also confirms that the consumer still owns its deliveries.
type confirmingStream struct{ *stream }

var (
	errReconnecting = &core.Fault{Code: core.FaultUnavailable, Message: "the subscription is reconnecting", Transient: true}
	errTakenBack    = &core.Fault{Code: core.FaultConflict, Message: "the broker has taken messages back", Transient: true}
)

func (s confirmingStream) ConfirmOwnership(ctx context.Context) (validFor time.Duration, err error) {
	sub := s.current.Load()
	if sub == nil || sub.confirm == nil {
		return 0, errReconnecting
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	defer context.AfterFunc(sub.ctx, cancel)()
	err = callDriver(s.link.log, "OnConfirm", func() (err error) {
		validFor, err = sub.confirm(ctx)
		return err
	})
	switch {
	case sub.ctx.Err() != nil:
		return 0, errReconnecting
	case err != nil:
		return 0, toFault(err)
	case s.buffer.hasVoids():
		return 0, errTakenBack
	}
	return validFor, nil
}
