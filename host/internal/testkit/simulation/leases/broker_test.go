// SPDX-License-Identifier: Apache-2.0

package leases

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/pluginapi"
	"github.com/longshore-go/longshore/pluginapi/driver"
)

const (
	lease        = 30 * time.Second
	pollInterval = 250 * time.Millisecond
	batchSize    = 10 // of the source that has a delivery limit
)

var (
	// refunding is like PostgreSQL. It refuses a verdict once another consumer has had the key.
	refunding = core.Capabilities{
		Ack: core.AckSingle, Requeue: core.RequeueDelayed, Reject: core.RejectDrops, Counts: core.CountNative, Overcounts: true,
		Unsettled: core.UnsettledOnTimeout, MaxHold: lease, Extend: true, Durable: true, FansOut: true, OrdersKeys: true, Refunds: true,
	}
	// limited is like SQS. It batches acks, and accepts one from any earlier delivery.
	limited = func() core.Capabilities {
		c := refunding
		c.Refunds, c.MaxDeliveries = false, 5
		return c
	}()
)

// message is one version of a key.
type message struct {
	key        string
	version    int
	deliveries uint32
	due        time.Time // it locks its key until then
	token      int       // of the fetch that holds it
}

func (m *message) String() string { return fmt.Sprint(m.key, m.version) }

type handle struct {
	*message
	token int
}

type broker struct {
	caps core.Capabilities

	mu       sync.Mutex
	unacked  []*message // oldest first
	givenUp  []*message // at the delivery limit
	versions map[string]int
	fetches  int
}

func (b *broker) publish(key string, n int) {
	b.mu.Lock()
	defer b.mu.Unlock()
	for range n {
		b.versions[key]++
		b.unacked = append(b.unacked, &message{key: key, version: b.versions[key]})
	}
}

// count returns the number of unacked messages that match.
func (b *broker) count(match func(*message) bool) (n int) {
	b.mu.Lock()
	defer b.mu.Unlock()
	for _, m := range b.unacked {
		if match(m) {
			n++
		}
	}
	return n
}

func anyMessage(*message) bool { return true }
func isLeased(m *message) bool { return m.due.After(time.Now()) }

// fetch leases the oldest messages of the keys that have no leased one.
func (b *broker) fetch(room int) (deliveries []pluginapi.Delivery) {
	b.mu.Lock()
	defer b.mu.Unlock()
	locked, taken := make(map[string]bool), make(map[string]bool)
	for _, m := range b.unacked {
		locked[m.key] = locked[m.key] || isLeased(m)
	}
	b.fetches++
	b.unacked = slices.DeleteFunc(b.unacked, func(m *message) bool {
		switch {
		case locked[m.key]:
		case len(deliveries) == room:
			if taken[m.key] {
				m.token = 0
			}
		case b.caps.MaxDeliveries > 0 && m.deliveries >= b.caps.MaxDeliveries:
			b.givenUp = append(b.givenUp, m)
			return true
		default:
			m.deliveries++
			m.due, m.token, taken[m.key] = time.Now().Add(lease), b.fetches, true
			deliveries = append(deliveries, pluginapi.Delivery{
				Handle: handle{m, m.token}, Identity: []byte(m.String()), Attempt: m.deliveries,
				Message: core.Message{Name: "in", Payload: fmt.Append(nil, m.version), Headers: core.Headers{{Name: "partition-key", Value: []byte(m.key)}}},
			})
		}
		return false
	})
	return deliveries
}

func (b *broker) settle(v pluginapi.Verdict) error {
	b.mu.Lock()
	defer b.mu.Unlock()
	h := v.Handle.(handle)
	i := slices.Index(b.unacked, h.message)
	removes := v.Kind == core.VerdictAck || v.Kind == core.VerdictReject
	switch {
	case i < 0, h.token != h.message.token && (b.caps.Refunds || !removes):
		return driver.ErrStale
	case removes:
		b.unacked = slices.Delete(b.unacked, i, i+1)
	case v.Kind == core.VerdictExtend:
		h.due = time.Now().Add(v.Hold)
	default:
		h.due, h.message.token = time.Now().Add(v.Delay), 0
		if v.Refund {
			h.deliveries--
		}
	}
	return nil
}

// fault is what is wrong with a link.
type fault string

const (
	cutOff          fault = "is cut off"
	losesAcks       fault = "loses every other ack"
	losesReplies    fault = "loses the replies to verdicts"
	failsExtensions fault = "fails to extend leases"
)

var (
	errCutOff    = errors.New("connection timed out")
	errThrottled = &core.Fault{Code: core.FaultExhausted, Transient: true, Message: "throttled"}
)

// link is one replica's driver.Session. It outlasts restarts.
type link struct {
	broker *broker
	excess int // how many messages a fetch takes beyond its room

	mu    sync.Mutex
	until map[fault]time.Time
	acks  int
}

func (l *link) inject(f fault, d time.Duration) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.until[f] = time.Now().Add(d)
}

func (l *link) has(f fault) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return time.Now().Before(l.until[f])
}

func (l *link) transport() pluginapi.Transport {
	return driver.Driver[struct{}]{
		Name: "leases", Version: "1.0.0", Capabilities: l.broker.caps,
		Dial: func(ctx context.Context, _ driver.Endpoint[struct{}]) (driver.Session, error) { return l, l.Ping(ctx) },
	}.Transport()
}

func (l *link) Ping(context.Context) error {
	if l.has(cutOff) {
		return errCutOff
	}
	return nil
}

func (l *link) Read(_ context.Context, sub *driver.Subscription) error {
	batches := l.broker.caps.MaxDeliveries > 0
	if batches {
		sub.BatchAcks(batchSize)
	}
	sub.OnHandBack(func(ctx context.Context, handles []any) (err error) {
		for _, h := range handles {
			l.Settle(ctx, []pluginapi.Verdict{{Handle: h, Kind: core.VerdictRequeue}}, func(_ int, e error) { err = errors.Join(err, e) })
		}
		return err
	})
	return sub.Poll(func(ctx context.Context, room pluginapi.Room) error {
		if err := l.Ping(ctx); err != nil {
			return err
		}
		if batches {
			room.Messages = min(room.Messages, batchSize)
		}
		if deliveries := l.broker.fetch(room.Messages + l.excess); len(deliveries) > 0 {
			sub.Put(deliveries...)
		} else {
			sleep(ctx, pollInterval)
		}
		return nil
	})
}

func (l *link) Settle(_ context.Context, verdicts []pluginapi.Verdict, fail func(int, error)) {
	lost := make(map[string]bool) // by key
	for i, v := range verdicts {
		key := v.Handle.(handle).key
		switch {
		case l.has(cutOff):
			fail(i, errCutOff)
		case v.Kind == core.VerdictExtend && l.has(failsExtensions):
			fail(i, errThrottled)
		case v.Kind == core.VerdictAck && (lost[key] || l.losesThisAck()):
			lost[key] = true
			fail(i, errThrottled)
		case l.has(losesReplies):
			l.broker.settle(v)
			fail(i, errCutOff)
		default:
			fail(i, l.broker.settle(v))
		}
	}
}

func (l *link) losesThisAck() bool {
	loses := l.has(losesAcks)
	l.mu.Lock()
	defer l.mu.Unlock()
	l.acks++
	return loses && l.acks%2 == 1
}

func (l *link) Send(_ context.Context, msgs []pluginapi.Outgoing, done func(int, pluginapi.Receipt)) {
	for i := range msgs {
		done(i, pluginapi.Refused(&core.Fault{Code: core.FaultUnsupported, Message: "only the test publishes"}))
	}
}

func (l *link) Close(context.Context) error { return nil }

// sleep reports whether d has passed before ctx has ended.
func sleep(ctx context.Context, d time.Duration) bool {
	select {
	case <-time.After(d):
	case <-ctx.Done():
	}
	return ctx.Err() == nil
}
