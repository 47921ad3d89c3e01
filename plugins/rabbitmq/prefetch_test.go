// SPDX-License-Identifier: Apache-2.0

//go:build integration

package rabbitmq_test

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/internal/testkit/servicetest"
	"github.com/longshore-go/longshore/internal/testkit/waittest"
	"github.com/longshore-go/longshore/pluginapi"
	"github.com/longshore-go/longshore/plugins/rabbitmq/settings"
)

// shortTimeout sets a consumer timeout so short that the plugin treats slowJob as a long job, and one second
// as a long pause.
var shortTimeout = settings.SubscribeOptions{ConsumerTimeout: core.Duration(time.Second)}

const slowJob = 150 * time.Millisecond

// startBlocked starts a service whose handler blocks until shutdown, and waits for its first call.
func (f *fixture) startBlocked(queue string, rules ...host.Rule) *servicetest.Service {
	f.t.Helper()
	s, in := f.service(host.WithDrainLimit(time.Second))
	started := make(chan struct{})
	host.Handle(in.Subscription(queue), func(ctx context.Context, _ *host.Message[[]byte]) error {
		select {
		case started <- struct{}{}:
		case <-ctx.Done():
		}
		<-ctx.Done()
		return ctx.Err()
	}, rules...)
	s.Start()
	waittest.Receive(f.t, started)
	return s
}

func stopBlocked(s *servicetest.Service) {
	s.Cancel()
	_ = s.Wait() // the error only reports that the handlers were canceled
}

// keepOrder returns rules that give all messages one key and keep them in order.
func keepOrder() []host.Rule {
	return []host.Rule{host.ByKeyFunc(func(core.Message) string { return "key" }), host.KeepOrder()}
}

func TestNoMessageWaitsBehindALongJob(t *testing.T) {
	f := newFixture(t)
	const n = 8
	queue := f.queue("q", "quorum")
	f.inject("", queue, numbered(n)...)
	s, in := f.service()
	working, finish := make(chan struct{}), make(chan struct{})
	s.Handle(in.Subscription(queue, host.Options(shortTimeout)), func(*host.Message[[]byte]) error {
		time.Sleep(slowJob)
		working <- struct{}{}
		<-finish
		return nil
	})
	s.Start()
	for ready := n - 1; ready >= 0; ready-- {
		waittest.Receive(t, working)
		if got := f.inspect(queue).Messages; got < ready {
			t.Errorf("got %d ready messages, want %d", got, ready)
		}
		finish <- struct{}{}
	}
	s.AwaitRuns(n)
	s.Stop()
}

func TestReplicasShareLongJobs(t *testing.T) {
	f := newFixture(t)
	queue := f.queue("q", "quorum")
	f.inject("", queue, numbered(10)...)
	first, second := f.startBlocked(queue), f.startBlocked(queue, host.Workers(2))
	f.awaitReady(queue, 7)
	stopBlocked(first)
	stopBlocked(second)
}

func TestThePrefetchFollowsThePaceOfAcks(t *testing.T) {
	f := newFixture(t)
	queue := f.queue("q", "classic")
	options := shortTimeout
	options.QueueType = "classic"
	sub := f.subscribe(queue, options)
	// work handles a few messages, one at a time. It reports whether the prefetch is then one.
	work := func(job time.Duration) bool {
		const n = 6
		f.inject("", queue, numbered(n)...)
		for range n {
			d := f.receive(sub, 1)[0]
			time.Sleep(job)
			sub.Settle(t.Context(), []pluginapi.Verdict{{Handle: d.Handle, Kind: core.VerdictAck}})
		}
		started := f.log.Lines("started a consumer")
		return slices.Contains(strings.Fields(started[len(started)-1]), "prefetch=1")
	}
	f.inject("", queue, numbered(50)...) // keeps the queue from running empty during the test
	waittest.Until(t, "the prefetch has grown", func() bool { return !work(0) })
	// On a busy machine the prefetch may have grown only to two, so use jobs slow enough for one alone to shrink it.
	waittest.Until(t, "the prefetch has shrunk", func() bool { return work(3 * slowJob) })
}

func TestKeyOrderSurvivesAConsumerThatEndsAmongReturnedMessages(t *testing.T) {
	f := newFixture(t)
	const n, returned = 40, 10
	queue := f.queue("q", "quorum")
	f.inject("", queue, numbered(n)...)
	first := f.subscribe(queue, settings.SubscribeOptions{Prefetch: returned})
	f.receive(first, returned)
	f.check(first.Close(t.Context()))
	f.awaitReady(queue, n)

	s := f.startBlocked(queue, keepOrder()...)
	s.Eventually("it has taken the returned messages", func() bool { return f.inspect(queue).Messages < n-returned })
	stopBlocked(s)
	f.awaitReady(queue, n)
	for i := range returned {
		servicetest.Expect(t, "message", []string{string(f.get(queue).Body)}, fmt.Sprint(i))
	}
}

func TestALongPauseReturnsThePrefetchInOrder(t *testing.T) {
	f := newFixture(t)
	const n, beforePause = 100, 30
	queue := f.queue("q", "quorum", "x-single-active-consumer", true)
	f.inject("", queue, numbered(n)...)
	s, in := f.service()
	sub := in.Subscription(queue, host.Options(shortTimeout))
	handled := make(chan string, n)
	host.Handle(sub, func(_ context.Context, m *host.Message[[]byte]) error {
		if string(m.Value) == fmt.Sprint(beforePause-1) {
			sub.Pause()
		}
		handled <- string(m.Value)
		return nil
	})
	s.Start()
	s.Eventually("the paused service holds nothing", func() bool {
		q := f.inspect(queue)
		return sub.Paused() && q.Consumers == 0 && q.Messages == n-beforePause
	})
	if !s.Ready() {
		t.Error("the paused service is not ready")
	}
	sub.Resume()
	for i := range n {
		servicetest.Expect(t, "message", []string{waittest.Receive(t, handled)}, fmt.Sprint(i))
	}
	s.Stop()
}
