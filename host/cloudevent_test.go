// SPDX-License-Identifier: Apache-2.0

package host_test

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
			b, tx := hosttest.NewBroker(), new(recordingTx)
			s := newService(b.Replace())
			orders := host.To[orderPlaced](s.Host, s.Endpoint("out", host.Plugin{Name: transport}, nil).To("orders"))
			s.serve(t)
			if _, err := orders.Publish(t.Context(), orderPlaced{}, placed); err != nil {
				t.Fatal(err)
			}
			if err := orders.PublishTx(t.Context(), tx, orderPlaced{}, placed); err != nil {
				t.Fatal(err)
			}
			direct, stored := b.Published("orders")[0].Headers, tx.copies[0].Message.Headers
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
	var tx recordingTx
	err := host.PublishTx(t.Context(), &tx, dest("out", "orders"), 7, host.WithKey("a"), host.WithCloudEvent(host.CloudEvent{Source: "/shop", Type: "paid"}))
	if err != nil {
		t.Fatal(err)
	}
	m := tx.copies[0].Message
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
		err := host.PublishTx(t.Context(), new(recordingTx), dest("out", "orders"), 7, host.WithCloudEvent(e))
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want %q", err, want)
		}
	}
}

func TestWithoutTheRuleAHandlerGetsTheWholeStructuredEvent(t *testing.T) {
	withJournal(t, func(r *localRig) {
		host.Handle(r.declare(), recorded[struct{ Type, Data string }](r))
		r.expect("[{Type:paid Data:x}]", r.handleAll(structuredEvent("1", "paid", `"x"`).With("content-type", "application/cloudevents+json")))
	})
}

func TestRawEventsInABatchHaveTheSameFormInBothModes(t *testing.T) {
	withJournal(t, func(r *localRig) {
		var batch []*host.Message[core.Message]
		host.HandleBatch(r.declare(), 2, time.Second, func(_ context.Context, ms []*host.Message[core.Message]) []error {
			batch = append(batch, ms...)
			return nil
		}, host.CloudEvents(), host.StoreDeadLetters())
		r.handleAll(binaryEvent("1", "paid", "7").With("content-type", "application/json"), hosttest.Text("x"), structuredEvent("1", "paid", "7"))
		r.expectLetter("not a CloudEvent")
		r.expect("2", len(batch))
		for _, m := range batch {
			r.expect(`7 [ce-specversion="1.0" ce-id="1" ce-source="/shop" ce-type="paid" content-type="application/json"]`, string(m.Value.Payload), m.Value.Headers)
		}
	})
}

func TestForwardKeepsAnEventsModeAndUsesTheDestinationsNames(t *testing.T) {
	withJournal(t, func(r *localRig) {
		host.Handle(r.declare(), func(_ context.Context, m *rawMessage) error {
			if m.Type() == "split" {
				m.ReplaceAll([]byte("1"), []byte("not JSON"))
				m.ReplaceHeaders(core.Header{Name: "ce-type", Value: []byte("part")})
			}
			return nil
		}, host.CloudEvents(), host.Forward(dest("in", "out")))
		unchanged := structuredEvent("b", "kept", "7")
		r.handleAll(binaryEvent("a", "kept", "7"), unchanged, binaryEvent("c", "split", "7"), structuredEvent("d", "split", "7"))
		out := r.broker.Published("out")
		r.expect(`6 [ce-specversion="1.0" ce-id="a" ce-source="/shop" ce-type="kept"]`, len(out), out[0].Headers)
		r.expect(unchanged.Text(), out[1].Text())
		for i, want := range []string{"c/1 part false 1", "c/2 part false not JSON", "d/1 part true 1", "d/2 part true not JSON"} {
			e, data := eventIn(r.t, out[2+i].Headers, out[2+i].Payload)
			r.expect(want, e.ID, e.Type, e.Structured, data)
		}
	})
}

func TestMessagesBuiltFromOneEventsHeadersAreNoDuplicates(t *testing.T) {
	withJournal(t, func(r *localRig) {
		sub := r.declare()
		lines := host.To[core.Message](r.Host, dest("in", "lines"))
		host.Handle(sub, func(_ context.Context, m *host.Message[core.Message]) error {
			m.ReplaceAll([]byte("x"), []byte("y"))
			if err := lines.PublishWith(m, m.Value); err != nil {
				return err
			}
			return lines.PublishWith(m, m.Value)
		}, host.Publishes(lines), host.Forward(dest("in", "out")))
		r.handleAll(binaryEvent("a", "placed", "7"))
		var ids []string
		for _, m := range append(r.broker.Published("lines"), r.broker.Published("out")...) {
			ids = append(ids, m.Header("ce_id"))
		}
		r.expect("[a a/2 a/1 a/2]", ids)
	})
}

func TestHandlersPublishKeepsTheIncomingKeyOrItsAbsence(t *testing.T) {
	withJournal(t, func(r *localRig) {
		sub := r.declare()
		out := host.To[int](r.Host, dest("in", "out"))
		host.Handle(sub, func(_ context.Context, m *rawMessage) error {
			return out.PublishWith(m, 1, host.WithKey(m.Key()))
		}, host.Publishes(out))
		r.handleAll(hosttest.Text("x").With("partition-key", "a"), hosttest.Text("y"))
		got := r.broker.Published("out")
		r.expect(`[partition-key="a"] []`, got[0].Headers, got[1].Headers)
	})
}

func TestMessagesBuiltFromAStructuredEventsValueAreNoDuplicates(t *testing.T) {
	withJournal(t, func(r *localRig) {
		sub := r.declare()
		lines := host.To[core.Message](r.Host, dest("in", "lines"))
		host.Handle(sub, func(_ context.Context, m *host.Message[core.Message]) error {
			return errors.Join(lines.PublishWith(m, m.Value), lines.PublishWith(m, m.Value))
		}, host.CloudEvents(), host.Publishes(lines))
		r.handleAll(structuredEvent("a", "placed", "7"))
		got := r.broker.Published("lines")
		r.expect("a a/2", got[0].Header("ce-id"), got[1].Header("ce-id"))
	})
}
