// SPDX-License-Identifier: Apache-2.0

package pythontransport

import (
	"context"
	"errors"
	"testing"

	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/host/hosttest"
	"github.com/longshore-go/longshore/internal/testkit/leaktest"
)

func TestMain(m *testing.M) { leaktest.Main(m) }

// register forwards orders from a SQLite queue to another transport.
func register(h *host.Host, sqlite host.Plugin, database string) *host.Publisher[string] {
	shop := h.Endpoint("shop", sqlite, map[string]any{"path": database})
	out := h.Endpoint("out", host.Plugin{Name: "mqtt"}, nil)
	host.Handle(shop.Subscription("orders"), func(_ context.Context, m *host.Message[string]) error {
		if m.Value == "no bread" {
			return errors.New("sold out")
		}
		return nil
	}, host.MaxAttempts(2), host.Forward(out.To("shipped")), host.DeadLetterTo(out.To("dead")))
	return host.To[string](h, shop.To("orders"))
}

// The same service without Python.
func TestServiceWithoutThePlugin(t *testing.T) {
	b := hosttest.NewBroker()
	b.Source("orders", hosttest.CountingQueue())
	h := host.New(b.Replace(), hosttest.Logger(t))
	register(h, host.Plugin{Name: "sqlite"}, "nowhere")
	s := hosttest.Start(t, h, b)
	b.Deliver("orders", hosttest.JSON("no bread"))
	s.Wait()
	if n := len(b.Published("dead")); n != 1 {
		t.Errorf("%d dead letters", n)
	}
}
