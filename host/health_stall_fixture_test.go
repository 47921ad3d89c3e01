// SPDX-License-Identifier: Apache-2.0

package host_test

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/host/internal/testkit/memjournal"
	"github.com/longshore-go/longshore/pluginapi"
)

var errStuck = errors.New("stuck")

// expectStall checks that a fault that begins now is reported after a minute and not before, and
// that the report ends after heal. want is "WAITS-FOR ENDPOINT/SUBSCRIPTION/DESTINATION: " and the
// start of the reason.
func (s *service) expectStall(t *testing.T, want string, heal func()) {
	t.Helper()
	began := time.Now()
	if got := s.stallsAfter(59 * time.Second); got != "" {
		t.Fatalf("stalled within a minute: %s", got)
	}
	if got := s.stallsAfter(13 * time.Second); !strings.Contains(got, want) {
		t.Fatalf("got stalls %q, want %q\n%s", got, want, s.log.text())
	}
	stalls := s.Health().Stalls
	if late := stalls[0].Since.Sub(began); late < 0 || late > 10*time.Second {
		t.Errorf("Since is %v after the fault began", late)
	}
	s.stallsAfter(3 * time.Minute)
	// Some tests also fail messages on purpose.
	isOther := func(p host.Problem) bool { return p.Kind == "handlers_failing" || p.Kind == "discarded" }
	if got := slices.DeleteFunc(s.Health().Problems, isOther); len(got) != 1 || !got[0].Critical {
		t.Errorf("got the problems %+v, want one critical cause", got)
	}
	heal()
	if got := s.stallsAfter(time.Minute); got != "" {
		t.Errorf("still stalled: %s", got)
	}
	for _, level := range []string{"level=WARN", "level=INFO"} {
		if got := s.log.lines("code=L-STALL", level); len(got) != len(stalls) {
			t.Errorf("logged %q for the stalls %+v", got, stalls)
		}
	}
}

// expectNoStall lets five minutes pass.
func (s *service) expectNoStall(t *testing.T) {
	t.Helper()
	s.stallsAfter(5 * time.Minute)
	if got := s.log.lines("code=L-STALL"); len(got) > 0 {
		t.Errorf("logged %q", got)
	}
}

func (s *service) stallsAfter(d time.Duration) string {
	time.Sleep(d)
	synctest.Wait()
	var all []string
	for _, s := range s.Health().Stalls {
		all = append(all, fmt.Sprintf("%s %s/%s/%s: %s", s.WaitsFor, s.Endpoint, s.Subscription, s.Destination, s.Reason))
	}
	return strings.Join(all, "\n")
}

// blocker makes calls wait or fail while it is on.
type blocker struct{ atomic.Bool }

func (b *blocker) heal() { b.Store(false) }

// wait ignores the deadline of ctx, as a call that hangs does.
func (b *blocker) wait(ctx context.Context) {
	for b.Load() && !errors.Is(ctx.Err(), context.Canceled) {
		time.Sleep(time.Second)
	}
}

// failing returns a link on which one kind of call fails with err, or hangs if err is nil.
func (b *blocker) failing(only memjournal.Call, err error) memjournal.Link {
	return func(ctx context.Context, call memjournal.Call, transact func()) error {
		if call == only && b.Load() {
			if err != nil {
				return err
			}
			b.wait(ctx)
		}
		transact()
		return nil
	}
}

// frozenQueues is a transport that can stop settling or confirming ownership while it stays
// connected. It also reports statistics and problems.
type frozenQueues struct {
	*queues
	stats             atomic.Pointer[pluginapi.Stats]
	acks, unconfirmed blocker
	report            atomic.Pointer[func(error)]
}

func newFrozenQueues() *frozenQueues {
	q := &frozenQueues{queues: newQueues()}
	q.stats.Store(new(pluginapi.Stats))
	return q
}

func (q *frozenQueues) serve(t *testing.T, h host.Handler[[]byte], rules ...host.Rule) *service {
	s := newService()
	host.Handle(s.Endpoint("in", host.Plugin{InProcess: q}, nil).Subscription("orders"), h, rules...)
	s.serve(t)
	t.Cleanup(q.acks.heal)
	return s
}

func (q *frozenQueues) backlog(n int) { q.stats.Store(&pluginapi.Stats{Backlog: n, HasBacklog: true}) }

func (q *frozenQueues) Configure(pluginapi.Settings) (pluginapi.Endpoint, error) { return q, nil }

func (q *frozenQueues) Connect(ctx context.Context, resume []byte) (pluginapi.Conn, error) {
	c, err := q.queues.Connect(ctx, resume)
	return frozenConn{c, q}, err
}

type frozenConn struct {
	pluginapi.Conn
	q *frozenQueues
}

func (c frozenConn) Subscribe(ctx context.Context, r pluginapi.Registration) (pluginapi.Subscription, error) {
	s, err := c.Conn.Subscribe(ctx, r)
	if err != nil {
		return nil, err
	}
	return frozenSub{s.(*queueSub), c.q}, nil
}

type frozenSub struct {
	*queueSub
	frozen *frozenQueues
}

func (s frozenSub) Stats() pluginapi.Stats { return *s.frozen.stats.Load() }

func (s frozenSub) ReportProblem(report func(error)) { s.frozen.report.Store(&report) }

func (s frozenSub) Settle(ctx context.Context, vs []pluginapi.Verdict) []pluginapi.Result {
	s.frozen.acks.wait(ctx)
	return s.queueSub.Settle(ctx, vs)
}

func (s frozenSub) ConfirmOwnership(context.Context) (time.Duration, error) {
	if s.frozen.unconfirmed.Load() {
		return 0, errStuck
	}
	return 10 * time.Second, nil
}
