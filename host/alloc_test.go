// SPDX-License-Identifier: Apache-2.0

package host

import (
	"context"
	"encoding/json"
	"fmt"
	"log/slog"
	"reflect"
	"testing"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host/internal/consume/dispatch"
	"github.com/longshore-go/longshore/host/internal/consume/settlement"
)

func TestRawHandlersDoNotAllocate(t *testing.T) {
	for name, handle := range map[string]dispatch.Handler{
		"bytes": plain[[]byte](func(_ context.Context, m *Message[[]byte]) error {
			_ = m.Value[0]
			return nil
		}).handle,
		"messages": plain[core.Message](func(_ context.Context, m *Message[core.Message]) error {
			_ = m.Value.Name
			return nil
		}).handle,
	} {
		t.Run(name, func(t *testing.T) {
			d := &settlement.Delivery{Message: core.Message{
				Name: "orders", Payload: []byte("payload"), Headers: core.Headers{{Name: "a", Value: []byte("b")}},
			}, Number: 1}
			ctx := t.Context()
			if got := testing.AllocsPerRun(1000, func() { handle(ctx, d) }); got != 0 {
				t.Errorf("%v allocations a delivery, want none", got)
			}
		})
	}
}

// plain returns a runner for the handler f, with ReuseBuffers as its only rule.
func plain[T any](f Handler[T]) *runner[T] {
	rules, _ := resolveRules([]Rule{ReuseBuffers()}, nil)
	e := &Endpoint{name: "in", host: new(Host)}
	return &runner[T]{
		outcomeMapper: outcomeMapper{rules: &rules, subscription: &Subscription{endpoint: e, name: "orders"}},
		handler:       f, unmatched: newUnmatchedWatch(reflect.TypeFor[T](), new(codecs), "", slog.Default()),
	}
}

// A batcher reuses its messages and slices, so batches of []byte do not allocate.
func TestRawBatchesDoNotAllocate(t *testing.T) {
	if raceEnabled {
		t.Skip("the race detector makes sync.Pool drop items at random")
	}
	const size = 64
	b := &batcher[[]byte]{handler: func(_ context.Context, ms []*Message[[]byte]) []error {
		_ = ms[size-1].Value[0]
		return nil
	}}
	b.outcomeMapper = plain[[]byte](nil).outcomeMapper
	ds, result := make([]*settlement.Delivery, size), make([]settlement.HandlerResult, size)
	for i := range ds {
		ds[i] = &settlement.Delivery{Message: core.Message{Name: "orders", Payload: []byte("payload")}, Number: 1}
	}
	ctx := t.Context()
	got := testing.AllocsPerRun(1000, func() {
		for _, d := range ds {
			if _, ok := b.decodeOne(ctx, d); !ok {
				t.Fatal("decodeOne failed")
			}
		}
		if n := b.handleAll(ctx, ds, result); n != -1 || result[size-1].Outcome.Kind != core.OutcomeAck {
			t.Fatalf("got %d outcomes, the last one %v", n, result[size-1].Outcome)
		}
	})
	if got != 0 {
		t.Errorf("%v allocations a batch of %d, want none", got, size)
	}
}

// BenchmarkHandle measures the overhead of calling a raw handler, without the engine.
func BenchmarkHandle(b *testing.B) {
	r := plain[[]byte](func(context.Context, *Message[[]byte]) error { return nil })
	d := &settlement.Delivery{Message: core.Message{Name: "orders", Payload: []byte("payload")}, Number: 1}
	ctx := b.Context()
	b.ReportAllocs()
	for b.Loop() {
		if result := r.handle(ctx, d); result.Outcome.Kind != core.OutcomeAck {
			b.Fatal(result)
		}
	}
}

type bill struct {
	ID   string `json:"id"`
	Paid bool   `json:"paid"`
}

func billDelivery() *settlement.Delivery {
	return &settlement.Delivery{Message: core.Message{
		Name: "orders", Payload: []byte(`{"id":"o-1","paid":true}`),
		Headers: core.Headers{{Name: "Content-Type", Value: []byte("application/json")}, {Name: "a", Value: []byte("b")}},
	}, Number: 1}
}

func TestJSONHandlersAllocateOnlyWhatEncodingJSONDoes(t *testing.T) {
	if raceEnabled {
		t.Skip("the race detector makes sync.Pool drop items at random")
	}
	r, d, ctx := plain[bill](func(context.Context, *Message[bill]) error { return nil }), billDelivery(), t.Context()
	if result := r.handle(ctx, d); result.Outcome.Kind != core.OutcomeAck {
		t.Fatal(result)
	}
	into := new(bill)
	alone := testing.AllocsPerRun(1000, func() {
		if err := json.Unmarshal(d.Message.Payload, into); err != nil {
			t.Fatal(err)
		}
	})
	if got := testing.AllocsPerRun(1000, func() { r.handle(ctx, d) }); got != alone {
		t.Errorf("%v allocations a delivery, encoding/json alone has %v", got, alone)
	}
}

// A struct that picks an optional field is empty for most messages, so that case must be cheap too.
func TestEmptyValuesAllocateOnlyWhatEncodingJSONDoes(t *testing.T) {
	type bill struct {
		Paid bool `json:"paid,omitempty"`
	}
	if raceEnabled {
		t.Skip("the race detector makes sync.Pool drop items at random")
	}
	for _, payload := range []string{`{"order":1,"customer":{"name":"Ada"}}`, `{"order":1,"paid":false}`, `{}`} {
		r := plain[bill](func(context.Context, *Message[bill]) error { return nil })
		d := billDelivery()
		d.Message.Payload = []byte(payload)
		into := new(bill)
		alone := testing.AllocsPerRun(1000, func() { json.Unmarshal(d.Message.Payload, into) })
		if got := testing.AllocsPerRun(1000, func() { r.handle(t.Context(), d) }); got != alone {
			t.Errorf("%s: %v allocations a delivery, encoding/json alone has %v", payload, got, alone)
		}
	}
}

// BenchmarkHandleJSON is BenchmarkHandle with JSON decoding.
func BenchmarkHandleJSON(b *testing.B) {
	r, d, ctx := plain[bill](func(context.Context, *Message[bill]) error { return nil }), billDelivery(), b.Context()
	b.ReportAllocs()
	for b.Loop() {
		if result := r.handle(ctx, d); result.Outcome.Kind != core.OutcomeAck {
			b.Fatal(result)
		}
	}
}

// BenchmarkUnmatchedCheck measures the check for unmatched JSON. A tiny payload shows its worst relative cost.
func BenchmarkUnmatchedCheck(b *testing.B) {
	for _, checked := range []bool{false, true} {
		b.Run(fmt.Sprint("checked=", checked), func(b *testing.B) {
			r, d, ctx := plain[bill](func(context.Context, *Message[bill]) error { return nil }), billDelivery(), b.Context()
			if !checked {
				r.unmatched = nil
			}
			for b.Loop() {
				r.handle(ctx, d)
			}
		})
	}
}
