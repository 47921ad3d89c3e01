// SPDX-License-Identifier: Apache-2.0

package file_test

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/host/journal"
	"github.com/longshore-go/longshore/internal/testkit/servicetest"
	"github.com/longshore-go/longshore/pluginapi"
	"github.com/longshore-go/longshore/plugins/file"
	"github.com/longshore-go/longshore/plugins/file/settings"
)

// hostChild is the environment variable with the path that a child process serves until it is killed.
const hostChild = "LONGSHORE_TEST_HOST_CHILD"

// awaitReceived waits until the service has received n deliveries.
func (s *service) awaitReceived(n uint64) {
	s.t.Helper()
	s.Eventually("the window is full", func() bool { return s.counters().Received >= n })
}

// counters returns the counters of the service's only subscription.
func (s *service) counters() host.Counters {
	return s.Health().Endpoints[0].Subscriptions[0].Counters
}

// beginShutdown starts shutdown, and waits until the service has released its unstarted messages.
func (s *service) beginShutdown() {
	before := s.counters().Released
	s.Cancel()
	s.Eventually("queued deliveries are released", func() bool {
		return s.Health().State == host.StateStopped || s.counters().Released != before
	})
}

// A graceful shutdown does not count an attempt for prefetched messages. Repeated restarts therefore
// cannot push a message over the attempt limit.
func TestGracefulRestartsCostPrefetchedMessagesNoAttempt(t *testing.T) {
	const records, window, restarts = 1100, 1024, 4
	path := newPath(t)
	recreateFile(t, path, records)
	before := contents(t, path)
	o := settings.Subscription{Group: "billing", Replay: true}
	acked := map[string]bool{}
	s := newService(t, settings.Settings{Path: path})
	for range restarts {
		release := make(chan struct{})
		s.Handle(s.prefetch("orders", o), func(*host.Message[[]byte]) error {
			<-release
			return nil
		}, host.MaxAttempts(3), host.DeadLetterTo(s.in.To("dead")))
		s.Start()
		s.awaitReceived(window)
		acked[s.AwaitStarted(1)[0]] = true
		s.beginShutdown()
		close(release)
		s.ExpectCleanExit()
		servicetest.Expect(t, "file", contents(t, path), before...)
		s.Log.ExpectNoWarnings(t)
		if n := s.counters(); n.Released < window-2 {
			t.Errorf("counters %+v", n)
		}
		for _, r := range s.RemainingRuns() { // these handler runs began before shutdown
			acked[r] = true
		}
		s = s.successor()
	}

	s.Handle(s.read("orders", o), servicetest.Always(nil), host.MaxAttempts(3), host.DeadLetterTo(s.in.To("dead")))
	s.Launch()
	for _, r := range s.AwaitRuns(records - len(acked)) {
		if acked[r] || !strings.HasPrefix(r, "orders 1 ") {
			t.Errorf("ran %s", r)
		}
	}
	servicetest.Expect(t, "file", s.ended(), before...)
	s.Log.ExpectNoWarnings(t)
}

// At shutdown, a message that reached a handler counts as an attempt, unless the handler snoozed it.
// Messages that were still queued do not count.
func TestShutdownCountsOnlyAttemptsThatReachedAHandler(t *testing.T) {
	t.Parallel()
	for name, tt := range map[string]struct {
		limit  time.Duration // the shutdown timeout
		handle func(ctx context.Context, end <-chan struct{}) error
		next   int
	}{
		"left": {0, func(context.Context, <-chan struct{}) error { return host.Leave() }, 2},
		"cancelled at the timeout": {time.Second, func(ctx context.Context, _ <-chan struct{}) error {
			<-ctx.Done()
			return ctx.Err()
		}, 2},
		"still running at the timeout": {time.Second, func(_ context.Context, end <-chan struct{}) error {
			<-end
			return nil
		}, 2},
		"delayed retry": {0, func(context.Context, <-chan struct{}) error { return host.RetryAfter(time.Hour, nil) }, 2},
		"snoozed":       {0, func(context.Context, <-chan struct{}) error { return host.Snooze(time.Minute, nil) }, 1},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			path := newPath(t)
			recreateFile(t, path, 3)
			want := []string{fmt.Sprintf("1 %d", tt.next), "2 1", "3 1"}
			// Use fake time. After the shutdown timeout, the plugin has very little time to save its position.
			synctest.Test(t, func(t *testing.T) {
				end, begun, hold := make(chan struct{}), make(chan struct{}, 3), make(chan struct{})
				s := newServiceOn(t, servicetest.New(t, host.WithDrainLimit(tt.limit)), host.Plugin{InProcess: file.New(file.Polling)}, settings.Settings{Path: path})
				host.Handle(s.prefetch("orders", billing), func(ctx context.Context, m *host.Message[[]byte]) error {
					begun <- struct{}{}
					if string(m.Value) == "1" {
						return tt.handle(ctx, end)
					}
					<-hold // block, so that later messages do not start
					return nil
				}, host.MaxAttempts(9), host.SnoozeLimit(9, time.Hour), host.DeadLetterTo(s.in.To("dead")))
				s.Start()
				s.awaitReceived(3)
				<-begun
				if tt.limit == 0 {
					<-begun // the second message starts too, and is acked
					want = []string{want[0], want[2]}
				}
				s.beginShutdown()
				close(hold)
				err := s.Wait()
				close(end)
				if abandoned := (*host.AbandonedError)(nil); errors.As(err, &abandoned) != (tt.limit > 0) {
					t.Errorf("the host ended with %v\n%s", err, s.Log)
				}
			})
			b := open(t, settings.Settings{Path: path}, pluginapi.Usage{})
			sub := b.subscribe("orders", billing)
			b.expectDeliveries(sub, want...)
			closeSub(b.t, sub)
		})
	}
}

// serveUntilKilled serves a file with a handler that never returns, and prints when the
// handler runs.
func serveUntilKilled(path string) {
	j, err := journal.Open(path + ".db")
	check(err)
	h := host.New(host.WithJournal(j))
	in := h.Endpoint("in", host.Plugin{Name: "file", Path: os.Getenv(hostChild + "_PLUGIN")}, settings.Settings{Path: path})
	host.Handle(in.Subscription("orders", host.Options(billing)), func(context.Context, *host.Message[[]byte]) error {
		fmt.Println("received")
		select {}
	})
	check(h.Run(context.Background()))
}

// When the host is killed, every delivered message uses up an attempt. The default window starts at one
// message, so only the message whose handler was running is affected.
func TestGroupWhoseHostIsKilled(t *testing.T) {
	t.Parallel()
	path := newPath(t)
	recreateFile(t, path, 3)
	child := exec.CommandContext(t.Context(), os.Args[0])
	child.Env = append(os.Environ(), hostChild+"="+path, hostChild+"_PLUGIN="+pluginPath(t))
	child.Stderr = os.Stderr
	stdout, err := child.StdoutPipe()
	if err != nil {
		t.Fatal(err)
	}
	if err := child.Start(); err != nil {
		t.Fatal(err)
	}
	if n, err := stdout.Read(make([]byte, 100)); err != nil || n == 0 {
		t.Fatalf("read %d bytes: %v", n, err)
	}
	if err := child.Process.Kill(); err != nil {
		t.Fatal(err)
	}
	_ = child.Wait()
	b := open(t, settings.Settings{Path: path}, pluginapi.Usage{})
	s := b.subscribe("orders", billing) // waits until the orphaned plugin has unlocked the position
	b.expectDeliveries(s, "1 2", "2 1", "3 1")
	closeSub(b.t, s)
}

// Finish refunds the attempt of a delivery that was never settled. Requeued and released deliveries keep theirs.
func TestFinishUndoesAttemptsWithoutAVerdict(t *testing.T) {
	b := open(t, settings.Settings{Path: newPath(t)}, writerUsage("orders"))
	b.put("orders", "1", "2", "3", "4", "5")
	s := b.subscribe("orders", billing)
	ds := b.expectDeliveries(s, "1 1", "2 1", "3 1", "4 1", "5 1")
	b.settle(s, core.VerdictAck, ds[0])
	delayed := pluginapi.Verdict{Handle: ds[1].Handle, Kind: core.VerdictRequeue, Delay: time.Hour}
	if r := s.Settle(b.ctx, []pluginapi.Verdict{delayed}); r[0].Status != pluginapi.ResultDone {
		t.Fatalf("delayed requeue: %v", r)
	}
	b.settle(s, core.VerdictRequeue, ds[2])
	s.(pluginapi.Releaser).Release([]any{ds[3].Handle})
	finish := func() {
		s.(pluginapi.Finisher).Finish(b.ctx, nil)
		closeSub(b.t, s)
	}
	finish()
	for range 3 {
		s = b.subscribe("orders", billing)
		b.expectDeliveries(s, "2 2", "3 2", "4 2", "5 1")
		finish()
	}
	s = b.subscribe("orders", billing)
	ds = b.expectDeliveries(s, "2 2", "3 2", "4 2", "5 1")
	b.settle(s, core.VerdictAck, ds...)
	finish()
	s = b.subscribe("orders", billing)
	b.expectNothing(s)
	finish()
}
