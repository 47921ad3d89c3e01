// SPDX-License-Identifier: Apache-2.0

package rig

import (
	"context"
	"testing"

	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/internal/testkit/memory"
	"github.com/longshore-go/longshore/internal/testkit/memory/settings"
	"github.com/longshore-go/longshore/internal/testkit/memory/transport"
	"github.com/longshore-go/longshore/internal/testkit/memtest"
	"github.com/longshore-go/longshore/internal/testkit/waittest"
)

// Exchange is an in-process memory broker and a service whose endpoint "mem" uses it.
type Exchange struct {
	*memory.Broker
	*Service
	Mem *host.Endpoint
	Ctx context.Context
}

// Held waits until the broker is withholding the receipts of n messages to a queue.
func (x *Exchange) Held(t *testing.T, queue string, n int) {
	t.Helper()
	if err := x.Wait(x.Ctx, "the broker withholds the receipts", func(v memory.View) bool { return v.HeldReceipts(queue) == n }); err != nil {
		t.Fatal(err)
	}
}

// Texts returns the payloads published to a queue, in order.
func (x *Exchange) Texts(queue string) []string {
	var out []string
	for _, m := range x.Published(queue) {
		out = append(out, string(m.Payload))
	}
	return out
}

// Settlements waits until a queue has received messages and every one of them is settled.
func (x *Exchange) Settlements(t *testing.T, queue string) {
	t.Helper()
	if err := x.Wait(x.Ctx, "all of "+queue+" is settled", func(v memory.View) bool {
		a := v.Totals(queue)
		return a.Published > 0 && a.Queued == 0 && a.Outstanding == 0
	}); err != nil {
		t.Fatal(err)
	}
}

func NewExchange(t *testing.T, set settings.Settings, opts ...host.Option) *Exchange {
	t.Helper()
	b := memtest.Broker(t)
	s := NewService(t, opts...)
	ctx, cancel := context.WithTimeout(t.Context(), 2*waittest.Timeout)
	t.Cleanup(cancel)
	return &Exchange{b, s, AttachMemory(s.Host, "mem", b, set), ctx}
}

// AttachMemory adds an in-process endpoint that connects to b.
func AttachMemory(h *host.Host, name string, b *memory.Broker, set settings.Settings) *host.Endpoint {
	set.Address = "in process"
	return h.Endpoint(name, host.Plugin{InProcess: transport.New(transport.Dial(b.Dial))}, set)
}

// Async publishes without waiting.
func Async(t *testing.T, p *host.Publisher[[]byte], text string, opts ...host.SendOption) *host.Pending {
	t.Helper()
	pending, err := p.PublishAsync(t.Context(), []byte(text), opts...)
	if err != nil {
		t.Fatalf("PublishAsync %s: %v", text, err)
	}
	return pending
}
