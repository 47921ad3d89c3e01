// SPDX-License-Identifier: Apache-2.0

package leasetest

import (
	"cmp"
	"context"
	"errors"
	"time"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/internal/base/monitor"
	"github.com/longshore-go/longshore/pluginapi"
	"github.com/longshore-go/longshore/pluginapi/driver"
)

const (
	pollInterval = 250 * time.Millisecond
	batchSize    = 10 // the most messages in one fetch or ack request, for a queue without Refunds
	// maxRestartWait limits the wait for running handlers after a restart, as in the PostgreSQL plugin.
	maxRestartWait = 3 * time.Second
)

// Fault is a failure that a test can inject into a Session's verdicts, including lease extensions.
type Fault string

// The faults.
const (
	LosesAcks       Fault = "every other ack is lost"
	LosesReplies    Fault = "the replies to verdicts are lost"
	FailsExtensions Fault = "extensions of leases fail"
)

var (
	errNoReply   = errors.New("connection timed out")
	errNewServer = errors.New("the broker has restarted")
	errThrottled = &core.Fault{Code: core.FaultExhausted, Transient: true, Message: "throttled"}
)

// Session is a driver.Session for one subscription to a Queue. Set its fields before it is used.
type Session struct {
	// Call makes a round trip to the broker. By default that takes no time, and never fails.
	Call func(atBroker func()) error
	// Has reports whether a fault is currently active. By default none is.
	Has func(Fault) bool
	// Excess is how many more messages a fetch takes than it was asked for.
	Excess int

	queue   *Queue
	settled chan struct{} // signaled after verdicts, which may have freed a message or a key
	acks    int           // number of acks seen while LosesAcks is active
}

// NewSession returns a session without faults.
func (q *Queue) NewSession() *Session {
	call := func(atBroker func()) error {
		atBroker()
		return nil
	}
	return &Session{Call: call, Has: func(Fault) bool { return false }, queue: q, settled: make(chan struct{}, 1)}
}

// Transport returns a transport whose connections all use s.
func (s *Session) Transport() pluginapi.Transport {
	return driver.Driver[struct{}]{
		Name: "leases", Version: "1.0.0", Capabilities: s.queue.caps,
		Dial: func(ctx context.Context, _ driver.Endpoint[struct{}]) (driver.Session, error) { return s, s.Ping(ctx) },
	}.Transport()
}

// Ping implements driver.Pinger.
func (s *Session) Ping(context.Context) error { return s.Call(func() {}) }

// Read implements driver.Session.
func (s *Session) Read(ctx context.Context, sub *driver.Subscription) error {
	restarted := context.Background() // ends when the broker restarts, if that concerns the subscription
	if s.queue.caps.Refunds {
		sub.NeverAckUnseen()
		restarted = s.refundAfterRestart(ctx, sub)
		defer context.AfterFunc(restarted, func() { sub.Fail(errNewServer) })()
	} else {
		sub.BatchAcks(batchSize)
	}
	sub.OnHandBack(s.handBack)
	return sub.Poll(func(ctx context.Context, room pluginapi.Room) error {
		if !s.awaitMessage(ctx) {
			return nil
		}
		if restarted.Err() != nil {
			return errNewServer
		}
		if !s.queue.caps.Refunds {
			room.Messages = min(room.Messages, batchSize)
		}
		room.Messages += s.Excess
		deliveries, err := s.fetch(ctx, room)
		sub.Put(deliveries...)
		return err
	})
}

// refundAfterRestart returns the subscription's deliveries if the broker has restarted since they were fetched.
// The context that it returns ends at the next restart.
func (s *Session) refundAfterRestart(ctx context.Context, sub *driver.Subscription) context.Context {
	q := s.queue
	q.mu.Lock()
	current, previous := q.server, q.readFrom[sub.Stopping()]
	q.mu.Unlock()
	if previous != nil && previous != current {
		wait, cancel := context.WithTimeout(ctx, min(maxRestartWait, q.caps.MaxHold/3))
		defer cancel()
		_ = sub.HandOver(wait, "") // after a timeout, it has still refunded the messages
	}
	q.mu.Lock()
	defer q.mu.Unlock()
	if ctx.Err() == nil {
		q.readFrom[sub.Stopping()] = current
	}
	return current.running
}

// awaitMessage waits until a message can be claimed. It returns false if ctx ends first.
func (s *Session) awaitMessage(ctx context.Context) bool {
	poll := time.NewTicker(pollInterval)
	defer poll.Stop()
	for ctx.Err() == nil && !s.queue.canClaim() {
		select {
		case <-poll.C:
		case <-s.settled:
		case <-ctx.Done():
		}
	}
	return ctx.Err() == nil
}

// fetch leases messages. If the response is slow, it renews their leases, as Subscription.Put requires.
func (s *Session) fetch(ctx context.Context, room pluginapi.Room) (held []pluginapi.Delivery, err error) {
	var claimed []pluginapi.Delivery
	began, lease := time.Now(), s.queue.caps.MaxHold
	if err := s.Call(func() { claimed = s.queue.claim(room) }); err != nil {
		return nil, err
	}
	if time.Since(began) <= lease/10 {
		return claimed, nil
	}
	verdicts := make([]pluginapi.Verdict, len(claimed))
	for i, d := range claimed {
		verdicts[i] = pluginapi.Verdict{Handle: d.Handle, Kind: core.VerdictExtend, Hold: lease}
	}
	s.Settle(ctx, verdicts, func(i int, err error) {
		if err == nil {
			held = append(held, claimed[i])
		}
	})
	return held, nil
}

func (s *Session) handBack(ctx context.Context, handles []any) (err error) {
	verdicts := make([]pluginapi.Verdict, len(handles))
	for i, h := range handles {
		verdicts[i] = pluginapi.Verdict{Handle: h, Kind: core.VerdictRequeue}
	}
	s.Settle(ctx, verdicts, func(_ int, failure error) { err = cmp.Or(err, failure) })
	return err
}

// Settle implements driver.Session. It calls fail for every verdict, with nil if the verdict succeeded.
func (s *Session) Settle(_ context.Context, verdicts []pluginapi.Verdict, fail func(int, error)) {
	errs := make([]error, len(verdicts))
	err := s.Call(func() { s.apply(verdicts, errs) })
	if s.Has(LosesReplies) {
		err = errNoReply
	}
	for i := range verdicts {
		fail(i, cmp.Or(err, errs[i]))
	}
	monitor.Signal(s.settled)
}

func (s *Session) apply(verdicts []pluginapi.Verdict, errs []error) {
	lost := make(map[string]bool) // the keys whose later acks must fail too
	for i, v := range verdicts {
		switch key := v.Handle.(handle).message.Key; {
		case v.Kind == core.VerdictExtend && s.Has(FailsExtensions):
			errs[i] = errThrottled
		case isFinal(v) && (lost[key] || s.losesThisAck()):
			lost[key] = key != ""
			errs[i] = errThrottled
		default:
			errs[i] = s.queue.settle(v)
		}
	}
}

func isFinal(v pluginapi.Verdict) bool {
	return v.Kind == core.VerdictAck || v.Kind == core.VerdictReject
}

func (s *Session) losesThisAck() bool {
	if !s.Has(LosesAcks) {
		return false
	}
	s.acks++
	return s.acks%2 == 1
}

// Send implements driver.Session. It refuses every message.
func (s *Session) Send(_ context.Context, msgs []pluginapi.Outgoing, done func(int, pluginapi.Receipt)) {
	for i := range msgs {
		done(i, pluginapi.Refused(&core.Fault{Code: core.FaultUnsupported, Message: "publish through the memory broker"}))
	}
}

// Close implements driver.Session.
func (s *Session) Close(context.Context) error { return nil }
