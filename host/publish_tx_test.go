// SPDX-License-Identifier: Apache-2.0

package host_test

import (
	"context"
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host"
)

type recordingTx struct{ copies []host.Copy }

func (tx *recordingTx) Enqueue(_ context.Context, c host.Copy, _ time.Duration) error {
	tx.copies = append(tx.copies, c)
	return nil
}

func TestPublishTxRunsMiddlewareAndChecksTheDestination(t *testing.T) {
	q, s, tx := newQueues(), newService(), new(recordingTx)
	q.publishing.MaxBytes = 100
	p := host.To[string](s.Host, attach(s.Host, "out", q).To("events"), host.PublishMiddleware(func(next host.PublishNext) host.PublishNext {
		return func(ctx context.Context, o *host.Outgoing) (host.Receipt, error) {
			o.Message.Headers = append(o.Message.Headers, core.Header{Name: "tenant", Value: []byte("a")})
			return next(ctx, o)
		}
	}))
	s.serve(t)
	if err := p.PublishTx(t.Context(), tx, "x", host.WithName("other")); err != nil {
		t.Fatal(err)
	}
	if c := tx.copies[0]; c.To.Name != "other" || string(c.Message.Payload) != `"x"` || !c.Message.Headers.Has("tenant") || !c.Message.Headers.Has(core.IDHeader) {
		t.Errorf("got %+v", c)
	}
	if err := p.PublishTx(t.Context(), tx, strings.Repeat("x", 100)); err == nil || len(tx.copies) > 1 || len(q.took("other")) > 0 {
		t.Errorf("got %v, want a message over the limit refused, and nothing published", err)
	}
}

func TestPublishTxWithoutAHostRefusesBadInput(t *testing.T) {
	ctx, tx, to := t.Context(), new(recordingTx), core.Destination{Endpoint: "out", Name: "events"}
	for want, err := range map[string]error{
		"transaction is nil":        host.PublishTx(ctx, nil, to, 1),
		"destination is incomplete": host.PublishTx(ctx, tx, core.Destination{Name: "events"}, 1),
		"invalid delay":             host.PublishTx(ctx, tx, to, 1, host.WithDelay(-1)),
		"invalid name":              host.PublishTx(ctx, tx, to, 1, host.WithName("")),
		"no codec":                  host.PublishTx(ctx, tx, to, 1, host.WithContentType("a/b")),
	} {
		if !errors.As(err, new(*host.PublishError)) || !strings.Contains(err.Error(), want) || len(tx.copies) > 0 {
			t.Errorf("got %v, want %q", err, want)
		}
	}
}

func TestMessagesForwardedForOneDeliveryHaveDifferentIDs(t *testing.T) {
	q, s := newQueues(), newService()
	q.take(core.Message{Name: "in", Headers: core.Headers{{Name: core.IDHeader, Value: []byte("7")}}}, nil)
	q.replay("in")
	e := attach(s.Host, "e", q)
	host.Handle(e.Subscription("in"), func(_ context.Context, m *host.Message[[]byte]) error {
		m.ReplaceAll(nil, nil, nil)
		return nil
	}, host.Forward(e.To("out")))
	s.run(t)
	err, ids := s.result(t), ""
	for _, m := range q.took("out") {
		ids += m.ID() + " "
	}
	if err != nil || ids != "7/1 7/2 7/3 " {
		t.Errorf("got IDs %q, %v", ids, err)
	}
}
