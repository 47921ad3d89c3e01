// SPDX-License-Identifier: Apache-2.0

//go:build unix

package e2e

import (
	"context"
	"testing"
	"time"

	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/internal/testkit/memory"
	"github.com/longshore-go/longshore/internal/testkit/memory/settings"
	"github.com/longshore-go/longshore/internal/testkit/waittest"
)

func TestDeadLetterWaitsForARestartingPlugin(t *testing.T) {
	t.Parallel()
	b := newMemoryBroker(t)
	s := newService(t, host.WithRestartBackoff(time.Millisecond, time.Millisecond), host.WithPublishLimit(waittest.Timeout))
	in := b.attach(s, "mem", b.Settings.With("orders", settings.Queue()))
	restart := newGate(t)
	far := s.Endpoint("far", host.Plugin{Name: "memory", Path: restart.wrap(b.Path)}, b.Settings)
	host.Handle(in.Subscription("orders"), func(_ context.Context, m *host.Message[[]byte]) error {
		if string(m.Value) == "bad" {
			return host.Retry(nil)
		}
		return nil
	}, host.MaxAttempts(1), host.DeadLetterTo(far.To("graves")))
	s.serve()
	restart.shut()
	b.must(b.client("far").Kill())
	waittest.Until(t, "the crash is noticed", func() bool { return !s.Ready() })
	b.Publish("orders", memory.Text("bad"))
	for range 20 {
		b.Publish("orders", memory.Text("good"))
	}
	b.wait("the good messages are acked", func(v memory.View) bool {
		return v.Totals("orders").Acked == 20 && len(v.Published("graves")) == 0
	})
	restart.open()
	b.WaitIdle(t, s.Host)
	s.shutdown()
	if a := b.Totals("orders"); a.Acked != 21 || len(b.Published("graves")) != 1 {
		t.Errorf("got %v and dead letters %v, want 21 acks and one dead letter", a, b.Published("graves"))
	}
}
