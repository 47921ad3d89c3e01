// SPDX-License-Identifier: Apache-2.0

package handlers_test

import (
	"context"
	"encoding/json"
	"testing"
	"time"

	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/host/hosttest"
	"github.com/longshore-go/longshore/host/internal/testkit/rig"
)

const (
	enveloped = `{"schema":{},"payload":{"item":"bread"}}`
	unrelated = `{"schema":{},"payload":{"name":"bread"}}`
	noMatch   = "no member of the JSON object matches"
)

// ownDecoder decodes the JSON member "name", which matches none of its fields.
type ownDecoder struct{ Item string }

func (d *ownDecoder) UnmarshalJSON(data []byte) error {
	return json.Unmarshal(data, &struct{ Name *string }{&d.Item})
}

func handlerOf[T any](rules ...host.Rule) func(*rig.Local) {
	return func(r *rig.Local) { host.Handle(r.Declare(), rig.Recorded[T](r), rules...) }
}

func TestValueInAnEnvelopeIsUndecodable(t *testing.T) {
	type id struct{ ID int }
	type order struct {
		ID     int
		Coupon string
	}
	for name, tt := range map[string]struct {
		register func(*rig.Local)
		m        hosttest.Message
		member   string
	}{
		"struct":           {handlerOf[id](), hosttest.Text(`{"payload":{"ID":1}}`), "payload"},
		"pointer":          {handlerOf[*rig.OrderPlaced](), hosttest.Text("\ufeff" + enveloped), "payload"},
		"event":            {handlerOf[rig.OrderPlaced](host.CloudEvents()), structuredEvent("1", "x", enveloped), "payload"},
		"more members":     {handlerOf[id](), hosttest.Text(`{"a":"\"}\\", "data": {"b":1e999, "id" : 1}}`), "data"},
		"an omitted field": {handlerOf[order](), hosttest.Text(`{"payload":{"ID":1}}`), "payload"},
		"two envelopes":    {handlerOf[id](), hosttest.Text(`{"detail":{"data":{"ID":1}}}`), "detail.data"},
		"escaped name":     {handlerOf[id](), hosttest.Text(`{"payload":{"\u0049D":1}}`), "payload"},
	} {
		t.Run(name, func(t *testing.T) {
			withJournal(t, func(r *rig.Local) {
				tt.register(r)
				r.Expect("[] []", r.HandleAll(tt.m), r.Log.Lines(noMatch))
				r.ExpectLetter(`inside the member "` + tt.member + `"`)
			})
		})
	}
}

func TestEnvelopeIsUndecodableAfterTheWarning(t *testing.T) {
	withJournal(t, func(r *rig.Local) {
		handlerOf[rig.OrderPlaced]()(r)
		r.Expect("1 1", len(r.HandleAll(hosttest.Text(unrelated), hosttest.Text(enveloped))), len(r.Log.Lines(noMatch)))
		r.ExpectLetter(`inside the member "payload"`)
	})
}

func TestStructOfOptionalFieldsGetsNoDeadLetters(t *testing.T) {
	type coupon struct{ Coupon string }
	type gift struct{ Coupon, Name string }
	for payload, register := range map[string]func(*rig.Local){
		`{"id":1}`:                                 handlerOf[coupon](),
		`{"id":1,"customer":{}}`:                   handlerOf[coupon](),
		`{"id":1,"customer":{"kind":"coupon"}}`:    handlerOf[coupon](),
		`{"id":1,"items":[{"coupon":"a"}]}`:        handlerOf[coupon](),
		`{"last":{"coupon":"a"},"coupon":null}`:    handlerOf[coupon](),
		`{"last":{"coupon":"a"},"\u0063oupon":""}`: handlerOf[coupon](),
		`{"customer":{"id":1,"name":"Ada"}}`:       handlerOf[gift](),
	} {
		t.Run(payload, func(t *testing.T) {
			withJournal(t, func(r *rig.Local) {
				register(r)
				m := hosttest.Text(payload)
				r.Expect("2 0", len(r.HandleAll(m, m)), len(r.Store.Letters()))
			})
		})
	}
}

func TestJSONNullNeedsAllowNull(t *testing.T) {
	for name, tt := range map[string]struct {
		handler func(...host.Rule) func(*rig.Local)
		payload string
		want    string
	}{
		"struct":      {handlerOf[struct{ ID int }], "null", "[{ID:0}(null)]"},
		"pointer":     {handlerOf[*rig.OrderPlaced], "null", "[<nil>(null)]"},
		"number":      {handlerOf[int], "null", "[0(null)]"},
		"white space": {handlerOf[struct{ ID int }], "\ufeff null\r\n", "[{ID:0}(null)]"},
	} {
		t.Run(name, func(t *testing.T) {
			withJournal(t, func(r *rig.Local) {
				tt.handler()(r)
				r.Expect("[]", r.HandleAll(hosttest.Text(tt.payload)))
				r.ExpectLetter("AllowNull")
			})
			withJournal(t, func(r *rig.Local) {
				tt.handler(host.AllowNull())(r)
				r.Expect(tt.want, r.HandleAll(hosttest.Text(tt.payload)))
			})
		})
	}
}

func TestUnmatchedJSONIsLoggedOnce(t *testing.T) {
	batch := func(r *rig.Local) {
		host.HandleBatch(r.Declare(), 2, time.Second, func(context.Context, []*host.Message[rig.OrderPlaced]) []error { return nil })
	}
	for name, tt := range map[string]struct {
		register func(*rig.Local)
		m        hosttest.Message
	}{
		"struct":           {handlerOf[rig.OrderPlaced](), hosttest.Text(unrelated)},
		"pointer":          {handlerOf[*rig.OrderPlaced](), hosttest.Text("\ufeff" + unrelated)},
		"batch":            {batch, hosttest.Text(unrelated)},
		"binary event":     {handlerOf[rig.OrderPlaced](host.CloudEvents()), binaryEvent("1", "x", unrelated)},
		"structured event": {handlerOf[rig.OrderPlaced](host.CloudEvents()), structuredEvent("1", "x", unrelated)},
	} {
		t.Run(name, func(t *testing.T) {
			withJournal(t, func(r *rig.Local) {
				tt.register(r)
				r.HandleAll(tt.m, tt.m)
				r.Expect("1", len(r.Log.Lines("WARN", noMatch, "L-DEC", "subscription=orders", "OrderPlaced", `members="payload, schema"`)))
			})
		})
	}
}

func TestUnmatchedJSONIsLoggedForEachRoutedType(t *testing.T) {
	withJournal(t, func(r *rig.Local) {
		r.RouteOrders(host.TypeHeader("type"))
		r.HandleAll(ofType("placed", unrelated), ofType("cancelled", unrelated), ofType("placed", unrelated))
		r.Expect("1 1", len(r.Log.Lines(noMatch, "type=placed")), len(r.Log.Lines(noMatch, "type=cancelled")))
	})
}

func TestIntentionallyEmptyValueIsNotLogged(t *testing.T) {
	type embedding struct{ rig.OrderPlaced }
	type tagged struct {
		Count int `json:"n"`
	}
	for payload, register := range map[string]func(*rig.Local){
		`{}`:                handlerOf[rig.OrderPlaced](),
		`null`:              handlerOf[[]int](),
		`{"item":""}`:       handlerOf[rig.OrderPlaced](),
		`{"a":1,"ITEM":""}`: handlerOf[embedding](),
		`{"a":1,"n":null}`:  handlerOf[tagged](),
		`{"name":""}`:       handlerOf[ownDecoder](),
		`{"a":1}`:           handlerOf[struct{}](),
	} {
		t.Run(payload, func(t *testing.T) {
			withJournal(t, func(r *rig.Local) {
				register(r)
				r.Expect("1 []", len(r.HandleAll(hosttest.Text(payload))), r.Log.Lines(noMatch))
			})
		})
	}
}
