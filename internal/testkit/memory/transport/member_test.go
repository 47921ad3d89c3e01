// SPDX-License-Identifier: Apache-2.0

package transport_test

import (
	"context"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/internal/testkit/memory"
	"github.com/longshore-go/longshore/internal/testkit/memory/settings"
	"github.com/longshore-go/longshore/pluginapi"
)

const sessionTimeout = 4 * time.Second

// groupMember is a client with one subscription in the group of queue "q".
type groupMember struct {
	*client
	sub pluginapi.Subscription
}

func joinGroup(t *testing.T, b *memory.Broker) groupMember {
	c := connect(t, b, settings.Settings{}.WithSource("q", settings.Source{SessionTimeout: core.Duration(sessionTimeout)}))
	return groupMember{c, c.subscribe("q")}
}

// expect receives the given payloads, and returns their deliveries and how long that took.
func (m groupMember) expect(want ...string) ([]pluginapi.Delivery, time.Duration) {
	m.t.Helper()
	began := time.Now()
	got := m.receive(m.sub, len(want))
	if !slices.Equal(payloads(got), want) {
		m.t.Fatalf("got %v, want %v", payloads(got), want)
	}
	return got, time.Since(began)
}

func (m groupMember) confirm() (time.Duration, error) {
	return m.sub.(pluginapi.OwnershipConfirmer).ConfirmOwnership(m.ctx)
}

func (m groupMember) nextVoid() pluginapi.Void {
	m.t.Helper()
	batch, err := m.sub.Receive(m.ctx, pluginapi.Room{})
	if err != nil || len(batch.Voids) != 1 {
		m.t.Fatalf("got %+v, %v; want one void", batch, err)
	}
	return batch.Voids[0]
}

// publishTo publishes messages whose partition is their first letter.
func publishTo(b *memory.Broker, names ...string) {
	for _, name := range names {
		b.Publish("q", memory.Message{Payload: []byte(name), Scope: name[:1]})
	}
}

func TestPartitionMovesAfterItsHandover(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := broker(t)
		first := joinGroup(t, b)
		publishTo(b, "a1", "b1", "b2")
		held, _ := first.expect("a1", "b1", "b2")
		first.sub.(pluginapi.HandoverRequester).SetHandoverFunc(func(context.Context, []string) error {
			time.Sleep(time.Second)
			first.sub.Settle(first.ctx, []pluginapi.Verdict{{Handle: held[1].Handle, Kind: core.VerdictAck}})
			return nil
		})
		second := joinGroup(t, b)
		publishTo(b, "b3", "a2")
		first.expect("a2")
		if _, waited := second.expect("b2", "b3"); waited != time.Second {
			t.Errorf("the partition moved after %v, want 1s", waited)
		}
		if v := first.nextVoid(); v.Scope != "b" || !v.Returns {
			t.Errorf("got void %+v, want one of partition b that returns", v)
		}
	})
}

func TestSilentMemberLosesItsPartitionsAndLearnsItLate(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := broker(t)
		first := joinGroup(t, b)
		link := first.peer()
		second := joinGroup(t, b)
		publishTo(b, "a1")
		first.expect("a1")
		if d, err := first.confirm(); d != sessionTimeout || err != nil {
			t.Fatalf("confirm: got %v, %v; want the session timeout", d, err)
		}
		// Delay the heartbeat's reply by 1.5 session timeouts. A delay of two timeouts could expire the session twice.
		link.Slow(sessionTimeout * 3 / 2)
		if _, waited := second.expect("a1"); waited < sessionTimeout {
			t.Errorf("the partition moved after %v, within the confirmed time", waited)
		}
		link.Slow(0)
		if _, err := first.confirm(); err == nil {
			t.Error("confirm after the expiry: got no error")
		}
		if v := first.nextVoid(); !v.All || !v.Returns {
			t.Errorf("got void %+v, want one of all deliveries", v)
		}
	})
}
