// SPDX-License-Identifier: Apache-2.0

package hosttest

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/host/internal/testkit/memjournal"
	"github.com/longshore-go/longshore/internal/hostlink"
	"github.com/longshore-go/longshore/internal/testkit/memory"
	"github.com/longshore-go/longshore/pluginapi"
)

// Service is a host running in a test. Create one with [StartService] or [Start].
type Service struct {
	tb          testing.TB
	host        *host.Host
	brokers     []*Broker
	replaced    []*fakeTransport     // the endpoints that stand in for a real transport
	journal     *memjournal.Database // nil unless the host uses the journal of StartService
	cancel      context.CancelFunc
	running     context.Context //nolint:containedctx // cancelled when Run has returned
	err         error           // Run's result; valid once running is done
	errReported atomic.Bool     // true once the test has seen err, so that cleanup does not report it
	changed     chan struct{}   // signalled on any broker event

	readScheduled hostlink.ScheduleReader // reads the journal's scheduled messages; nil if it cannot store named ones
	nextHost      func() *host.Host       // builds a replacement for a stopped host; set by StartService

	brokersUnused bool // true if Start was given brokers, but no endpoint runs in-process
}

// Start runs h and waits until it is ready or its subscriptions have already ended.
// It fails the test if the host does not start.
//
// [Service.Wait] and failure reports inspect the host's brokers. Start finds them
// automatically, so pass brokers only if the test wraps them in its own transport.
//
// The host is shut down during test cleanup. If that exceeds [WaitLimit], it is
// aborted and the test fails. The test also fails if Run returns an error that was
// not retrieved with [Service.Stop] or [Service.Ended].
func Start(tb testing.TB, h *host.Host, brokers ...*Broker) *Service {
	tb.Helper()
	s := run(h, brokers)
	s.tb = tb
	tb.Cleanup(s.cleanup)
	if s.brokersUnused {
		s.errReported.Store(true)
		tb.Fatalf("hosttest: no endpoint of the host runs on the broker that Start was given; make the host with host.New(broker.Replace()), or attach endpoints with broker.Plugin()")
	}
	s.requireStarted()
	return s
}

func (s *Service) requireStarted() {
	s.tb.Helper()
	if err := s.awaitReady(); err != nil {
		s.errReported.Store(true)
		s.tb.Fatalf("hosttest: %v", err)
	}
}

// Serve is like [Start] for code without a testing.TB, such as examples. The
// returned function shuts down the host and returns Run's result.
func Serve(h *host.Host) (stop func() error, err error) {
	s := run(h, nil)
	if err := s.awaitReady(); err != nil {
		return nil, errors.Join(err, s.stop())
	}
	return s.stop, nil
}

// run starts h on a new goroutine. The returned Service watches the given brokers and
// any others that h's endpoints use.
func run(h *host.Host, brokers []*Broker) *Service {
	s := &Service{changed: make(chan struct{}, 1)}
	inProcess, reported := s.launch(h)
	s.brokersUnused = reported && len(brokers) > 0 && len(inProcess) == 0
	s.brokers = slices.Clone(brokers)
	for _, t := range inProcess {
		if t, ok := t.(*fakeTransport); ok {
			s.brokers = append(s.brokers, t.broker)
		}
	}
	seen := map[*Broker]bool{nil: true}
	s.brokers = slices.DeleteFunc(s.brokers, func(b *Broker) bool {
		twice := seen[b]
		seen[b] = true
		return twice
	})
	for _, b := range s.brokers {
		b.queues.NotifyOnChange(s.changed)
		b.mu.Lock()
		b.services = append(b.services, s)
		b.mu.Unlock()
	}
	return s
}

// launch makes h the service's host, and runs it on a new goroutine.
func (s *Service) launch(h *host.Host) (inProcess []pluginapi.Transport, reported bool) {
	ctx, cancel := context.WithCancel(context.Background())
	running, ended := context.WithCancel(context.Background())
	s.host, s.cancel, s.running = h, cancel, running
	notified := make(chan struct{})
	hostlink.Of(h).OnRun(func(p hostlink.Parts) {
		inProcess, reported, s.readScheduled = p.InProcess, true, p.ReadScheduled
		s.replaced = introduce(p.InProcess)
		close(notified)
	})
	go func() {
		defer ended()
		s.err = h.Run(ctx)
	}()
	select {
	case <-notified:
	case <-running.Done(): // Run returned before reporting its transports
	}
	return inProcess, reported
}

// waitTimeout returns the longest WaitLimit of the service's brokers.
func (s *Service) waitTimeout() time.Duration {
	limit := time.Duration(0)
	for _, b := range s.brokers {
		limit = max(limit, b.waitTimeout)
	}
	return limitOrDefault(limit)
}

func (s *Service) ended() bool { return s.running.Err() != nil }

// awaitCrashNoticed waits until the host no longer reports the given generation as up.
func (s *Service) awaitCrashNoticed(endpoint string, generation uint64) {
	s.tb.Helper()
	_, inTime := s.poll(s.waitTimeout(), func() bool {
		for _, e := range s.host.Health().Endpoints {
			if e.Name == endpoint && e.Generation == generation && e.State == host.EndpointUp {
				return false
			}
		}
		return true
	})
	if !inTime {
		s.tb.Fatalf("hosttest: waited %v for the host to notice that the plugin of endpoint %s is dead%s", s.waitTimeout(), endpoint, s.reports())
	}
}

// Wait blocks until the service is idle: every message in a subscribed queue is
// settled, no redelivery is scheduled, and the host has no in-flight deliveries,
// delayed retries, outbox messages, unconfirmed publishes or pending hook calls. Data
// written by handlers and hooks can then be read without locking. Wait ignores deliveries
// that were left unsettled, unless a lease will redeliver them.
//
// Wait also waits for delayed publishes, except those with a [host.WithScheduleName] that are
// not yet due. Use [Service.Sleep] to reach their time.
//
// Wait fails the test after [WaitLimit]. If retries last for days, call [Service.Sleep] first.
func (s *Service) Wait() {
	s.tb.Helper()
	pending := ""
	ok, inTime := s.poll(s.waitTimeout(), func() bool {
		pending = s.pendingWork()
		if pending == "" {
			pending = s.pendingWork() // check twice, because a message may have moved from the host to a broker meanwhile
		}
		return pending == "" || s.brokerAtLimit() != nil
	})
	switch b := s.brokerAtLimit(); {
	case pending == "":
	case b != nil:
		s.tb.Fatalf("hosttest: %s%s", b.describeLimit(), s.reports())
	case ok || inTime:
		s.tb.Fatalf("hosttest: the host has ended, and there is still %s%s", pending, s.reports())
	default:
		s.tb.Fatalf("hosttest: waited %v for everything to be settled, and there is still %s%s%s", s.waitTimeout(), pending, s.timeoutHint(), s.reports())
	}
}

// timeoutHint says what to do after Wait has timed out.
func (s *Service) timeoutHint() string {
	if s.journal == nil || !inBubble() {
		return waitLimitHint
	}
	return waitLimitHint + ", or skip ahead with Service.Sleep first"
}

// pendingWork describes the unfinished work, or returns "" if the service is idle.
func (s *Service) pendingWork() string {
	if work := s.activeWork(0); work != "" {
		return work
	}
	return s.scheduledWork()
}

// activeWork is like pendingWork, but ignores scheduled messages. It also subtracts ignoredRetries from the
// number of waiting retries.
func (s *Service) activeWork(ignoredRetries int) string {
	var parts []string
	add := func(n uint64, one, many, suffix string) {
		switch {
		case n == 1:
			parts = append(parts, "1 "+one+suffix)
		case n > 1:
			parts = append(parts, fmt.Sprintf("%d %s%s", n, many, suffix))
		}
	}
	for _, b := range s.brokers {
		pending := 0
		b.view(func(v memory.View) { pending = v.Pending() })
		add(uint64(pending), "message", "messages", " unsettled in the broker")
	}
	if s.ended() {
		return strings.Join(parts, ", ")
	}
	h := s.host.Health()
	if s.journal != nil {
		h.Waiting, h.Outbox = s.journal.Pending() // read the journal, because the host's counts lag by a heartbeat
	}
	add(uint64(max(h.Waiting-ignoredRetries, 0)), "copy", "copies", " waiting in the host")
	add(uint64(h.Outbox), "message", "messages", " in the outbox")
	for _, e := range h.Endpoints {
		add(e.Published.Missing, "receipt", "receipts", " missing on endpoint "+e.Name)
		for _, sub := range e.Subscriptions {
			add(sub.Counters.InWork, "delivery", "deliveries", " of "+sub.Name+" in flight")
			add(uint64(max(sub.Hooks, 0)), "hook", "hooks", " of "+sub.Name+" queued or running")
		}
	}
	return strings.Join(parts, ", ")
}

// brokerAtLimit returns a broker that has reached its MessageLimit or ReturnLimit, or
// nil.
func (s *Service) brokerAtLimit() *Broker {
	for _, b := range s.brokers {
		if b.limitReached() {
			return b
		}
	}
	return nil
}

// Stop shuts down the host gracefully and returns Run's result. If shutdown exceeds
// [WaitLimit], Stop aborts the host and fails the test.
func (s *Service) Stop() error {
	s.tb.Helper()
	s.cancel()
	s.awaitEnd()
	s.errReported.Store(true)
	return s.err
}

// Ended waits for the host to stop on its own and returns Run's result. It fails
// the test on timeout.
func (s *Service) Ended() error {
	s.tb.Helper()
	if _, inTime := s.poll(s.waitTimeout(), s.ended); !inTime {
		s.tb.Fatalf("hosttest: waited %v for the host to end by itself: %s%s%s", s.waitTimeout(), s.state(), waitLimitHint, s.reports())
	}
	s.errReported.Store(true)
	return s.err
}

// stop shuts down the host, and aborts it after the wait timeout.
func (s *Service) stop() error {
	s.cancel()
	if _, inTime := s.poll(s.waitTimeout(), s.ended); inTime {
		return s.err
	}
	return s.abort()
}

// abort aborts a host whose shutdown timed out, and returns an error that reports the timeout.
func (s *Service) abort() error {
	s.host.Abort()
	if _, inTime := s.poll(s.waitTimeout(), s.ended); inTime {
		return errors.Join(fmt.Errorf("the host did not stop within %v and was aborted", s.waitTimeout()), s.err)
	}
	return fmt.Errorf("the host did not stop within %v, and Abort also timed out", s.waitTimeout())
}

// state describes the host's status and any unhealthy parts.
func (s *Service) state() string {
	switch {
	case s.ended() && s.err != nil:
		return fmt.Sprintf("the host has ended: %v", s.err)
	case s.ended():
		return "the host has ended by itself or was stopped"
	}
	h := s.host.Health()
	text := "the host is " + string(h.State)
	if h.Ready {
		text = "the host is ready"
	}
	for _, e := range h.Endpoints {
		if e.State != host.EndpointUp {
			text += fmt.Sprintf("; endpoint %s is %s%s", e.Name, e.State, reasonSuffix(e.Reason))
		}
		for _, sub := range e.Subscriptions {
			if sub.State != host.SubscriptionOpen {
				text += fmt.Sprintf("; subscription %s is %s%s", sub.Name, sub.State, reasonSuffix(sub.Reason))
			}
		}
	}
	return text
}

func reasonSuffix(reason string) string {
	if reason == "" {
		return ""
	}
	return " (" + reason + ")"
}

func (s *Service) reports() string {
	text := ""
	for _, b := range s.brokers {
		text += "\n" + b.report()
	}
	return text
}
