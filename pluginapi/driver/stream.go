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

// commitGrace is how long transient failures of a commit are left to the next one, which covers
// it. Starting Read again for each would cause a rebalance.
const commitGrace = 30 * time.Second

// stream is the SDK's Subscription. It passes deliveries from the inbox to the host, and
// verdicts to the session.
type stream struct {
	*reader
	lost *pluginapi.LossCounter

	failingSince time.Time // since when every call of Settle has had a failure; zero if the last had none

	// Buffers that Settle reuses.
	results  []pluginapi.Result
	verdicts []pluginapi.Verdict // with the driver's handles
	indexes  []int               // of verdicts in the SDK's list
}

func (s *stream) Profiles() []core.Capabilities { return []core.Capabilities{s.inbox.caps} }

func (s *stream) Receive(ctx context.Context, room pluginapi.Room) (pluginapi.Batch, error) {
	return s.inbox.receive(ctx, room)
}

func (s *stream) StopIntake() { s.inbox.interruptFetch() }

func (s *stream) Stats() pluginapi.Stats { return pluginapi.Stats{Uncommitted: s.inbox.uncommitted()} }

func (s *stream) Release(handles []any) { s.inbox.release(handles) }

func (s *stream) Settle(ctx context.Context, vs []pluginapi.Verdict) []pluginapi.Result {
	s.inbox.settling.Lock()
	defer s.inbox.settling.Unlock()
	s.results, s.verdicts, s.indexes = s.results[:0], s.verdicts[:0], s.indexes[:0]
	s.inbox.mu.Lock()
	for i, v := range vs {
		status := pluginapi.ResultStale
		if e := v.Handle.(*entry); s.inbox.ledger.accepts(e, v.Kind) {
			status, v.Handle = pluginapi.ResultDone, e.handle
			s.verdicts, s.indexes = append(s.verdicts, v), append(s.indexes, i)
		}
		s.results = append(s.results, pluginapi.Result{Status: status})
	}
	s.inbox.mu.Unlock()
	if len(s.verdicts) > 0 {
		s.apply(ctx)
		s.inbox.settled(vs, s.results)
		clear(s.verdicts)
	}
	return s.results
}

// apply passes s.verdicts to the session, and records the failures in s.results.
func (s *stream) apply(ctx context.Context) {
	session, result := s.acquire(ctx)
	if session == nil {
		for _, i := range s.indexes {
			s.results[i] = result
		}
		return
	}
	defer session.release()
	ctx, cancel := context.WithTimeout(ctx, callTimeout) // a revoke may be waiting for this call
	defer cancel()
	failingSince := cmp.Or(s.failingSince, time.Now())
	s.failingSince = time.Time{}
	fail := func(i int, err error) {
		if err != nil {
			s.failingSince = failingSince
			s.results[s.indexes[i]] = s.failure(s.verdicts[i].Kind, err)
			s.recoverFrom(err, session)
		}
	}
	if err := protect(s.link.log, "Settle", func() error { session.Settle(ctx, s.verdicts, fail); return nil }); err != nil {
		for i := range s.verdicts {
			fail(i, errors.New(err.Error()))
		}
	}
}

// failure returns the result of a verdict that failed with err. If an ack is not done, the host
// expects a redelivery and drops its own copy. An ack must therefore count as done if it may
// have arrived, or if a later commit may cover it.
func (s *stream) failure(kind core.VerdictKind, err error) pluginapi.Result {
	switch stale := errors.Is(err, ErrStale); {
	case kind == core.VerdictAck && (s.inbox.caps.Ack == core.AckCumulative || !stale && !isRefusal(err)):
		return pluginapi.Result{Status: pluginapi.ResultDone}
	case stale:
		return pluginapi.Result{Status: pluginapi.ResultStale}
	}
	return pluginapi.Result{Status: pluginapi.ResultFailed, Fault: toFault(err)}
}

// recoverFrom reconnects, or starts Read again, if nothing else would bring a message back
// after its verdict failed.
func (s *stream) recoverFrom(err error, session *session) {
	switch sub, cause := s.current.Load(), toFault(err); {
	case errors.Is(err, ErrStale), s.ctx.Err() != nil:
	case s.leased(): // the handle may belong to an earlier session, so this one can be healthy
	case !isFault(err):
		session.fail(err)
	case cause.Transient && s.inbox.caps.Ack == core.AckCumulative && time.Since(s.failingSince) < commitGrace:
	case sub != nil:
		cause.Transient = true
		sub.Fail(cause)
	}
}

// acquire returns the session for the deliveries' verdicts, or else their result.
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
	return nil, pluginapi.Result{Status: pluginapi.ResultStale} // the void is on its way
}

func (s *stream) Seek(ctx context.Context, to pluginapi.Position) error {
	if err := s.inbox.awaitIdle(ctx); err != nil {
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
	s.inbox.reset()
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
	if n := s.inbox.reset(); n > 0 && s.inbox.caps.Unsettled == core.UnsettledLost {
		s.lost.Add(n)
		s.link.log.Error("messages were lost: they were read beyond the host's window, and the source does not redeliver",
			"subscription", s.registration.Name, "lost", n)
	}
	return err
}

// leasedStream also takes acks for deliveries whose lease has expired.
type leasedStream struct{ *stream }

func (s leasedStream) AckLate(ctx context.Context, handles []any) []pluginapi.Result {
	vs := make([]pluginapi.Verdict, len(handles))
	for i, h := range handles {
		vs[i] = pluginapi.Verdict{Handle: h, Kind: core.VerdictAck}
	}
	// The SDK still holds the results of Settle, so this needs buffers of its own.
	return (&stream{reader: s.reader}).Settle(ctx, vs)
}
