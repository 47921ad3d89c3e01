// SPDX-License-Identifier: Apache-2.0

package rig

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/host/internal/testkit/memjournal"
	"github.com/longshore-go/longshore/internal/hostlink"
	"github.com/longshore-go/longshore/internal/testkit/logtest"
	"github.com/longshore-go/longshore/internal/testkit/waittest"
)

// Service is a host under test.
type Service struct {
	*host.Host
	Log   *logtest.Log
	Stop  context.CancelFunc
	Done  chan error
	ended time.Time // when Run returned; read it only after receiving from Done
}

// StopTook returns the time from began until Run returned.
func (s *Service) StopTook(began time.Time) time.Duration { return s.ended.Sub(began) }

// Launch starts the host. Test cleanup aborts it.
func (s *Service) Launch(t *testing.T) {
	t.Helper()
	ctx, cancel := context.WithCancel(context.Background())
	s.Stop = cancel
	ended := make(chan struct{})
	go func() {
		defer close(ended)
		err := s.Run(ctx)
		s.ended = time.Now()
		s.Done <- err
	}()
	t.Cleanup(func() {
		cancel()
		s.Abort()
		<-ended
		if t.Failed() {
			t.Log("host's log:\n" + s.Log.String())
		}
	})
}

// Serve runs the host until it is ready.
func (s *Service) Serve(t *testing.T) {
	t.Helper()
	s.Launch(t)
	waittest.Until(t, "the host is ready", func() bool {
		if s.Ready() {
			return true
		}
		if len(s.Done) > 0 {
			t.Fatalf("the host does not start: %v", <-s.Done)
		}
		return false
	})
}

// Crash kills the plugin of an endpoint that is up.
func (s *Service) Crash(endpoint string) {
	if g := hostlink.Of(s).Plugin(endpoint); g != nil {
		g.Kill()
	}
}

// Generation returns the number of an endpoint's live generation, or 0 if it is down.
func (s *Service) Generation(endpoint string) uint64 {
	if g := hostlink.Of(s).Plugin(endpoint); g != nil {
		return g.Generation()
	}
	return 0
}

// Result waits for Run to return.
func (s *Service) Result(t *testing.T) error {
	t.Helper()
	return waittest.Receive(t, s.Done)
}

// ShutDown stops the host, which must end without an error.
func (s *Service) ShutDown(t *testing.T) {
	t.Helper()
	s.Stop()
	if err := s.Result(t); err != nil {
		t.Errorf("shutdown failed: %v", err)
	}
}

// CloseGrace is how long after the drain limit the host waits for unfinished work to close.
const CloseGrace = 100 * time.Millisecond

// Headlines returns the headlines of the host's problems, with a ! before each critical one.
func (s *Service) Headlines() string {
	var all []string
	for _, p := range s.Health().Problems {
		if p.Critical {
			p.Headline = "!" + p.Headline
		}
		all = append(all, p.Headline)
	}
	return "[" + strings.Join(all, "; ") + "]"
}

// ExpectStall checks that a fault that begins now is reported after a minute and not before, and
// that the report ends after heal. want is "WAITS-FOR ENDPOINT/SUBSCRIPTION/DESTINATION: " and the
// start of the reason.
func (s *Service) ExpectStall(t *testing.T, want string, heal func()) {
	t.Helper()
	began := time.Now()
	if got := s.StallsAfter(59 * time.Second); got != "" {
		t.Fatalf("stalled within a minute: %s", got)
	}
	if got := s.StallsAfter(13 * time.Second); !strings.Contains(got, want) {
		t.Fatalf("got stalls %q, want %q\n%s", got, want, s.Log.String())
	}
	stalls := s.Health().Stalls
	if late := stalls[0].Since.Sub(began); late < 0 || late > 10*time.Second {
		t.Errorf("Since is %v after the fault began", late)
	}
	s.StallsAfter(3 * time.Minute)
	// Ignore the problems caused by handlers that fail on purpose.
	isOther := func(p host.Problem) bool { return p.Kind == "handlers_failing" || p.Kind == "discarded" }
	if got := slices.DeleteFunc(s.Health().Problems, isOther); len(got) != 1 || !got[0].Critical {
		t.Errorf("got the problems %+v, want one critical cause", got)
	}
	heal()
	if got := s.StallsAfter(time.Minute); got != "" {
		t.Errorf("still stalled: %s", got)
	}
	for _, level := range []string{"level=WARN", "level=INFO"} {
		if got := s.Log.Lines("code=L-STALL", level); len(got) != len(stalls) {
			t.Errorf("logged %q for the stalls %+v", got, stalls)
		}
	}
}

// ExpectNoStall checks that no stall is logged within five minutes.
func (s *Service) ExpectNoStall(t *testing.T) {
	t.Helper()
	s.StallsAfter(5 * time.Minute)
	if got := s.Log.Lines("code=L-STALL"); len(got) > 0 {
		t.Errorf("logged %q", got)
	}
}

func (s *Service) StallsAfter(d time.Duration) string {
	time.Sleep(d)
	synctest.Wait()
	var all []string
	for _, s := range s.Health().Stalls {
		all = append(all, fmt.Sprintf("%s %s/%s/%s: %s", s.WaitsFor, s.Endpoint, s.Subscription, s.Destination, s.Reason))
	}
	return strings.Join(all, "\n")
}

// Is checks that the Summary of the host's health equals want.
func (s *Service) Is(t *testing.T, when string, began time.Time, want ...string) {
	t.Helper()
	synctest.Wait()
	if d := cmp.Diff(want, Summary(s.Health(), began)); d != "" {
		t.Errorf("%s (-want +got):\n%s", when, d)
	}
}

// NewService returns a host with the defaults that users have: a SQLite journal, and no [host.Lossy].
// A journal in opts replaces that one. The host logs to a logtest.Log.
func NewService(t *testing.T, opts ...host.Option) *Service {
	t.Helper()
	journaled := host.WithServiceDefaults(host.WithJournal(OpenSQLite(t)))
	return NewServiceWithoutJournal(append(slices.Clone(opts), journaled)...)
}

// NewLossyService returns a host for a test of the rules that apply under [host.Lossy]. It has no journal,
// unless opts give it one. opts must not include host.WithDefaults.
func NewLossyService(opts ...host.Option) *Service {
	return NewServiceWithoutJournal(append([]host.Option{host.WithDefaults(host.Lossy())}, opts...)...)
}

// NewServiceWithoutJournal returns a host for a test of running without a journal.
func NewServiceWithoutJournal(opts ...host.Option) *Service {
	s := &Service{Log: &logtest.Log{}, Done: make(chan error, 1)}
	s.Host = host.New(append([]host.Option{host.WithLogger(s.Log.Logger())}, opts...)...)
	return s
}

// MemoryJournal returns a journal for a test that waits for many minutes or stores hundreds of messages one at
// a time. SQLite makes such a test slow, with its polls and its writes to disk.
func MemoryJournal() host.Journal { return memjournal.New().Open("only", nil).Alone() }

// Attach adds an in-process endpoint backed by q.
func Attach(h *host.Host, name string, q *Queues) *host.Endpoint {
	return h.Endpoint(name, host.Plugin{InProcess: q}, nil)
}

// Acks is a handler that acks.
func Acks(context.Context, *host.Message[[]byte]) error { return nil }

// Retries is a handler that asks for a retry.
func Retries(context.Context, *host.Message[[]byte]) error { return host.Retry(nil) }

// StartError runs the host, checks that startup fails, and returns the error.
func StartError(t *testing.T, s *Service) *host.StartError {
	t.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), waittest.Timeout)
	defer cancel()
	err := s.Run(ctx)
	var se *host.StartError
	if !errors.As(err, &se) {
		t.Fatalf("got %v, want a *StartError", err)
	}
	return se
}

func Dest(endpoint, name string) core.Destination {
	return core.Destination{Endpoint: endpoint, Name: name}
}

// FindingOptions lists the findings as "subscription: option".
func FindingOptions(e *host.StartError) []string {
	var out []string
	for _, f := range e.Findings {
		out = append(out, f.Subscription+": "+f.Option)
	}
	slices.Sort(out)
	return out
}
