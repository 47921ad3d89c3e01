// SPDX-License-Identifier: Apache-2.0

package health_test

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/host/hosttest"
	"github.com/longshore-go/longshore/host/internal/codec/schemacodec"
	"github.com/longshore-go/longshore/host/internal/testkit/rig"
)

// flakyRegistry is a schema registry codec. While it is down, it can decode only the payload "cached".
type flakyRegistry struct {
	host.Codec // nil, because the host must call only Decode and Encode
	down       rig.Blocker
}

func (*flakyRegistry) ContentTypes() []string { return []string{"application/x-flaky"} }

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

func newRegistryThatIsDown(r *rig.Local) *flakyRegistry {
	f := new(flakyRegistry)
	f.down.Store(true)
	r.Wrap = rig.MemoryJournal()
	r.Opts = append(r.Opts, host.WithCodec(f), host.WithDefaults(host.MaxAttempts(1), host.DeadLetterTo(rig.Dest("in", "dead"))))
	return f
}

func TestRegistryOutageIsAStallAndCostsNoAttempt(t *testing.T) {
	for name, declare := range map[string]func(*rig.Local, *flakyRegistry){
		"decode": func(r *rig.Local, _ *flakyRegistry) { host.Handle(r.Sub, rig.Recorded[int](r)) },
		"batch": func(r *rig.Local, _ *flakyRegistry) {
			host.HandleBatch(r.Sub, 2, time.Second, func(context.Context, []*host.Message[int]) []error { return nil })
		},
		"type": func(r *rig.Local, f *flakyRegistry) {
			recordName := func(ctx context.Context, m core.Message) (string, error) { return "x", f.Decode(ctx, m, nil) }
			host.On(host.HandleTypes(r.Sub, host.TypeFunc(recordName)), "x", rig.Acks)
		},
		"publish": func(r *rig.Local, _ *flakyRegistry) {
			out := host.To[int](r.Host, rig.Dest("in", "out"), host.PublishContentType("application/x-flaky"))
			host.Handle(r.Sub, func(_ context.Context, m *rig.RawMessage) error { return out.PublishWith(m, 1) }, host.Publishes(out))
		},
		"reply": func(r *rig.Local, _ *flakyRegistry) {
			reply := func(context.Context, *rig.RawMessage) (int, error) { return 1, nil }
			host.HandleReply(r.Sub, reply, host.ReplyTo(rig.Dest("in", "out")), host.DefaultContentType("application/x-flaky"))
		},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				r := rig.NewLocal(t, rig.AcksOnly(), false)
				f := newRegistryThatIsDown(r)
				r.Declare()
				declare(r, f)
				r.Serve(t)
				r.Send("new", "cached")
				r.ExpectStall(t, "registry in/orders/: messages wait for a schema", f.down.Heal)
				r.Expect("2 [] 1", r.Acked(), r.Broker.Published("dead"), len(r.Log.Lines("wait for the schema registry")))
			})
		})
	}
}

func TestShortRegistryOutageIsNoStall(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := rig.NewLocal(t, rig.AcksOnly(), false)
		f := newRegistryThatIsDown(r)
		host.Handle(r.Declare(), rig.Recorded[int](r))
		r.Serve(t)
		r.Broker.Deliver("orders", hosttest.Text("new"))
		r.After(45 * time.Second)
		f.down.Heal()
		r.ExpectNoStall(t)
	})
}
