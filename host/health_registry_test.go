// SPDX-License-Identifier: Apache-2.0

package host_test

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/host/hosttest"
	"github.com/longshore-go/longshore/host/internal/codec/schemacodec"
)

// flakyRegistry is a registry's codec that has only the schema of the payload "cached" while it is down.
type flakyRegistry struct {
	reversed
	down blocker
}

func (*flakyRegistry) Recognizes(core.Message) bool { return true }

func (f *flakyRegistry) Decode(_ context.Context, m core.Message, _ any) error {
	if f.down.Load() && string(m.Payload) != "cached" {
		return schemacodec.ErrUnavailable
	}
	return nil
}

func (f *flakyRegistry) Encode(ctx context.Context, _, _ string, _ any) ([]byte, error) {
	return nil, f.Decode(ctx, core.Message{}, nil)
}

func newRegistryThatIsDown(r *localRig) *flakyRegistry {
	f := new(flakyRegistry)
	f.down.Store(true)
	r.opts = append(r.opts, host.WithCodec(f), host.WithDefaults(host.MaxAttempts(1), host.DeadLetterTo(dest("in", "dead"))))
	return f
}

func TestRegistryOutageIsAStallAndCostsNoAttempt(t *testing.T) {
	for name, declare := range map[string]func(*localRig, *flakyRegistry){
		"decode": func(r *localRig, _ *flakyRegistry) { host.Handle(r.sub, recorded[int](r)) },
		"batch": func(r *localRig, _ *flakyRegistry) {
			host.HandleBatch(r.sub, 2, time.Second, func(context.Context, []*host.Message[int]) []error { return nil })
		},
		"type": func(r *localRig, f *flakyRegistry) {
			recordName := func(ctx context.Context, m core.Message) (string, error) { return "x", f.Decode(ctx, m, nil) }
			host.On(host.HandleTypes(r.sub, host.TypeFunc(recordName)), "x", acks)
		},
		"publish": func(r *localRig, _ *flakyRegistry) {
			out := host.To[int](r.Host, dest("in", "out"), host.PublishContentType("text/reversed"))
			host.Handle(r.sub, func(_ context.Context, m *rawMessage) error { return out.PublishWith(m, 1) }, host.Publishes(out))
		},
		"reply": func(r *localRig, _ *flakyRegistry) {
			reply := func(context.Context, *rawMessage) (int, error) { return 1, nil }
			host.HandleReply(r.sub, reply, host.ReplyTo(dest("in", "out")), host.DefaultContentType("text/reversed"))
		},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				r := newLocalRig(t, acksOnly(), false)
				f := newRegistryThatIsDown(r)
				r.declare()
				declare(r, f)
				r.serve(t)
				r.send("new", "cached")
				r.expectStall(t, "registry in/orders/: messages wait for a schema", f.down.heal)
				r.expect("2 [] 1", r.acked(), r.broker.Published("dead"), len(r.log.lines("wait for the schema registry")))
			})
		})
	}
}

func TestShortRegistryOutageIsNoStall(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newLocalRig(t, acksOnly(), false)
		f := newRegistryThatIsDown(r)
		host.Handle(r.declare(), recorded[int](r))
		r.serve(t)
		r.broker.Deliver("orders", hosttest.Text("new"))
		r.after(45 * time.Second)
		f.down.heal()
		r.expectNoStall(t)
	})
}
