// SPDX-License-Identifier: Apache-2.0

package handlers_test

import (
	"context"
	"errors"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/host/hosttest"
	"github.com/longshore-go/longshore/host/internal/codec/cloudevent"
	"github.com/longshore-go/longshore/host/internal/testkit/rig"
)

func eventIn(t *testing.T, headers core.Headers, payload []byte) (_ cloudevent.Event, data string) {
	t.Helper()
	e, raw, err := cloudevent.Decode(core.Message{Headers: headers, Payload: payload})
	if err != nil {
		t.Fatal(err)
	}
	return e, string(raw)
}

func TestPublishedEventHasItsTransportsHeaderNamesAndANewID(t *testing.T) {
	placed := host.WithCloudEvent(host.CloudEvent{Source: "/shop", Type: "placed"})
	for transport, prefix := range map[string]string{"kafka": "ce_", "nats": "ce-", "rabbitmq": "cloudEvents:", "mqtt": "", "other": "ce-"} {
		synctest.Test(t, func(t *testing.T) {
			b, tx := hosttest.NewBroker(), new(rig.RecordingTx)
			s := rig.NewService(t, b.Replace())
			orders := host.To[rig.OrderPlaced](s.Host, s.Endpoint("out", host.Plugin{Name: transport}, nil).To("orders"))
			s.Serve(t)
			if _, err := orders.Publish(t.Context(), rig.OrderPlaced{}, placed); err != nil {
				t.Fatal(err)
			}
			if err := orders.PublishTx(t.Context(), tx, rig.OrderPlaced{}, placed); err != nil {
				t.Fatal(err)
			}
			direct, stored := b.Published("orders")[0].Headers, tx.Copies[0].Message.Headers
			for _, hs := range []core.Headers{direct, stored} {
				if hs.Value(prefix+"type") != "placed" || !hs.Has(prefix+"time") || hs.Value("content-type") != "application/json" {
					t.Errorf("%s: got %v", transport, hs)
				}
			}
			if id := direct.Value(prefix + "id"); id == stored.Value(prefix+"id") {
				t.Errorf("%s: both events have the ID %q", transport, id)
			}
		})
	}
}

func TestOutboxWithoutAHostSendsStructuredEvents(t *testing.T) {
	var tx rig.RecordingTx
	err := host.PublishTx(t.Context(), &tx, rig.Dest("out", "orders"), 7, host.WithKey("a"), host.WithCloudEvent(host.CloudEvent{Source: "/shop", Type: "paid"}))
	if err != nil {
		t.Fatal(err)
	}
	m := tx.Copies[0].Message
	if e, data := eventIn(t, m.Headers, m.Payload); !e.Structured || data != "7" || m.Headers.Value("partition-key") != "a" {
		t.Errorf("got %v %s", m.Headers, m.Payload)
	}
}

func TestInvalidEventIsNotPublished(t *testing.T) {
	for want, e := range map[string]host.CloudEvent{
		"no source":           {Type: "x"},
		"no type":             {Source: "/"},
		"not a URI reference": {Source: "%", Type: "x"},
		"not an absolute URI": {Source: "/", Type: "x", DataSchema: "order"},
		"control characters":  {Source: "/", Type: "x\r\nEvil: 1"},
		`named "tenant-id"`:   {Source: "/", Type: "x", Extensions: map[string]string{"tenant-id": "1"}},
		`named "type"`:        {Source: "/", Type: "x", Extensions: map[string]string{"type": "1"}},
	} {
		err := host.PublishTx(t.Context(), new(rig.RecordingTx), rig.Dest("out", "orders"), 7, host.WithCloudEvent(e))
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want %q", err, want)
		}
	}
}

func TestWithoutTheRuleAHandlerGetsTheWholeStructuredEvent(t *testing.T) {
	withJournal(t, func(r *rig.Local) {
		host.Handle(r.Declare(), rig.Recorded[struct{ Type, Data string }](r))
		r.Expect("[{Type:paid Data:x}]", r.HandleAll(structuredEvent("1", "paid", `"x"`).With("content-type", "application/cloudevents+json")))
	})
}

func TestRawEventsInABatchHaveTheSameFormInBothModes(t *testing.T) {
	withJournal(t, func(r *rig.Local) {
		var batch []*host.Message[core.Message]
		host.HandleBatch(r.Declare(), 2, time.Second, func(_ context.Context, ms []*host.Message[core.Message]) []error {
			batch = append(batch, ms...)
			return nil
		}, host.CloudEvents())
		r.HandleAll(binaryEvent("1", "paid", "7").With("content-type", "application/json"), hosttest.Text("x"), structuredEvent("1", "paid", "7"))
		r.ExpectLetter("not a CloudEvent")
		r.Expect("2", len(batch))
		for _, m := range batch {
			r.Expect(`7 [ce-specversion="1.0" ce-id="1" ce-source="/shop" ce-type="paid" content-type="application/json"]`, string(m.Value.Payload), m.Value.Headers)
		}
	})
}

func TestForwardKeepsAnEventsModeAndUsesTheDestinationsNames(t *testing.T) {
	withJournal(t, func(r *rig.Local) {
		host.Handle(r.Declare(), func(_ context.Context, m *rig.RawMessage) error {
			if m.Type() == "split" {
				m.ReplaceAll([]byte("1"), []byte("not JSON"))
				m.ReplaceHeaders(core.Header{Name: "ce-type", Value: []byte("part")})
			}
			return nil
		}, host.CloudEvents(), host.Forward(rig.Dest("in", "out")))
		unchanged := structuredEvent("b", "kept", "7")
		r.HandleAll(binaryEvent("a", "kept", "7"), unchanged, binaryEvent("c", "split", "7"), structuredEvent("d", "split", "7"))
		out := r.Broker.Published("out")
		r.Expect(`6 [ce-specversion="1.0" ce-id="a" ce-source="/shop" ce-type="kept"]`, len(out), out[0].Headers)
		r.Expect(unchanged.Text(), out[1].Text())
		for i, want := range []string{"c/1 part false 1", "c/2 part false not JSON", "d/1 part true 1", "d/2 part true not JSON"} {
			e, data := eventIn(r.T, out[2+i].Headers, out[2+i].Payload)
			r.Expect(want, e.ID, e.Type, e.Structured, data)
		}
	})
}

func TestMessagesBuiltFromOneEventsHeadersGetDistinctIDs(t *testing.T) {
	withJournal(t, func(r *rig.Local) {
		sub := r.Declare()
		lines := host.To[core.Message](r.Host, rig.Dest("in", "lines"))
		host.Handle(sub, func(_ context.Context, m *host.Message[core.Message]) error {
			m.ReplaceAll([]byte("x"), []byte("y"))
			if err := lines.PublishWith(m, m.Value); err != nil {
				return err
			}
			return lines.PublishWith(m, m.Value)
		}, host.Publishes(lines), host.Forward(rig.Dest("in", "out")))
		r.HandleAll(binaryEvent("a", "placed", "7"))
		var ids []string
		for _, m := range append(r.Broker.Published("lines"), r.Broker.Published("out")...) {
			ids = append(ids, m.Header("ce_id"))
		}
		r.Expect("[a a/2 a/1 a/2]", ids)
	})
}

func TestHandlersPublishKeepsTheIncomingKeyOrItsAbsence(t *testing.T) {
	withJournal(t, func(r *rig.Local) {
		sub := r.Declare()
		out := host.To[int](r.Host, rig.Dest("in", "out"))
		host.Handle(sub, func(_ context.Context, m *rig.RawMessage) error {
			return out.PublishWith(m, 1, host.WithKey(m.Key()))
		}, host.Publishes(out))
		r.HandleAll(hosttest.Text("x").With("partition-key", "a"), hosttest.Text("y"))
		got := r.Broker.Published("out")
		r.Expect(`[partition-key="a"] []`, got[0].Headers, got[1].Headers)
	})
}

func TestMessagesBuiltFromAStructuredEventsValueGetDistinctIDs(t *testing.T) {
	withJournal(t, func(r *rig.Local) {
		sub := r.Declare()
		lines := host.To[core.Message](r.Host, rig.Dest("in", "lines"))
		host.Handle(sub, func(_ context.Context, m *host.Message[core.Message]) error {
			return errors.Join(lines.PublishWith(m, m.Value), lines.PublishWith(m, m.Value))
		}, host.CloudEvents(), host.Publishes(lines))
		r.HandleAll(structuredEvent("a", "placed", "7"))
		got := r.Broker.Published("lines")
		r.Expect("a a/2", got[0].Header("ce-id"), got[1].Header("ce-id"))
	})
}
