// SPDX-License-Identifier: Apache-2.0

package host

import (
	"context"
	"crypto/rand"
	"errors"
	"slices"
	"time"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host/internal/assembly/durable"
	"github.com/longshore-go/longshore/host/journaltype"
	"github.com/longshore-go/longshore/internal/journal/stored"
	"github.com/longshore-go/longshore/internal/wire/frame"
)

// Tx is a journal's outbox within a database transaction. Package pgjournal makes one from a
// pgx.Tx or a *sql.Tx. See [journaltype.Tx] for its method.
type Tx = journaltype.Tx

// WithOutboxOrderByKey makes the outbox keep the order of each key instead of each destination, so
// that it can publish messages with different keys at the same time. Set keys with [WithKey].
// A destination's messages without a key keep their order among themselves.
//
// It applies to everything that this host publishes from the outbox, whichever program stored it.
// You can change it while messages are waiting.
// Without a journal that has an outbox, it has no effect.
func WithOutboxOrderByKey() Option {
	return Option{name: "WithOutboxOrderByKey", location: caller(), set: func(o *options) *problem {
		o.outboxByKey = true
		return nil
	}}
}

// WithOutboxOrderAcrossNames makes the outbox keep the order of each key across all destinations of
// an endpoint. Use it if a key's messages go to several names that lead to one stream or queue, such
// as orders.placed and orders.paid. Set keys with [WithKey].
//
// Up to 64 keys are published at the same time, with one message of each in flight. A failing
// destination holds up only the keys whose next message goes there. A destination's messages
// without a key keep their order among themselves.
//
// It applies to the messages that are stored through this host's journal. Give other programs
// pgjournal.WithOutboxOrderAcrossNames. Messages that were stored with and without the option can
// overtake each other, so change it while the outbox has no backlog.
// Without a journal that has an outbox, it has no effect.
func WithOutboxOrderAcrossNames() Option {
	return Option{name: "WithOutboxOrderAcrossNames", location: caller(), set: func(o *options) *problem {
		o.outboxAcrossNames = true
		return nil
	}}
}

// PublishTx encodes v and stores it in the outbox, as part of tx. A replica of the
// journal's service publishes it at least once after the commit, and never after a
// rollback. The endpoint need not be connected.
//
// A message without a [core.IDHeader] gets a random one, so that consumers can
// recognise duplicates. Likewise, one without [WithDedupID] gets a random ID for the broker, unless
// it is sent later.
//
// Messages to one destination keep their order if the first is
// committed before the second is stored; see also [WithOutboxOrderByKey]. Delayed and parked
// messages can be overtaken.
// A message that the transport refuses is parked; see [WithJournal].
//
// On files and pipes, the ID header puts the payload in an envelope. An endpoint without headers
// omits it.
//
// One replica publishes each endpoint's messages. It polls the outbox every 40 ms, and sooner after
// an occasional write of its own. It needs up to a second to notice an endpoint's very first message.
//
// An endpoint retries its failing destinations at most 25 times a second in total, for up to 100,000
// destinations. Healthy destinations continue, but if more than 64 stop answering, they wait until
// each of those has timed out once.
//
// Errors have type [*PublishError]. Roll back the transaction after an error.
func (p *Publisher[T]) PublishTx(ctx context.Context, tx Tx, v T, opts ...SendOption) error {
	c := p.untyped().newCall()
	defer p.p.free(c)
	dest, err := preparePublish(ctx, p.p, c, &v, opts)
	if err != nil {
		return err
	}
	limit := c.timeout
	store := func(ctx context.Context, out *frame.Outgoing) error {
		if dest.caps.Headers != core.HeadersNone {
			ensureID(&out.Message, "")
		}
		if fault := dest.validate(out); fault != nil {
			return notSentError(dest.to, fault)
		}
		dest.endpoint.run.durable.Expect(new(stored.NewOutgoing(dest.to.Endpoint, out)))
		return enqueue(ctx, tx, dest.to, out, limit)
	}
	if p.p.chain == nil {
		return store(ctx, &c.out)
	}
	end := &chainEnd{to: dest.to, repeatable: true}
	end.send = func(ctx context.Context, m *Outgoing) (_ Receipt, maybeSent bool, err error) {
		return Receipt{}, false, store(ctx, new(m.frame()))
	}
	if _, _, err := end.run(ctx, p.p.chain, dest.outgoing(&c.out)); err != nil {
		return dest.publishError(err, false)
	}
	return nil
}

// PublishTx is like [Publisher.PublishTx] for a program that runs no host. to names an endpoint of
// the service that owns the journal. v is encoded with the built-in codecs, no middleware runs,
// and the destination's limits are not checked until the message is published.
func PublishTx[T any](ctx context.Context, tx Tx, to core.Destination, v T, opts ...SendOption) error {
	var s send
	for _, opt := range opts {
		if opt != nil {
			opt(&s)
		}
	}
	to = s.destination(to)
	switch {
	case s.err != nil:
		return notSentError(to, s.err)
	case to.Endpoint == "" || to.Name == "":
		return notSentError(to, errors.New("the destination is incomplete; set its Endpoint and Name"))
	case s.delay < 0:
		return notSentError(to, negativeDelay(s.delay))
	}
	s.clock = durable.TxOf(tx)
	var out frame.Outgoing
	if err := buildOutgoing(ctx, &out, &s, &boundDestination{to: to, caps: core.Publishing{Headers: core.HeadersNativeText}}, nil, "", &v); err != nil {
		return notSentError(to, err)
	}
	ensureID(&out.Message, "")
	return enqueue(ctx, tx, to, &out, s.timeout)
}

func enqueue(ctx context.Context, tx Tx, to core.Destination, out *frame.Outgoing, timeout time.Duration) error {
	if tx == nil {
		return notSentError(to, errors.New("the transaction is nil; pass one from the journal's Tx or SQLTx"))
	}
	if fault := out.Check(); fault != nil {
		return notSentError(to, fault)
	}
	if timeout > 0 {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, timeout)
		defer cancel()
	}
	if err := storeInTx(ctx, tx, to, out); err != nil {
		return notSentError(to, err)
	}
	return nil
}

func storeInTx(ctx context.Context, tx Tx, to core.Destination, out *frame.Outgoing) error {
	m := stored.NewOutgoing(to.Endpoint, out)
	if m.Name != "" {
		return durable.TxOf(tx).Schedule(ctx, &m)
	}
	return tx.Enqueue(ctx, m.Copy, out.DeliverAfter)
}

// ensureID gives m a random ID if it has none, or if its ID equals the second argument. That
// argument is the ID of the delivery that caused the publish.
func ensureID(m *core.Message, inherited string) {
	if id := m.Headers.Value(core.IDHeader); id == "" || id == inherited {
		m.Headers = append(slices.Clip(m.Headers.Without(core.IDHeader)), core.Header{Name: core.IDHeader, Value: []byte(rand.Text())})
	}
}
