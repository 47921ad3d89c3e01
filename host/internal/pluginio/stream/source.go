// SPDX-License-Identifier: Apache-2.0

// Package stream is the host's side of a subscription stream. It grants credit, checks
// that the plugin keeps to the protocol, tracks unsettled deliveries and sends verdicts.
//
// The subscription's lock, Options.Lock, guards everything here. Callers hold it unless
// a method says otherwise.
package stream

import (
	"context"
	"errors"
	"log/slog"
	"slices"
	"sync"
	"time"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host/internal/base/budget"
	"github.com/longshore-go/longshore/host/internal/base/clock"
	"github.com/longshore-go/longshore/host/internal/base/errtext"
	"github.com/longshore-go/longshore/host/internal/base/lograte"
	"github.com/longshore-go/longshore/host/internal/pluginio/publish"
	"github.com/longshore-go/longshore/internal/base/monitor"
	"github.com/longshore-go/longshore/internal/fate"
	"github.com/longshore-go/longshore/internal/wire/frame"
	"github.com/longshore-go/longshore/internal/wire/link"
)

// ReportBurst is how many receive errors a second are logged one by one. Each names
// a position that an operator may want to look up.
const ReportBurst = 64

// Errors of Seek and Barrier.
var (
	ErrDetached = errors.New("subscription is not open")
	ErrEnded    = errors.New("subscription has ended")
)

// Options configure a Source.
type Options struct {
	Subscription string
	Log          *slog.Logger
	Lock         *monitor.Monitor
	Clock        *clock.Clock
	Goroutines   *sync.WaitGroup
	// DrainLimit, if set, bounds a handover.
	DrainLimit time.Duration
	// Memory, if set, lowers the byte credit. Its maximum must be that of the window.
	Memory *budget.Share
	// Owned is set if the subscription keeps key order. It is called each time ownership is
	// extended, and with a zero time when the stream is detached.
	Owned func(until time.Time)
	// Lease is set if replicas share the journal. It returns when this replica's lease ends.
	Lease func() time.Time
	// Broken is called, unlocked, after a stream that failed or broke the protocol was
	// detached.
	Broken func(generation uint64, cause error)
}

// Attachment is the stream of one plugin generation, just after the Start and Started handshake.
type Attachment struct {
	Stream   link.SubscribeStream
	Cancel   context.CancelFunc // ends the stream
	Profiles []core.Capabilities
	Plugin   string
	Number   uint64            // the number of the plugin generation
	Copies   *publish.Expected // the retry copies published to the endpoint; may be nil

	ConfirmsOwnership bool
}

// Sink takes the deliveries of one Attachment.
type Sink interface {
	// Prepare sees each frame first, unlocked, so that it can run user code. If that
	// ends the goroutine, Prepare is called again with the same frame.
	Prepare(d *frame.Deliveries)
	// Enqueue takes the items of the prepared frame, in order.
	Enqueue(items []*Item)
	// Sweep calls mark, if not nil, on each item that no handler has started, and then
	// drops the items that the broker will redeliver. It also stops the work on items that
	// are being reassigned to another replica.
	Sweep(mark func(*Item))
	// ReturnUnstarted refunds the items that no handler has started and for which Overstays is true.
	ReturnUnstarted()
	// AckCanWait reports whether the workers have so much to do that an ack can wait for others.
	// If so, the sink must call Source.FlushAcks when a worker becomes idle.
	AckCanWait() bool
	// Wake reports that a seek or the subscription has ended, or that ownership has changed.
	Wake()
}

// Progress says how far a subscription has read.
type Progress uint8

// The values of Progress.
const (
	Reading  Progress = iota
	CaughtUp          // everything was delivered; more may come
	Ended             // nothing more will be delivered
)

// Status is a snapshot of a Source.
type Status struct {
	Progress Progress
	Fault    *core.Fault // why the subscription ended, or nil
	Since    time.Time   // when the progress, stream or credit last changed
	Regained time.Time   // when withheld credit was last restored

	Received uint64
	Failed   uint64 // verdicts that failed or came too late
	Reports  uint64 // receive errors that belong to no delivery
	// Unacked counts messages released on the current stream that the broker keeps in flight,
	// since the transport cannot requeue them.
	Unacked uint64
}

type intake uint8

const (
	intakeWaiting intake = iota // before Grant
	intakeOpen
	intakeDraining // the plugin delivers only what its source would lose
	intakeStopped
)

// Source is one subscription across plugin restarts.
type Source struct {
	o        Options
	reports  *lograte.Limiter
	failures *lograte.Limiter

	conn       *conn // the current stream; nil while detached
	intake     intake
	lingers    bool // see Drain
	withheld   bool
	withheldAt time.Time // when the credit was last withheld
	probing    bool      // a circuit breaker is prefetching probes; see SetProbing
	status     Status
	position   []byte // the position of the newest delivery
	injected   int    // the number of items from the journal that are not yet recycled
	free       []*Item
	leases     leases

	onRecycle func()

	fullLogged time.Time // when a full delay queue was last logged
}

// NewSource returns a source with no stream attached.
func NewSource(o Options) *Source {
	s := &Source{
		o: o, status: Status{Since: time.Now()},
		reports:  lograte.NewLimiter(o.Log, o.Clock, fate.LogStream, ReportBurst),
		failures: lograte.NewLimiter(o.Log, o.Clock, fate.LogUnsettled, 1),
	}
	s.onRecycle = func() {}
	s.leases.alarm.Fire = s.extendLeases
	return s
}

// Attach replaces the current stream and starts reading the new one.
func (s *Source) Attach(a Attachment, window frame.Credit, sink Sink) {
	s.Detach(nil)
	s.conn = newConn(s, a, window, sink)
	s.advance(Reading, nil)
	s.status.Unacked = 0
	s.conn.out.stop = s.intake >= intakeDraining
	s.updateByteCredit()
	s.sendCredit()
	if s.intake == intakeOpen {
		s.conn.watchOwnership()
	}
	s.o.Goroutines.Go(s.conn.read)
	s.o.Goroutines.Go(s.conn.write)
	s.o.Lock.Notify()
}

// Detach drops the current stream, if any, and voids its unsettled deliveries.
func (s *Source) Detach(cause error) {
	if s.conn != nil {
		s.conn.detach(errtext.Sanitize(cause))
	}
}

// Grant gives credit to the current stream and all later ones.
func (s *Source) Grant() {
	if s.intake == intakeWaiting {
		s.intake = intakeOpen
		s.sendCredit()
		if s.conn != nil {
			s.conn.watchOwnership()
		}
	}
}

// Withhold takes the credit away or restores it.
func (s *Source) Withhold(on bool) {
	if on && !s.withheld {
		s.withheldAt = time.Now()
	}
	s.withheld, s.status.Since = on, time.Now()
	if !on {
		s.status.Regained = s.status.Since
	}
	s.sendCredit()
	s.o.Lock.Notify()
}

// Stop asks the plugin for no more deliveries.
func (s *Source) Stop() {
	s.intake = intakeStopped
	if c := s.conn; c != nil {
		c.out.stop = true
		monitor.Signal(c.wake)
		c.endSeek(ErrDetached)
	}
}

// Drain is like Stop, but first lets the plugin deliver the messages that its source would lose. It does
// nothing and returns false if there can be none.
//
// If mayLinger is set and the source's next messages are likely to be lost too, the plugin also goes on
// reading until EndLinger.
func (s *Source) Drain(mayLinger bool) bool {
	if s.intake != intakeOpen || !s.Delivering() || !slices.ContainsFunc(s.conn.Profiles, loses) {
		return false
	}
	c := s.conn
	redelivers := slices.ContainsFunc(c.Profiles, func(c core.Capabilities) bool { return !loses(c) })
	s.intake, s.lingers = intakeDraining, mayLinger && (!redelivers || c.sawLosing)
	c.out.drain, c.lastBeforeDrain = !s.lingers, c.lastID
	monitor.Signal(c.wake)
	c.endSeek(ErrDetached)
	return true
}

func loses(c core.Capabilities) bool { return c.Unsettled == core.UnsettledLost }

// Lingers reports whether the plugin goes on reading during a Drain.
func (s *Source) Lingers() bool { return s.lingers && s.Draining() }

// EndLinger lets the plugin finish its Drain.
func (s *Source) EndLinger() {
	if s.Lingers() {
		s.conn.out.drain = true
		monitor.Signal(s.conn.wake)
	}
	s.lingers = false
}

// HasEarlier reports whether a delivery from before the call of Drain is unfinished.
func (s *Source) HasEarlier() bool {
	c := s.conn
	return s.injected > 0 || c != nil && c.window.first != nil && c.window.first.ID <= c.lastBeforeDrain
}

// Draining reports whether the plugin has not finished a Drain.
func (s *Source) Draining() bool { return s.intake == intakeDraining && s.Delivering() }

// CloseSend sends the last verdicts, half-closes the stream and waits for its end.
// The caller does not hold the lock.
func (s *Source) CloseSend(ctx context.Context) {
	s.o.Lock.Lock()
	c := s.conn
	if c == nil {
		s.o.Lock.Unlock()
		return
	}
	c.closeSend()
	s.o.Lock.Unlock()
	select {
	case <-c.done:
	case <-ctx.Done():
		s.o.Lock.Lock()
		c.detach(ctx.Err())
		s.o.Lock.Unlock()
	}
}

// Barrier waits until everything the plugin sent before the call has been read. The
// caller does not hold the lock.
func (s *Source) Barrier(ctx context.Context) error {
	s.o.Lock.Lock()
	c := s.conn
	if c == nil {
		s.o.Lock.Unlock()
		return ErrDetached
	}
	passed := make(chan struct{})
	c.barrier(func() { close(passed) })
	s.o.Lock.Unlock()
	select {
	case <-passed:
		return nil
	case <-c.done:
		return ErrDetached
	case <-ctx.Done():
		return ctx.Err()
	}
}

// Status returns the live status. Callers must not change it.
func (s *Source) Status() *Status { return &s.status }

// Position returns the position of the newest delivery.
func (s *Source) Position() string { return string(s.position) }

// Generation returns the attached plugin generation.
func (s *Source) Generation() (number uint64, attached bool) {
	if s.conn == nil {
		return 0, false
	}
	return s.conn.Number, true
}

// Delivering reports whether a stream is attached and has not ended.
func (s *Source) Delivering() bool { return s.conn != nil && s.status.Progress != Ended }

// Exhausted reports whether the attached stream has ended or used up its credit.
func (s *Source) Exhausted() bool {
	return s.conn != nil && (s.status.Progress == Ended || s.conn.window.fills(s.conn.window.credit()))
}

// FlushLogs logs suppressed lines. The caller does not hold the lock.
func (s *Source) FlushLogs() {
	s.reports.Flush()
	s.failures.Flush()
}

func (s *Source) sendCredit() {
	receives := s.intake == intakeOpen || s.intake == intakeDraining
	// A plugin starts without credit, so it need not be sent a zero.
	if c := s.conn; c != nil && receives && (c.window.granted || !s.withheld) {
		c.window.granted, c.out.credit = true, true
		monitor.Signal(c.wake)
	}
}

func (s *Source) advance(to Progress, fault *core.Fault) {
	s.status.Progress, s.status.Fault, s.status.Since = to, fault, time.Now()
}

func (s *Source) expectMore() {
	if s.status.Progress == CaughtUp {
		s.advance(Reading, nil)
	}
}
