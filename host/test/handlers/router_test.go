// SPDX-License-Identifier: Apache-2.0

package handlers_test

import (
	"context"
	"errors"
	"slices"
	"strings"
	"testing"
	"time"

	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/host/hosttest"
	"github.com/longshore-go/longshore/host/internal/testkit/rig"
)

func typeFrom(f func(core.Message) (string, error)) host.Rule {
	return host.TypeFunc(func(_ context.Context, m core.Message) (string, error) { return f(m) })
}

func TestEachTypeReachesItsOwnHandler(t *testing.T) {
	const placed, cancelled = `{"meta":{"type":"placed"},"item":"rope"}`, `{"meta":{"type":"cancelled"},"reason":"late"}`
	byHeader := typeFrom(func(m core.Message) (string, error) { return m.Headers.Value("type"), nil })
	for name, tt := range map[string]struct {
		rules         []host.Rule
		first, second hosttest.Message
	}{
		"header":     {[]host.Rule{host.TypeHeader("Type"), host.ReuseBuffers()}, ofType("placed", placed), ofType("cancelled", cancelled)},
		"function":   {[]host.Rule{byHeader}, ofType("placed", placed), ofType("cancelled", cancelled)},
		"JSON field": {[]host.Rule{host.TypeField("meta.type")}, hosttest.Text(placed), hosttest.Text(cancelled)},
		"CloudEvent": {[]host.Rule{host.CloudEvents()}, binaryEvent("1", "placed", placed), structuredEvent("2", "cancelled", cancelled)},
		"field of an event's data": {
			[]host.Rule{host.CloudEvents(), host.TypeField("meta.type")}, binaryEvent("1", "x", placed), structuredEvent("2", "x", cancelled),
		},
	} {
		t.Run(name, func(t *testing.T) {
			withJournal(t, func(r *rig.Local) {
				r.RouteOrders(tt.rules...)
				r.Expect("[placed{Item:rope} cancelled{Reason:late}] 2", r.HandleAll(tt.first, tt.second), r.Acked())
			})
		})
	}
}

func TestKeyOrderHoldsAcrossTypesThroughARetry(t *testing.T) {
	withJournal(t, func(r *rig.Local) {
		orders := r.RouteOrders(host.TypeHeader("type"), host.Workers(4), host.ByKey(), host.KeepOrder(), rig.Every(time.Second))
		host.On(orders, "paid", func(ctx context.Context, m *host.Message[int]) error {
			if m.Attempt() == 1 {
				return rig.ErrBroken
			}
			return rig.Recorded[int](r)(ctx, m)
		})
		r.Expect("[placed{Item:} paid7 cancelled{Reason:}]", r.HandleAll(
			ofType("paid", "7").With("partition-key", "a"),
			ofType("cancelled", "{}").With("partition-key", "a"),
			ofType("placed", "{}").With("partition-key", "b")))
	})
}

func TestMessageThatCannotBeRoutedIsDeadLetteredWithItsCause(t *testing.T) {
	plain := hosttest.Text("{}")
	for cause, tt := range map[string]struct {
		rule host.Rule
		m    hosttest.Message
	}{
		`no handler for type "\x1b[2J"`: {host.TypeHeader("type"), ofType("\x1b[2J", "{}")},
		`no handler for type "framed"`:  {host.TypeField("type"), hosttest.Text("\x00\x00\x00\x00\x07" + `{"type":"framed"}`)},
		`set the header "type"`:         {host.TypeHeader("type"), plain},
		"decode JSON":                   {host.TypeHeader("type"), ofType("placed", "7")},
		`set the JSON field "type"`:     {host.TypeField("type"), plain},
		"it is not JSON":                {host.TypeField("type"), hosttest.Text("<order/>")},
		"not a CloudEvent":              {host.CloudEvents(), plain},
		"it has no id":                  {host.CloudEvents(), binaryEvent("", "placed", "{}")},
		"has no type":                   {typeFrom(func(core.Message) (string, error) { return "", nil }), plain},
		"unreadable":                    {typeFrom(func(core.Message) (string, error) { return "", errors.New("unreadable") }), plain},
		"a bug":                         {typeFrom(func(core.Message) (string, error) { panic("a bug") }), plain},
	} {
		t.Run(cause, func(t *testing.T) {
			withJournal(t, func(r *rig.Local) {
				r.RouteOrders(tt.rule)
				r.Expect("[]", r.HandleAll(tt.m))
				r.ExpectLetter(cause)
			})
		})
	}
}

func TestTypeFuncCanAskForARetry(t *testing.T) {
	withJournal(t, func(r *rig.Local) {
		r.RouteOrders(typeFrom(func(core.Message) (string, error) {
			if time.Since(r.Began) < time.Second {
				return "", host.RetryAfter(time.Second, rig.ErrBroken)
			}
			return "placed", nil
		}))
		r.Expect("[placed{Item:}]", r.HandleAll(hosttest.Text("{}")))
	})
}

func TestIgnoredTypeIsAckedButAMissingOneIsNotIgnored(t *testing.T) {
	withJournal(t, func(r *rig.Local) {
		orders := r.RouteOrders(host.TypeHeader("type"), host.IgnoreUnknownTypes(), host.Forward(rig.Dest("in", "out")))
		host.On[[]byte](orders, "paid", nil)
		r.HandleAll(ofType("shipped", "ignored"), ofType("paid", "forwarded"), hosttest.Text("untyped"))
		forwarded := r.Broker.Published("out")
		r.Expect("3 [untyped] 1 forwarded", r.Acked(), r.DeadLetters(), len(forwarded), forwarded[0].Text())
	})
}

func TestTypesShareOneMiddlewareChain(t *testing.T) {
	withJournal(t, func(r *rig.Local) {
		var chains, calls int
		r.RouteOrders(host.TypeHeader("type"), host.Middleware(func(next host.Next) host.Next {
			chains++
			return func(ctx context.Context, m host.Incoming) error {
				calls++
				return next(ctx, struct{ host.Incoming }{m})
			}
		}))
		runs := r.HandleAll(ofType("placed", "{}"), ofType("cancelled", "{}"))
		r.Expect("[placed{Item:} cancelled{Reason:}] 1 2", runs, chains, calls)
	})
}

func TestRoutingMistakesFailStartup(t *testing.T) {
	header := host.TypeHeader("type")
	for want, declare := range map[string]func(*host.Endpoint){
		"no rule says where the type is": func(e *host.Endpoint) { host.On(host.HandleTypes(e.Subscription("a")), "x", rig.Acks) },
		"call On for each type":          func(e *host.Endpoint) { host.HandleTypes(e.Subscription("a"), header) },
		"contradicts TypeField":          func(e *host.Endpoint) { host.HandleTypes(e.Subscription("a"), header, host.TypeField("type")) },
		"one handler for all types":      func(e *host.Endpoint) { host.Handle(e.Subscription("a"), rig.Acks, header) },
		"invalid type name":              func(e *host.Endpoint) { host.On(host.HandleTypes(e.Subscription("a"), header), "", rig.Acks) },
		`type "x" has no handler`:        func(e *host.Endpoint) { host.On[int](host.HandleTypes(e.Subscription("a"), header), "x", nil) },
		"cannot be represented as JSON":  func(e *host.Endpoint) { host.On[func()](host.HandleTypes(e.Subscription("a"), header), "x", nil) },
		`type "x" has two handlers`: func(e *host.Endpoint) {
			r := host.HandleTypes(e.Subscription("a"), header)
			host.On(r, "x", rig.Acks)
			host.On(r, "x", rig.Acks)
		},
		"call Host.Endpoint again with another name, and subscribe once on each endpoint; to give each type of message its own handler, use HandleTypes": func(e *host.Endpoint) {
			host.Handle(e.Subscription("a"), rig.Acks)
			host.Handle(e.Subscription("a"), rig.Acks)
		},
	} {
		s := rig.NewService(t)
		declare(rig.Attach(s.Host, "in", rig.NewQueues()))
		if got := rig.StartError(t, s).Error(); !strings.Contains(got, want) || !strings.Contains(got, "router_test.go") {
			t.Errorf("got %q, want %q and its source line", got, want)
		}
	}
}

func TestTombstoneNeedsAllowNull(t *testing.T) {
	null := hosttest.Text("").With(core.NullHeader, "true")
	single := func(r *rig.Local, rules ...host.Rule) {
		host.Handle(r.Declare(), rig.Recorded[*rig.OrderPlaced](r), rules...)
	}
	protobuf := func(r *rig.Local, rules ...host.Rule) {
		host.Handle(r.Declare(), rig.Recorded[*wrapperspb.StringValue](r), rules...)
	}
	routed := func(r *rig.Local, rules ...host.Rule) {
		orders := r.RouteOrders(rules...)
		host.On(orders, "null", rig.Recorded[struct{}](r))
		host.On(orders, "proto", rig.Recorded[*wrapperspb.StringValue](r))
	}
	for name, tt := range map[string]struct {
		declare func(*rig.Local, ...host.Rule)
		rule    host.Rule
		m       hosttest.Message
		want    string
	}{
		"one handler":        {single, host.Rule{}, null, "[<nil>(null)]"},
		"protobuf":           {protobuf, host.Rule{}, null, "[<nil>(null)]"},
		"labelled protobuf":  {protobuf, host.Rule{}, null.With("content-type", "application/x-protobuf"), "[<nil>(null)]"},
		"without a type":     {routed, host.TypeField("op"), null, "[null{}(null)]"},
		"with a type":        {routed, host.TypeHeader("type"), null.With("type", "proto"), "[proto<nil>(null)]"},
		"among events":       {routed, host.CloudEvents(), null, "[null{}(null)]"},
		"event without data": {single, host.CloudEvents(), structuredEvent("1", "ping", "null"), "[ping<nil>(null)]"},
	} {
		t.Run(name, func(t *testing.T) {
			withJournal(t, func(r *rig.Local) {
				tt.declare(r, tt.rule)
				r.Expect("[]", r.HandleAll(tt.m))
				r.ExpectLetter("AllowNull")
			})
			withJournal(t, func(r *rig.Local) {
				tt.declare(r, tt.rule, host.AllowNull())
				r.Expect(tt.want, r.HandleAll(tt.m))
			})
		})
	}
}

func TestFirstListedTypeThatHasAHandlerGetsTheMessage(t *testing.T) {
	const (
		assembly = ", Shop, Version=1.0.0.0, Culture=neutral, PublicKeyToken=null"
		generic  = "Pair`2[[Shop.Sale" + assembly + "],[System.Int32" + assembly + "]]"
	)
	for name, tt := range map[string]struct{ types, want string }{
		"array":                     {`["urn:a", "cancelled", "placed"]`, "cancelled"},
		"semicolons":                {"a; cancelled;placed", "cancelled"},
		"assembly":                  {"Shop.Sale" + assembly + ";placed" + assembly, "placed"},
		"generic":                   {generic + assembly + ";placed", "Pair`2[[Shop.Sale],[System.Int32]]"},
		"generic with its FullName": {generic + assembly, generic},
		"exact name":                {"placed;cancelled", "placed;cancelled"},
		"exact item":                {"a;placed" + assembly, "placed" + assembly},
		"Spring's quotes":           {`"placed"`, "placed"},
	} {
		t.Run(name, func(t *testing.T) {
			withJournal(t, func(r *rig.Local) {
				orders := host.HandleTypes(r.Declare(), host.TypeHeader("type"))
				for _, name := range slices.Compact(slices.Sorted(slices.Values([]string{"placed", "cancelled", tt.want}))) {
					host.On(orders, name, rig.Recorded[int](r))
				}
				r.Expect("["+tt.want+"7]", r.HandleAll(ofType(tt.types, "7")))
			})
		})
	}
}

func TestListWithoutAKnownTypeIsUnknown(t *testing.T) {
	for field, cause := range map[string]string{
		`["a", "b"]`:     `no handler for type "a"`,
		`"placed; v=2"`:  `no handler for type "placed; v=2"`,
		`"placed,later"`: `no handler for type "placed,later"`,
		`[]`:             "has no type",
	} {
		withJournal(t, func(r *rig.Local) {
			r.RouteOrders(host.TypeField("type"))
			r.Expect("[]", r.HandleAll(hosttest.Text(`{"type":`+field+"}")))
			r.ExpectLetter(cause)
		})
	}
}
