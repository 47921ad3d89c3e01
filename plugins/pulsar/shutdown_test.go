// SPDX-License-Identifier: Apache-2.0

//go:build integration

package pulsar_test

import (
	"fmt"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/internal/testkit/programtest"
	"github.com/longshore-go/longshore/internal/testkit/servicetest"
	"github.com/longshore-go/longshore/internal/testkit/waittest"
	"github.com/longshore-go/longshore/plugins/pulsar/settings"
)

// killPlugin kills the service's plugin process.
func (s *service) killPlugin() {
	s.t.Helper()
	var pid int
	lines := s.Log.Lines("plugin process started")
	_, rest, _ := strings.Cut(lines[len(lines)-1], " pid=")
	if _, err := fmt.Sscan(rest, &pid); err != nil || pid <= 1 {
		s.t.Fatalf("no process in %q: %v", lines, err)
	}
	if err := programtest.Kill(pid); err != nil {
		s.t.Fatal(err)
	}
}

func TestShutdownSendsTheLastAcks(t *testing.T) {
	t.Parallel()
	const n = 200
	var runs atomic.Int64
	last := make(chan struct{})
	s := startService(t, settings.SubscribeOptions{}, func(*host.Message[[]byte]) error {
		if runs.Add(1) == n {
			close(last)
		}
		return nil
	}, host.Workers(4))
	s.put("t", numbered(n)...)
	waittest.Receive(t, last)
	endAll(s)
	s.awaitBacklog(0)
	if got := runs.Load(); got != n {
		t.Errorf("got %d runs, want %d", got, n)
	}
}

// The message is redelivered after a plugin crash and after a shutdown, without waiting for its one-hour delay.
func TestDelayedRetrySurvivesShutdownAndCrash(t *testing.T) {
	t.Parallel()
	forEachType(t, oneOfEach, func(t *testing.T, o settings.SubscribeOptions) {
		s := startOn(t, nackingHost(t, o), o, servicetest.Always(host.RetryAfter(time.Hour, nil)))
		s.put("t", texts("x")...)
		s.expectRuns(nthAttempt(o, 1), "x")
		s.Eventually("the plugin holds the retry", func() bool { return s.counters().Retried == 1 })
		s.killPlugin()
		s.expectRuns(nthAttempt(o, 1), "x")
		s.stop(1)

		next := startOn(t, s.Successor(), o, servicetest.Always(nil))
		next.expectRuns(nthAttempt(o, 1), "x")
		next.stop(0)
	})
}

// The test runs a second host so that the subscription stays in use. Otherwise the broker would reset the
// redelivery count.
func TestPluginCrashIsNotAnAttempt(t *testing.T) {
	t.Parallel()
	var runs atomic.Int32
	holder, release := make(chan int, 1), make(chan struct{})
	hosts, h := startHosts(t, 2, settings.SubscribeOptions{}, func(by int, _ *host.Message[[]byte]) error {
		switch runs.Add(1) {
		case 1:
			return host.Retry(nil)
		case 2:
			holder <- by
			<-release
		}
		return nil
	}, host.Workers(2), servicetest.QuickBackoff())
	defer close(release)
	s := hosts[0]
	s.put("t", texts("x")...)
	hosts[waittest.Receive(t, holder)].killPlugin()
	if got := h.await(s, 3)[2].attempt; got != 2 {
		t.Errorf("got attempt %d after the crash, want 2 again", got)
	}
	s.awaitBacklog(0)
}
