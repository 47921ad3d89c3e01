// SPDX-License-Identifier: Apache-2.0

//go:build integration

package rabbitmq_test

import (
	"bufio"
	"context"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/internal/testkit/daemon"
	"github.com/longshore-go/longshore/internal/testkit/rabbitmqbroker"
	"github.com/longshore-go/longshore/internal/testkit/servicetest"
	"github.com/longshore-go/longshore/internal/testkit/tcpproxy"
	"github.com/longshore-go/longshore/internal/testkit/waittest"
	"github.com/longshore-go/longshore/plugins/rabbitmq/settings"
)

// proxy starts a proxy for the fixture's broker.
func (f *fixture) proxy() *tcpproxy.Proxy {
	return tcpproxy.Start(f.t, strings.TrimPrefix(string(f.set.URL), "amqp://"), func(from *bufio.Reader, _ string) ([]byte, int, error) {
		chunk := make([]byte, 4096)
		n, err := from.Read(chunk)
		return chunk[:n], 0, err
	})
}

func TestTheNextServerTakesOver(t *testing.T) {
	f := newFixture(t)
	direct := string(f.set.URL)
	first := f.proxy()
	f.set.URL = settings.URL("amqp://" + first.Address() + ", " + direct)
	queue := f.queue("q", "quorum")
	f.inject("", queue, numbered(1)...)
	sub := f.subscribe(queue, settings.SubscribeOptions{})
	f.receive(sub, 1)
	first.Refuse()
	first.Cut()
	if !f.awaitVoid(sub).Returns {
		t.Error("the void says that the message is lost")
	}
	if got := f.receive(sub, 1)[0].Attempt; got != 2 {
		t.Errorf("the redelivery has attempt %d", got)
	}
}

// The broker restarts with a memory limit that it always exceeds, and with a short consumer timeout.
func TestConsumingOutlastsARestartAnAlarmAndTheConsumerTimeout(t *testing.T) {
	t.Parallel()
	server := daemon.Start(t, rabbitmqbroker.Config{}.Setup)
	f := fixtureAt(t, server.URL)
	work, stuck := f.queue("work", "quorum"), f.queue("stuck", "quorum")
	c := f.connect()
	servicetest.Expect(t, "receipts", f.publish(c, servicetest.Message(work, "a"), servicetest.Message(work, "b"), servicetest.Message(stuck, "")),
		"confirmed", "confirmed", "confirmed")
	f.check(server.Process.Stop())
	const limits = `[{rabbit, [{vm_memory_high_watermark, {absolute, 1000000}}, {consumer_timeout, 2000}, {channel_tick_interval, 200}]}].`
	f.check(os.WriteFile(filepath.Join(server.Dir, "advanced.config"), []byte(limits), 0o600))
	f.check(server.Start())

	s, in := f.service()
	blocked := make(chan struct{})
	s.Handle(in.Subscription(work, host.Options(settings.SubscribeOptions{Prefetch: 1})), func(*host.Message[[]byte]) error {
		<-blocked
		return nil
	})
	publisher := host.To[[]byte](s.Host, in.To(work))
	s.Start()
	ctx, cancel := context.WithCancel(t.Context())
	var publishing sync.WaitGroup
	publishing.Go(func() { _, _ = publisher.Publish(ctx, nil) })
	s.Eventually("health shows the alarm", func() bool {
		return strings.Contains(s.Health().Endpoints[0].Reason, "blocked publishing: low on memory")
	})
	close(blocked)
	s.Eventually("the ack lets the next message through", func() bool {
		return slices.ContainsFunc(s.Runs(), func(run string) bool { return strings.HasSuffix(run, " b") })
	})
	cancel()
	s.Abort() // the publish never gets a receipt
	_ = s.Wait()
	publishing.Wait()

	sub := f.subscribe(stuck, settings.SubscribeOptions{})
	f.receive(sub, 1)
	f.awaitVoid(sub)
	if got := f.receive(sub, 1)[0].Attempt; got < 2 {
		t.Errorf("the redelivery has attempt %d", got)
	}
}

// The declared consumer timeout shortens each confirmation to a second. The connections outlast that.
func TestAnOrderedHandlerIsCanceledWhileTheBrokerDoesNotAnswer(t *testing.T) {
	t.Parallel()
	for _, queueType := range []string{"quorum", "classic"} {
		t.Run(queueType, func(t *testing.T) {
			f := newFixture(t)
			queue := f.queue("q", queueType, "x-single-active-consumer", true)
			f.inject("", queue, numbered(1)...)
			proxy := f.proxy()
			f.set.URL = settings.URL("amqp://" + proxy.Address())
			s, in := f.service()
			options := settings.SubscribeOptions{QueueType: queueType, ConsumerTimeout: core.Duration(time.Second)}
			stalled := false
			finished := make(chan struct{}, 1)
			host.Handle(in.Subscription(queue, host.Options(options)), func(ctx context.Context, _ *host.Message[[]byte]) error {
				if stalled {
					finished <- struct{}{}
					return nil
				}
				stalled = true
				proxy.Stall()
				defer proxy.Resume()
				<-ctx.Done()
				return ctx.Err()
			}, host.ByKeyFunc(func(core.Message) string { return "key" }), host.KeepOrder())
			s.Start()
			waittest.Receive(t, finished)
			if got := proxy.Accepted(); got != 2 {
				t.Errorf("got %d connections, want 2: the handler ran until the connection was lost", got)
			}
			s.Stop()
		})
	}
}
