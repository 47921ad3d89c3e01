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

// optionalItem is a struct whose fields are all optional.
type optionalItem struct {
	Item string `json:"item,omitempty"`
}

func TestObjectWithNoneOfTheFieldsIsUndecodable(t *testing.T) {
	type order struct{ ID, Address string }
	type partlyOptional struct {
		ID     int
		Coupon *string
	}
	for name, tt := range map[string]struct {
		register func(*rig.Local)
		m        hosttest.Message
		members  string
	}{
		"SNS envelope":     {handlerOf[order](), hosttest.Text(`{"Type":"Notification","Message":"{\"ID\":\"7\"}"}`), "Message, Type"},
		"list of records":  {handlerOf[order](), hosttest.Text(`{"Records":[{"ID":"7"}]}`), "Records"},
		"other names":      {handlerOf[order](), hosttest.Text(`{"order_id":"7","n":1e999,"n":2}`), "n, order_id"},
		"a required field": {handlerOf[partlyOptional](), hosttest.Text(`{"payload":{"ID":1}}`), "payload"},
		"pointer":          {handlerOf[*rig.OrderPlaced](), hosttest.Text("\ufeff" + enveloped), "payload, schema"},
		"event":            {handlerOf[rig.OrderPlaced](host.CloudEvents()), structuredEvent("1", "x", enveloped), "payload, schema"},
		"routed by header": {func(r *rig.Local) { r.RouteOrders(host.TypeHeader("type")) }, ofType("placed", `{"type":"placed"}`), "type"},
	} {
		t.Run(name, func(t *testing.T) {
			withJournal(t, func(r *rig.Local) {
				tt.register(r)
				r.Expect("[] []", r.HandleAll(tt.m), r.Log.Lines(noMatch))
				r.ExpectLetter("none of its members (" + tt.members + ")")
				r.ExpectLetter("omitempty")
			})
		})
	}
}

func TestStructOfOptionalFieldsGetsNoDeadLetters(t *testing.T) {
	type Contact struct{ Email string }
	type pointers struct{ Email, Phone *string }
	type tagged struct {
		Email string `json:"email,omitempty"`
		Age   int    `json:",string,omitzero"`
	}
	for name, register := range map[string]func(*rig.Local){
		"pointers":         handlerOf[pointers](),
		"tags":             handlerOf[tagged](),
		"embedded pointer": handlerOf[struct{ *Contact }](),
	} {
		t.Run(name, func(t *testing.T) {
			withJournal(t, func(r *rig.Local) {
				register(r)
				m := hosttest.Text(`{"user":5,"changed_by":{"email":"a@example.com"}}`)
				r.Expect("2 0", len(r.HandleAll(m, m)), len(r.Store.Letters()))
			})
		})
	}
}

func TestMemberOfTypeFieldCountsAsAMatchExceptInAnEnvelope(t *testing.T) {
	for payload, tt := range map[string]struct{ path, handledAndWarned string }{
		`{"type":"placed"}`:          {"type", "1 0"},
		`{"meta":{"type":"placed"}}`: {"meta.type", "1 0"},
		`{"@odata.type":"placed"}`:   {"@odata.type", "1 0"},
		`{"type":"placed","at":1}`:   {"type", "1 1"},

		`{"type":"placed","message":{"item":"tea"}}`: {"type", "0 0"},
	} {
		t.Run(payload, func(t *testing.T) {
			withJournal(t, func(r *rig.Local) {
				r.RouteOrders(host.TypeField(tt.path))
				r.Expect(tt.handledAndWarned, len(r.HandleAll(hosttest.Text(payload))), len(r.Log.Lines(noMatch)))
			})
		})
	}
}

func TestWholeEventNeedsTheRuleOrAFieldForIt(t *testing.T) {
	type order struct{ ID, Item string }
	event := structuredEvent("event-1", "x", `{"id":"7","item":"bread"}`)
	for _, contentType := range []string{"application/cloudevents+json", "Application/CloudEvents+JSON; charset=utf-8"} {
		withJournal(t, func(r *rig.Local) {
			handlerOf[order]()(r)
			r.Expect("[]", r.HandleAll(event.With("content-type", contentType)))
			r.ExpectLetter("add the CloudEvents rule")
		})
	}
	for name, register := range map[string]func(*rig.Local){
		"rule":        handlerOf[order](host.CloudEvents()),
		"data":        handlerOf[struct{ Data order }](),
		"source":      handlerOf[struct{ ID, Source string }](),
		"specversion": handlerOf[struct{ ID, SpecVersion string }](),
		"map":         handlerOf[map[string]any](),
		"own decoder": handlerOf[ownDecoder](),
	} {
		t.Run(name, func(t *testing.T) {
			withJournal(t, func(r *rig.Local) {
				register(r)
				r.Expect("1", len(r.HandleAll(event.With("content-type", "application/cloudevents+json"))))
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
		host.HandleBatch(r.Declare(), 2, time.Second, func(context.Context, []*host.Message[optionalItem]) []error { return nil })
	}
	for name, tt := range map[string]struct {
		register func(*rig.Local)
		m        hosttest.Message
	}{
		"struct":           {handlerOf[optionalItem](), hosttest.Text(unrelated)},
		"pointer":          {handlerOf[*optionalItem](), hosttest.Text("\ufeff" + unrelated)},
		"batch":            {batch, hosttest.Text(unrelated)},
		"binary event":     {handlerOf[optionalItem](host.CloudEvents()), binaryEvent("1", "x", unrelated)},
		"structured event": {handlerOf[optionalItem](host.CloudEvents()), structuredEvent("1", "x", unrelated)},
	} {
		t.Run(name, func(t *testing.T) {
			withJournal(t, func(r *rig.Local) {
				tt.register(r)
				r.HandleAll(tt.m, tt.m)
				r.Expect("1", len(r.Log.Lines("WARN", noMatch, "L-DEC", "subscription=orders", "optionalItem", `members="payload, schema"`)))
			})
		})
	}
}

func TestUnmatchedJSONIsLoggedForEachRoutedType(t *testing.T) {
	withJournal(t, func(r *rig.Local) {
		types := host.HandleTypes(r.Declare(), host.TypeHeader("type"))
		host.On(types, "placed", rig.Recorded[optionalItem](r))
		host.On(types, "cancelled", rig.Recorded[optionalItem](r))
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
