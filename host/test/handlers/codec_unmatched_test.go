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

func TestUnmatchedJSONIsLoggedOnce(t *testing.T) {
	batch := func(r *rig.Local) {
		host.HandleBatch(r.Declare(), 2, time.Second, func(context.Context, []*host.Message[rig.OrderPlaced]) []error { return nil })
	}
	for name, tt := range map[string]struct {
		register func(*rig.Local)
		m        hosttest.Message
	}{
		"struct":           {handlerOf[rig.OrderPlaced](), hosttest.Text(enveloped)},
		"pointer":          {handlerOf[*rig.OrderPlaced](), hosttest.Text("\ufeff" + enveloped)},
		"batch":            {batch, hosttest.Text(enveloped)},
		"binary event":     {handlerOf[rig.OrderPlaced](host.CloudEvents()), binaryEvent("1", "x", enveloped)},
		"structured event": {handlerOf[rig.OrderPlaced](host.CloudEvents()), structuredEvent("1", "x", enveloped)},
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
		r.HandleAll(ofType("placed", enveloped), ofType("cancelled", enveloped), ofType("placed", enveloped))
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
		`null`:              handlerOf[*rig.OrderPlaced](),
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
