// SPDX-License-Identifier: Apache-2.0

//go:build integration

package pulsar_test

import (
	"sync/atomic"
	"testing"
	"time"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/internal/testkit/servicetest"
	"github.com/longshore-go/longshore/internal/testkit/waittest"
	"github.com/longshore-go/longshore/plugins/pulsar/settings"
)

func TestAckAndDropRemoveOnlyTheirMessage(t *testing.T) {
	t.Parallel()
	forEachType(t, all, func(t *testing.T, o settings.SubscribeOptions) {
		release := make(chan struct{})
		s := startService(t, o, func(m *host.Message[[]byte]) error {
			switch string(m.Value) {
			case "slow":
				<-release
			case "drop":
				return host.Drop(nil)
			}
			return nil
		}, host.Workers(2))
		s.put("t", texts("slow", "ack", "drop")...)
		s.awaitBacklog(1)
		close(release)
		s.AwaitRuns(3)
		s.stop(0)
		s.Log.ExpectNoWarnings(t)
	})
}

// With the library's default nack delay of one minute, this test would time out.
func TestRetryIsRedeliveredAndCounted(t *testing.T) {
	t.Parallel()
	forEachType(t, counting, func(t *testing.T, o settings.SubscribeOptions) {
		s := startService(t, o, failTimes(4, host.Retry(nil)), servicetest.QuickBackoff())
		s.ExpectRoute(core.RetryNack)
		s.put("t", texts("x")...)
		s.expectRuns(1, "x", 2, "x", 3, "x", 4, "x", 5, "x")
		s.stop(0)
		s.expectCodes(nil)
	})
}

func TestRetryKeepsItsPlaceOnOrderedSubscriptions(t *testing.T) {
	t.Parallel()
	forEachType(t, ordered, func(t *testing.T, o settings.SubscribeOptions) {
		s := newService(t, serviceOptions{host: nackingHost(t, o)})
		s.Handle(s.subscription("t", o, host.Window(1, 1<<20)), failTimes(1, host.Retry(nil)))
		s.Start()
		s.put("t", texts("a", "b")...)
		s.expectRuns(0, "a", 0, "a", 0, "b", 0, "b")
		s.stop(0)
		s.expectCodes(nil)
	})
}

func TestDelayedRetryWaitsWithoutACopy(t *testing.T) {
	t.Parallel()
	forEachType(t, oneOfEach, func(t *testing.T, o settings.SubscribeOptions) {
		const delay = 400 * time.Millisecond
		var runs []time.Time
		s := startOn(t, nackingHost(t, o), o, func(*host.Message[[]byte]) error {
			runs = append(runs, time.Now())
			if len(runs) == 1 {
				return host.RetryAfter(delay, nil)
			}
			return nil
		})
		s.ExpectRoute(core.RetryNack)
		s.put("t", texts("x")...)
		s.expectRuns(nthAttempt(o, 1), "x", nthAttempt(o, 2), "x")
		s.stop(0)
		if took := runs[1].Sub(runs[0]); took < delay {
			t.Errorf("redelivered after %v, want at least %v", took, delay)
		}
		if n := s.b.Stats(s.topic("t")).MsgInCounter; n != 1 {
			t.Errorf("got %d published messages, want 1", n)
		}
		s.expectCodes(nil)
	})
}

// The tests in package intake check the exact timing. Here, a busy machine may cause extra timeouts.
func TestAckTimeoutRedelivers(t *testing.T) {
	t.Parallel()
	for name, first := range map[string]func(redelivered <-chan struct{}) error{
		"left unacked":     func(<-chan struct{}) error { return host.Leave() },
		"longer delay":     func(<-chan struct{}) error { return host.RetryAfter(time.Hour, nil) },
		"handler too slow": func(redelivered <-chan struct{}) error { <-redelivered; return nil },
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			forEachType(t, oneOfEach, func(t *testing.T, o settings.SubscribeOptions) {
				o.AckTimeout = core.Duration(time.Second)
				var runs atomic.Int32
				redelivered := make(chan struct{})
				h := servicetest.New(t)
				if name == "longer delay" { // a journal would keep the message for the whole delay
					h = nackingHost(t, o)
				}
				s := startOn(t, h, o, func(*host.Message[[]byte]) error {
					switch runs.Add(1) {
					case 1:
						return first(redelivered)
					case 2:
						close(redelivered)
					}
					return nil
				}, host.Workers(2))
				s.put("t", texts("x")...)
				waittest.Receive(t, redelivered)
				s.awaitBacklog(0)
				endAll(s)
				if name == "longer delay" && s.Log.CountCode("L-DELAY") != 1 {
					t.Errorf("want one L-DELAY line in:\n%s", s.Log)
				}
			})
		})
	}
}
