// SPDX-License-Identifier: Apache-2.0

// Package servicetest holds helpers for the transports' tests. A [Service] is a host
// that records its settlements, its log and each call of a handler, which this
// package calls a run. [Message] and [Text] build and format messages.
package servicetest

import (
	"context"
	"errors"
	"fmt"
	"io"
	"math"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/internal/testkit/logtest"
	"github.com/longshore-go/longshore/internal/testkit/waittest"
)

// Timeout limits how long a test's host runs. It is long enough for a busy machine and
// the race detector.
const Timeout = 6 * time.Minute

// Service is a host under test. Create it with New, add endpoints and handlers,
// run it with Launch or Start, and end it with Stop or Wait.
type Service struct {
	*host.Host
	Log         *logtest.Log
	LaunchedAt  time.Time          // when Launch was called
	Cancel      context.CancelFunc // starts shutdown; set by Launch
	JournalPath string             // the journal that New has opened, or ""

	t       *testing.T
	opts    []host.Option
	runs    eventList[string]
	settled eventList[host.Settled]
	closers []io.Closer
	done    chan struct{} // closed when Run has returned
	err     error         // Run's result; valid once done is closed
}

// New returns a service with the defaults that users have: a SQLite journal, and no [host.Lossy]. A journal
// in opts replaces that one. The service logs to its Log. Its timeouts are long, because processes start late
// and pause on a busy machine.
func New(t *testing.T, opts ...host.Option) *Service {
	t.Helper()
	return newService(t, filepath.Join(t.TempDir(), "journal.db"), opts)
}

// NewLossy is like [New], for a test of the rules that apply under [host.Lossy]. The service has no journal,
// unless opts give it one. opts must not include [host.WithDefaults].
func NewLossy(t *testing.T, opts ...host.Option) *Service {
	t.Helper()
	return NewWithoutJournal(t, append([]host.Option{host.WithDefaults(host.Lossy())}, opts...)...)
}

// NewWithoutJournal is like [New], for a test of running without a journal.
func NewWithoutJournal(t *testing.T, opts ...host.Option) *Service {
	t.Helper()
	return newService(t, "", opts)
}

// Successor returns the service that replaces s after a restart. It has the same options and the same
// journal, but no endpoints yet. s must have stopped.
func (s *Service) Successor() *Service {
	s.t.Helper()
	return newService(s.t, s.JournalPath, s.opts)
}

func newService(t *testing.T, journalPath string, opts []host.Option) *Service {
	t.Helper()
	s := &Service{Log: &logtest.Log{}, JournalPath: journalPath, t: t, opts: opts, done: make(chan struct{})}
	all := []host.Option{
		host.WithLogger(s.Log.Logger()), host.WithStartLimit(Timeout / 3), host.WithConnectLimit(Timeout / 3), host.WithHeartbeat(time.Second, int(Timeout/3/time.Second)),
	}
	all = append(all, opts...)
	if journalPath != "" {
		j := OpenJournal(t, journalPath)
		s.CloseAtExit(j)
		all = append(all, host.WithServiceDefaults(host.WithJournal(j)))
	}
	s.Host = host.New(all...)
	return s
}

// CloseAtExit registers cs to be closed after the host has stopped.
func (s *Service) CloseAtExit(cs ...io.Closer) { s.closers = append(s.closers, cs...) }

// Handle sets the handler of a subscription. Each handler call is recorded as "name
// attempt payload" before f is called. Handle adds no hook, so the host still uses its
// fast path to ack a successful call.
func (s *Service) Handle(sub *host.Subscription, f func(m *host.Message[[]byte]) error, rules ...host.Rule) {
	host.Handle(sub, func(_ context.Context, m *host.Message[[]byte]) error {
		s.runs.add(fmt.Sprintf("%s %d %s", m.Name(), m.Attempt(), m.Value))
		return f(m)
	}, rules...)
}

// RecordSettlements returns a rule that records a handler's settlements for
// [Service.Settlement]. The rule is an AfterSettle hook, so it turns off the host's
// fast path for acks.
func (s *Service) RecordSettlements() host.Rule {
	return host.AfterSettle(func(_ context.Context, d host.Settled) { s.settled.add(d) })
}

// Always returns a handler that always returns err.
func Always(err error) func(*host.Message[[]byte]) error {
	return func(*host.Message[[]byte]) error { return err }
}

// QuickBackoff returns a rule that retries after a millisecond, instead of the default second.
func QuickBackoff() host.Rule { return host.Backoff(host.Constant(time.Millisecond)) }

// ExpectRoute checks how the service's first subscription retries. It starts the plugins once more to ask them.
func (s *Service) ExpectRoute(want core.RetryKind) {
	s.t.Helper()
	tables, err := s.Explain(s.t.Context())
	if err != nil {
		s.t.Fatal(err)
	}
	if p := tables[0].Profiles[0]; p.Route != want {
		s.t.Errorf("got the retry route %s, because %s; want %s", p.Route, p.RouteReason, want)
	}
}

// Launch runs the host in the background, for at most Timeout.
func (s *Service) Launch() {
	ctx, cancel := context.WithTimeout(context.Background(), Timeout)
	s.Cancel, s.LaunchedAt = cancel, time.Now()
	go func() {
		defer close(s.done)
		s.err = s.Run(ctx)
		cancel()
		for _, c := range s.closers {
			_ = c.Close() // the test may have closed it already
		}
	}()
}

// Start launches the host and waits until it is ready.
func (s *Service) Start() {
	s.t.Helper()
	s.Launch()
	s.Eventually("the host is ready", s.Ready)
}

// Eventually waits until ok returns true. It fails the test, with the log, if the
// host ends first.
func (s *Service) Eventually(what string, ok func() bool) {
	s.t.Helper()
	s.await(ok, func() string { return what })
}

func (s *Service) await(ok func() bool, what func() string) {
	s.t.Helper()
	var ended, satisfied bool
	waittest.Within(waittest.Timeout, func() bool {
		select {
		case <-s.done: // check this first, so that the condition sees the final state
			ended = true
		default:
		}
		satisfied = ok()
		return satisfied || ended
	})
	switch {
	case satisfied:
	case ended:
		s.t.Fatalf("the host ended with %v before: %s\n%s", s.err, what(), s.Log)
	default:
		s.t.Fatalf("timed out waiting until: %s\n%s", what(), s.Log)
	}
}

// AwaitStarted waits until n more handler calls have begun, and returns their records.
// It does not wait for the calls to finish. Prefer AwaitRuns, unless the test keeps the
// handler from returning or the message from being settled.
func (s *Service) AwaitStarted(n int) []string {
	s.t.Helper()
	return awaitEvents(s, &s.runs, n, "runs")
}

// AwaitRuns waits until n more handler calls have returned and the host has settled
// their messages. It returns the calls' records. The last verdicts can still be on
// their way to the broker.
func (s *Service) AwaitRuns(n int) []string {
	s.t.Helper()
	runs := s.AwaitStarted(n)
	s.Eventually("the runs are settled", func() bool {
		var settled, inFlight uint64
		for _, e := range s.Health().Endpoints {
			for _, sub := range e.Subscriptions {
				c := sub.Counters
				inFlight += c.InWork - c.Waiting
				settled += c.Received - c.Stale - (c.InWork - c.Waiting) // stale deliveries are left out, because they may never have reached the handler
			}
		}
		return inFlight == 0 || settled >= uint64(s.runs.taken)
	})
	return runs
}

// Settlement waits for the next settlement and returns it. The handler must have the
// rule from [Service.RecordSettlements].
func (s *Service) Settlement() host.Settled {
	s.t.Helper()
	return awaitEvents(s, &s.settled, 1, "settlements")[0]
}

func awaitEvents[T any](s *Service, events *eventList[T], n int, what string) (got []T) {
	s.t.Helper()
	s.await(func() bool {
		got = append(got, events.next(n-len(got))...)
		return len(got) == n
	}, func() string { return fmt.Sprintf("%d %s; got %v", n, what, got) })
	return got
}

// Runs returns the records of all handler calls so far.
func (s *Service) Runs() []string { return s.runs.all() }

// Wait waits for the host to stop and returns Run's error.
func (s *Service) Wait() error {
	<-s.done
	return s.err
}

// ExpectCleanExit waits for the host to stop, and fails the test if Run returned an
// error.
func (s *Service) ExpectCleanExit() {
	s.t.Helper()
	if err := s.Wait(); err != nil {
		s.t.Errorf("the host ended with %v\n%s", err, s.Log)
	}
}

// Stop shuts the host down, then calls ExpectCleanExit and NoMoreRuns.
func (s *Service) Stop() {
	s.t.Helper()
	s.Cancel()
	s.ExpectCleanExit()
	s.NoMoreRuns()
}

// RemainingRuns returns the records of the handler calls that the test has not waited
// for yet.
func (s *Service) RemainingRuns() []string { return s.runs.next(math.MaxInt) }

// NoMoreRuns fails the test if there were handler calls that the test has not waited
// for.
func (s *Service) NoMoreRuns() {
	s.t.Helper()
	if left := s.RemainingRuns(); len(left) > 0 {
		s.t.Errorf("got %d unexpected handler calls, starting with %s", len(left), left[0])
	}
}

// ExpectRefused runs the host and checks that startup fails with exactly one finding.
// The finding must name the given subscription and option, and contain each of the
// given texts.
func (s *Service) ExpectRefused(subscription, option string, texts ...string) {
	s.t.Helper()
	s.Launch()
	err := s.Wait()
	e, ok := errors.AsType[*host.StartError](err)
	if !ok {
		s.t.Fatalf("got %v, want a StartError", err)
	}
	if len(e.Findings) != 1 {
		s.t.Fatalf("got the findings %v, want one", e.Findings)
	}
	f := e.Findings[0]
	if f.Subscription != subscription || f.Option != option || f.Fix == "" {
		s.t.Errorf("got the finding %+v, want the given subscription and option, and a fix", f)
	}
	for _, text := range texts {
		if !strings.Contains(f.String(), text) {
			s.t.Errorf("%q does not name %s", f, text)
		}
	}
}
