// SPDX-License-Identifier: Apache-2.0

package handlers_test

import (
	"context"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/host/hosttest"
	"github.com/longshore-go/longshore/host/internal/testkit/memjournal"
	"github.com/longshore-go/longshore/host/internal/testkit/rig"
)

// paidEvent has six headers in binary mode.
var paidEvent = host.WithCloudEvent(host.CloudEvent{Source: "/shop", Type: "paid"})

func TestEventHasThePrefixThatItsTransportDeclares(t *testing.T) {
	for prefix, structured := range map[string]bool{"cloudEvents_": false, "": false, "unknown-": true} {
		synctest.Test(t, func(t *testing.T) {
			for _, s := range []*rig.Service{rig.NewService(t), rig.NewService(t, hosttest.NewBroker().Replace())} {
				q := rig.NewQueues()
				q.Name, q.EventPrefix = "kafka", &prefix
				out, tx := host.To[int](s.Host, rig.Attach(s.Host, "out", q).To("out")), new(rig.RecordingTx)
				s.Serve(t)
				if err := out.PublishTx(t.Context(), tx, 7, paidEvent); err != nil {
					t.Fatal(err)
				}
				m := tx.Copies[0].Message
				if e, _ := eventIn(t, m.Headers, m.Payload); e.Structured != structured || m.Headers.Has(prefix+"type") == structured {
					t.Errorf("prefix %q: got %v", prefix, m.Headers)
				}
			}
		})
	}
}

func limitHeaders(b *hosttest.Broker, name string, n int) {
	caps := hosttest.Stored()
	caps.MaxHeaders = n
	b.Destination(name, caps)
}

func TestPublishedEventIsStructuredOnlyIfItHasTooManyHeaders(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r, tx := rig.NewLocal(t, hosttest.Queue(), true), new(rig.RecordingTx)
		limitHeaders(r.Broker, "out", 6)
		host.Handle(r.Declare(), rig.Acks)
		out := host.To[int](r.Host, rig.Dest("in", "out"))
		r.Serve(t)
		for i, key := range []string{"", "a"} {
			if _, err := out.Publish(t.Context(), 7, paidEvent, host.WithKey(key)); err != nil {
				t.Fatal(err)
			}
			m := r.Broker.Published("out")[i]
			if e, data := eventIn(t, m.Headers, m.Payload); e.Structured != (key != "") || data != "7" || m.Header("partition-key") != key {
				t.Errorf("key %q: got %v %s", key, m.Headers, m.Payload)
			}
		}

		if err := out.PublishTx(t.Context(), tx, 7, paidEvent); err != nil { // the outbox adds an ID
			t.Fatal(err)
		}
		m := tx.Copies[0].Message
		e, data := eventIn(t, m.Headers, m.Payload)
		r.Expect("true 7 true", e.Structured, data, m.Headers.Has(core.IDHeader))
	})
}

func TestHandlersEventsWithTooManyHeadersAreStructured(t *testing.T) {
	for name, tt := range map[string]struct {
		limit int // the destination's header limit; the received event has four headers
		rules []host.Rule
	}{
		"raw":                  {3, nil},
		"decoded":              {3, []host.Rule{host.CloudEvents()}},
		"the inbox adds an ID": {4, []host.Rule{host.Inbox()}},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				r := rig.NewLocal(t, hosttest.Queue(), false)
				r.Wrap = memjournal.New().Open("a", nil)
				limitHeaders(r.Broker, "out", tt.limit)
				limitHeaders(r.Broker, "lines", tt.limit)
				sub := r.Declare()
				lines := host.To[core.Message](r.Host, rig.Dest("in", "lines"))
				host.Handle(sub, func(_ context.Context, m *host.Message[core.Message]) error {
					if err := lines.PublishWith(m, m.Value); err != nil {
						return err
					}
					return lines.PublishWith(m, m.Value)
				}, append(tt.rules, host.Publishes(lines), host.Forward(rig.Dest("in", "out")))...)
				r.Launch(t)
				r.Broker.Deliver("orders", binaryEvent("a", "paid", "7"))
				r.After(2 * time.Second)
				var got []any
				for _, m := range append(r.Broker.Published("lines"), r.Broker.Published("out")...) {
					e, data := eventIn(t, m.Headers, m.Payload)
					got = append(got, e.ID, e.Structured, data)
				}
				r.Expect("a true 7 a/2 true 7 a true 7", got...)
			})
		})
	}
}

func TestEndpointsOwnPrefixAppliesToPublishesAndForwards(t *testing.T) {
	withJournal(t, func(r *rig.Local) {
		sub := r.Declare()
		rabbit := r.Endpoint("out", r.Broker.Plugin(), nil)
		rabbit.CloudEventsPrefix("cloudEvents_")
		out := host.To[int](r.Host, rabbit.To("out"))
		host.Handle(sub, func(_ context.Context, m *rig.RawMessage) error {
			return out.PublishWith(m, 7, paidEvent)
		}, host.CloudEvents(), host.Publishes(out), host.Forward(rabbit.To("out")))
		r.HandleAll(binaryEvent("1", "placed", "7"))
		got := r.Broker.Published("out")
		r.Expect("paid placed", got[0].Header("cloudEvents_type"), got[1].Header("cloudEvents_type"))
	})
}

func TestUnknownEventPrefixFailsStartup(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := rig.NewService(t, hosttest.NewBroker().Replace())
		s.Endpoint("out", host.Plugin{Name: "rabbitmq"}, nil).CloudEventsPrefix("ce:")
		if err := rig.StartError(t, s); !strings.Contains(err.Error(), `unknown prefix "ce:"`) {
			t.Errorf("got %v", err)
		}
	})
}
