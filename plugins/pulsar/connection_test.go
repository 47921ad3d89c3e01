// SPDX-License-Identifier: Apache-2.0

//go:build integration

package pulsar_test

import (
	"context"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/internal/testkit/pulsarbroker/proxy"
	"github.com/longshore-go/longshore/internal/testkit/servicetest"
	"github.com/longshore-go/longshore/plugins/pulsar/settings"
)

// The connection is lost while handlers run, and the topic is unloaded to simulate a broker restart.
// The storm test in test/e2e restarts a real broker.
func TestAcksSurviveAnOutage(t *testing.T) {
	t.Parallel()
	for name, during := range map[string]bool{"acked during it": true, "acked after it": false} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			forEachType(t, oneOfEach, func(t *testing.T, o settings.SubscribeOptions) { acksSurviveAnOutage(t, o, during) })
		})
	}
}

func acksSurviveAnOutage(t *testing.T, o settings.SubscribeOptions, during bool) {
	const n = 10
	p := proxy.Start(t, broker.Broker(t).Address())
	s := newService(t, serviceOptions{url: p.URL()})
	var handled payloadCounter
	release := make(chan struct{})
	s.Handle(s.subscription("t", o), func(m *host.Message[[]byte]) error {
		handled.add(m.Value)
		<-release
		return nil
	}, host.Workers(2*n))
	s.Start()
	s.put("t", numbered(n)...)
	s.AwaitStarted(n)
	p.Refuse()
	p.Cut()
	s.Eventually("the endpoint is disconnected, with a reason", func() bool {
		e := s.Health().Endpoints[0]
		return e.State == host.EndpointDisconnected && e.Reason != "" && !s.Ready()
	})
	s.b.Unload(s.topic("t"))
	if during {
		close(release)
		s.Eventually("the handlers have returned", func() bool { return s.counters().InWork == 0 })
	}
	p.Resume()
	s.Eventually("the connection is back", s.Ready)
	if !during {
		close(release)
	}
	s.awaitBacklog(0)
	endAll(s)
	if runs := handled.of(n); slices.Max(runs) > 2 {
		t.Errorf("got %v runs of each message, want at most 2", runs)
	}
	if lines := s.Log.Lines("level=ERROR"); len(lines) > 0 {
		t.Errorf("got errors %v", lines)
	}
}

func TestPublishFailsDuringAnOutageAndRecovers(t *testing.T) {
	t.Parallel()
	p := proxy.Start(t, broker.Broker(t).Address())
	s := newService(t, serviceOptions{url: p.URL()})
	out := host.To[[]byte](s.Host, s.in.To(s.topic("t")))
	s.Start()
	if _, err := out.Publish(t.Context(), []byte("before")); err != nil {
		t.Fatal(err)
	}
	p.Refuse()
	p.Cut()
	ctx, cancel := context.WithTimeout(t.Context(), 300*time.Millisecond)
	defer cancel()
	if _, err := out.Publish(ctx, []byte("during")); err == nil {
		t.Error("a publish succeeded without a connection")
	}
	p.Resume()
	s.Eventually("a publish succeeds", func() bool {
		_, err := out.Publish(t.Context(), []byte("after"))
		return err == nil
	})
	s.Stop()
}

func TestSecondExclusiveConsumerWaits(t *testing.T) {
	t.Parallel()
	exclusive := settings.SubscribeOptions{Subscription: sub, Type: settings.TypeExclusive}
	first := startService(t, exclusive, servicetest.Always(nil))
	launch := func() *service {
		s := newService(t, serviceOptions{set: func(set *settings.Settings) { set.OperationRetryDelay = core.Duration(100 * time.Millisecond) }})
		s.Handle(s.subscription("t", exclusive), servicetest.Always(nil))
		s.Launch()
		return s
	}

	// Subscribe directly, because a host would keep retrying until its connect timeout.
	limited := settings.Settings{OperationRetries: new(2), OperationRetryDelay: core.Duration(100 * time.Millisecond)}
	_, err := connection(t, first.b, limited, usage()).Subscribe(t.Context(), registration(t, first.topic("t"), exclusive))
	if err == nil || !strings.Contains(err.Error(), first.topic("t")) || !strings.Contains(err.Error(), "exclusive") {
		t.Errorf("with operation_retries: got %v, want an error that names the topic and type", err)
	}

	canceled := launch()
	canceled.awaitLog("cannot start yet")
	canceled.Cancel()
	_ = canceled.Wait() // Wait must return after Cancel, although the subscribe retries are unlimited

	second := launch()
	second.awaitLog("cannot start yet")
	if second.Ready() {
		t.Error("the second consumer is ready while the first is still subscribed")
	}
	first.Stop()
	second.Eventually("the second consumer is ready", second.Ready)
	second.put("t", texts("x")...)
	second.expectRuns(1, "x")
	second.stop(0)
}
