// SPDX-License-Identifier: Apache-2.0

package file_test

import (
	"context"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/internal/testkit/programtest"
	"github.com/longshore-go/longshore/internal/testkit/servicetest"
	"github.com/longshore-go/longshore/pluginapi"
	"github.com/longshore-go/longshore/plugins/file/settings"
)

// startFailingService starts a service whose group retries more records than the plugin's delay queue holds.
func startFailingService(t *testing.T, rules ...host.Rule) (s *service, records uint64) {
	const n = pluginapi.DefaultMaxHeld + 2000
	path := newPath(t)
	recreateFile(t, path, n)
	s = newService(t, settings.Settings{Path: path})
	host.Handle(s.read("orders", billing), func(context.Context, *host.Message[[]byte]) error {
		return host.RetryAfter(time.Hour, nil)
	}, rules...)
	s.Start()
	return s, n
}

func TestAFullDelayQueueIsReportedAndDoesNotBlockShutdown(t *testing.T) {
	t.Parallel()
	s, _ := startFailingService(t)
	s.Eventually("health names the fix", func() bool {
		h := s.Health()
		return strings.Contains(h.Reason, "retry: local") && strings.Contains(h.Endpoints[0].Subscriptions[0].Reason, "LocalRetries")
	})
	s.Stop()
	if got := s.Log.Lines("WARN", "L-FULL", "retry: local"); len(got) == 0 {
		t.Errorf("no warning names the fix:\n%s", s.Log)
	}
	if c := s.Health().Endpoints[0].Subscriptions[0].Counters; c.Acked+c.Dropped > 0 {
		t.Errorf("got %+v, want nothing acked", c)
	}
}

func TestLocalRetriesInAJournalAreNotLimitedByTheDelayQueue(t *testing.T) {
	if testing.Short() {
		t.Skip("needs more retries than the delay queue holds; make test runs it")
	}
	t.Parallel()
	s, records := startFailingService(t, host.LocalRetries())
	s.Eventually("every record waits in the journal", func() bool {
		h := s.Health()
		return h.Endpoints[0].Subscriptions[0].Counters.Retried == records && uint64(h.Waiting) == records
	})
	if reason := s.Health().Reason; reason != "" {
		t.Errorf("health reports %q", reason)
	}
	s.Stop()
}

func TestAReplayingGroupFinishesTheRetriesOfAnotherSubscription(t *testing.T) {
	t.Parallel()
	s := newService(t, settings.Settings{})
	input := s.Endpoint("input", host.Plugin{Name: "file", Path: pluginPath(t)}, settings.Settings{Path: fileWith(t, "k 1", "k 2")})
	s.Handle(input.Subscription("k", host.Options(settings.Subscription{Replay: true})), servicetest.Always(host.Retry(nil)),
		host.MaxAttempts(3), host.Backoff(host.Constant(100*time.Millisecond)), host.RetryTo(s.in.To("again")))
	s.Handle(s.read("again", settings.Subscription{Group: "g", Replay: true}), servicetest.Always(nil))
	s.Launch()
	s.ExpectCleanExit()
	servicetest.Expect(t, "runs", sorted(s.Runs()), "again 2 1", "again 2 2", "k 1 1", "k 1 2")
}

func TestKillingTheOutputPluginCostsNoAttempt(t *testing.T) {
	t.Parallel()
	const records = 5000
	path, output := newPath(t), newPath(t)
	recreateFile(t, path, records)
	s := newService(t, settings.Settings{Path: path})
	out := s.Endpoint("out", host.Plugin{Name: "file", Path: pluginPath(t)}, settings.Settings{Path: output})
	host.Handle(s.read("orders", settings.Subscription{Group: "g", Replay: true}), func(_ context.Context, m *host.Message[[]byte]) error {
		if string(m.Value) == "2500" && m.Attempt() == 1 {
			kill(t, s, "out")
		}
		return nil
	}, host.MaxAttempts(1), host.Forward(out.To("copies")))
	s.Launch()
	s.ExpectCleanExit()
	seen := map[string]bool{}
	for _, r := range contents(t, output) {
		seen[r] = true
	}
	if h := s.Health(); len(seen) != records || h.Endpoints[1].Restarts == 0 {
		t.Errorf("forwarded %d of %d records across %d restarts", len(seen), records, h.Endpoints[1].Restarts)
	}
}

// kill kills the plugin of an endpoint.
func kill(t *testing.T, s *service, endpoint string) {
	_, rest, _ := strings.Cut(s.Log.Lines("endpoint is up", "endpoint="+endpoint)[0], "pid=")
	pid, err := strconv.Atoi(strings.Fields(rest)[0])
	if err == nil {
		err = programtest.Kill(pid)
	}
	if err != nil {
		t.Error(err)
	}
}
