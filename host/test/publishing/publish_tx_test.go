// SPDX-License-Identifier: Apache-2.0

package publishing_test

import (
	"context"
	"errors"
	"strings"
	"testing"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/host/internal/testkit/rig"
)

func TestPublishTxRunsMiddlewareAndChecksTheDestination(t *testing.T) {
	q, s, tx := rig.NewQueues(), rig.NewService(t), new(rig.RecordingTx)
	q.Publishing.MaxBytes = 100
	p := host.To[string](s.Host, rig.Attach(s.Host, "out", q).To("events"), host.PublishMiddleware(func(next host.PublishNext) host.PublishNext {
		return func(ctx context.Context, o *host.Outgoing) (host.Receipt, error) {
			o.Message.Headers = append(o.Message.Headers, core.Header{Name: "tenant", Value: []byte("a")})
			return next(ctx, o)
		}
	}))
	s.Serve(t)
	if err := p.PublishTx(t.Context(), tx, "x", host.WithName("other")); err != nil {
		t.Fatal(err)
	}
	if c := tx.Copies[0]; c.To.Name != "other" || string(c.Message.Payload) != `"x"` || !c.Message.Headers.Has("tenant") || !c.Message.Headers.Has(core.IDHeader) {
		t.Errorf("got %+v", c)
	}
	if err := p.PublishTx(t.Context(), tx, strings.Repeat("x", 100)); err == nil || len(tx.Copies) > 1 || len(q.Took("other")) > 0 {
		t.Errorf("got %v, want a message over the limit refused, and nothing published", err)
	}
}

func TestPublishTxWithoutAHostRefusesBadInput(t *testing.T) {
	ctx, tx, to := t.Context(), new(rig.RecordingTx), core.Destination{Endpoint: "out", Name: "events"}
	for want, err := range map[string]error{
		"transaction is nil":        host.PublishTx(ctx, nil, to, 1),
		"destination is incomplete": host.PublishTx(ctx, tx, core.Destination{Name: "events"}, 1),
		"invalid delay":             host.PublishTx(ctx, tx, to, 1, host.WithDelay(-1)),
		"invalid name":              host.PublishTx(ctx, tx, to, 1, host.WithName("")),
		"no codec":                  host.PublishTx(ctx, tx, to, 1, host.WithContentType("a/b")),
	} {
		if !errors.As(err, new(*host.PublishError)) || !strings.Contains(err.Error(), want) || len(tx.Copies) > 0 {
			t.Errorf("got %v, want %q", err, want)
		}
	}
}

func TestMessagesForwardedForOneDeliveryHaveDifferentIDs(t *testing.T) {
	q, s := rig.NewQueues(), rig.NewService(t)
	q.Take(core.Message{Name: "in", Headers: core.Headers{{Name: core.IDHeader, Value: []byte("7")}}}, nil)
	q.Replay("in")
	e := rig.Attach(s.Host, "e", q)
	host.Handle(e.Subscription("in"), func(_ context.Context, m *host.Message[[]byte]) error {
		m.ReplaceAll(nil, nil, nil)
		return nil
	}, host.Forward(e.To("out")))
	s.Launch(t)
	err, ids := s.Result(t), ""
	for _, m := range q.Took("out") {
		ids += m.ID() + " "
	}
	if err != nil || ids != "7/1 7/2 7/3 " {
		t.Errorf("got IDs %q, %v", ids, err)
	}
}
