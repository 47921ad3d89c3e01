// SPDX-License-Identifier: Apache-2.0

package driver_test

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"
	"github.com/google/go-cmp/cmp/cmpopts"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/internal/testkit/leaktest"
	"github.com/longshore-go/longshore/internal/testkit/logtest"
	"github.com/longshore-go/longshore/pluginapi"
	"github.com/longshore-go/longshore/pluginapi/driver"
)

func TestMain(m *testing.M) { leaktest.Main(m) }

// The capabilities of a queue, a consumer group, a broker with leases, and a socket.
var (
	queue  = core.Capabilities{Ack: core.AckSingle, Requeue: core.RequeueNow, Unsettled: core.UnsettledOnDisconnect}
	group  = core.Capabilities{Ack: core.AckCumulative, Unsettled: core.UnsettledOnRebalance, Order: core.OrderPerScope, FansOut: true}
	leased = core.Capabilities{Ack: core.AckSingle, Requeue: core.RequeueDelayed, MaxHold: time.Minute, Extend: true, Unsettled: core.UnsettledOnTimeout}
	socket = core.Capabilities{}
)

var (
	wide         = pluginapi.Room{Messages: 1 << 16, Bytes: 1 << 30}
	errBroken    = errors.New("connection reset")
	errWrongType = errors.New("wrong type") // the fake's Read returns this error as a fault
)

// broker is a scripted Session that records its calls. The test calls the driver as the SDK would.
type broker struct {
	t       *testing.T
	conn    pluginapi.Conn
	sub     pluginapi.Subscription
	fetches chan fetch
	handles map[string]any // the latest delivery's handle, by payload

	// Set these before the call that they affect, while the other goroutines are idle.
	dialErr, readErr, pingErr, settleErr error
	settleGate                           chan struct{} // Settle waits until it is closed
	maxHold                              time.Duration // if set, Read shortens the lease to this duration
	onCancel                             fetch         // runs when a fetch is canceled

	// Set these fields in the setup function of runWith.
	confirm       func(context.Context) (time.Duration, error) // the callback that Read passes to OnConfirm
	recordsDemand bool
	retriesReads  bool
	keepOrder     bool
	onRead        func(*driver.Subscription) // Read calls this hook before it calls Poll

	mu       sync.Mutex
	calls    []string
	reading  *driver.Subscription
	receipts []func(pluginapi.Receipt) // one done callback for each message passed to Send
	link     pluginapi.LinkState
	problem  error // the problem that the subscription last reported
	lost     pluginapi.LossCounter
	log      logtest.Log
}

// fetch is the behavior of one fetch, that is, one call of the callback that Read passes to Poll.
type fetch func(*driver.Subscription) error

// run calls test in a synctest bubble, with a connected endpoint and one open subscription.
func run(t *testing.T, caps core.Capabilities, test func(*testing.T, *broker)) {
	runConfirming(t, caps, nil, test)
}

// runConfirming is like the function run, but also registers confirm with OnConfirm.
func runConfirming(t *testing.T, caps core.Capabilities, confirm func(context.Context) (time.Duration, error), test func(*testing.T, *broker)) {
	runWith(t, caps, func(b *broker) { b.confirm = confirm }, test)
}

// runWith is like run, and calls setup before it connects.
func runWith(t *testing.T, caps core.Capabilities, setup func(*broker), test func(*testing.T, *broker)) {
	synctest.Test(t, func(t *testing.T) {
		b := &broker{t: t, fetches: make(chan fetch, 10), handles: map[string]any{}}
		setup(b)
		d := driver.Driver[struct{}]{
			Name: "test", Capabilities: caps, Publishing: core.Publishing{Headers: core.HeadersNativeText},
			RetriesReads: b.retriesReads,
			Dial: func(context.Context, driver.Endpoint[struct{}]) (driver.Session, error) {
				b.record("dial")
				return b, b.get(&b.dialErr)
			},
			CheckDestination: func(_ *struct{}, name string, _ *core.Publishing) error {
				if len(name) > 10 {
					return errors.New("name is too long")
				}
				return nil
			},
		}
		e, err := d.Transport().Configure(pluginapi.Settings{Lost: &b.lost, Logger: b.log.Logger()})
		if err != nil {
			t.Fatal(err)
		}
		if b.conn, err = e.Connect(t.Context(), nil); err != nil {
			t.Fatal(err)
		}
		defer b.close(time.Second)
		b.conn.(pluginapi.LinkReporter).ReportLink(func(s pluginapi.LinkState) {
			b.mu.Lock()
			defer b.mu.Unlock()
			b.link = s
		})
		if b.sub, err = b.conn.Subscribe(t.Context(), pluginapi.Registration{Name: "in", KeepOrder: b.keepOrder}); err != nil {
			t.Fatal(err)
		}
		defer b.sub.Close(t.Context())
		b.sub.(pluginapi.ProblemReporter).ReportProblem(func(err error) { b.set(&b.problem, err) })
		b.wantCalls("dial", "read")
		test(t, b)
	})
}

func (b *broker) close(limit time.Duration) {
	ctx, cancel := context.WithTimeout(context.Background(), limit)
	defer cancel()
	b.conn.Close(ctx)
}

func (b *broker) set(field *error, err error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	*field = err
}

func (b *broker) get(field *error) error {
	b.mu.Lock()
	defer b.mu.Unlock()
	return *field
}

func (b *broker) record(format string, args ...any) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.calls = append(b.calls, fmt.Sprintf(format, args...))
}

func (b *broker) Read(_ context.Context, sub *driver.Subscription) error {
	b.record("read")
	if err := b.get(&b.readErr); err != nil {
		return err
	}
	b.mu.Lock()
	b.reading = sub
	if b.maxHold != 0 {
		sub.Capabilities.MaxHold = b.maxHold
	}
	b.mu.Unlock()
	defer b.record("read ends")
	sub.OnConfirm(b.confirm)
	if b.onRead != nil {
		b.onRead(sub)
	}
	if b.recordsDemand {
		sub.OnDemand(func(wanted bool) error { b.record("wanted %v", wanted); return nil })
	}
	sub.OnSeek(func(context.Context, pluginapi.Position) error { b.record("seek"); return nil })
	err := sub.Poll(func(ctx context.Context, _ pluginapi.Room) error {
		select {
		case f := <-b.fetches:
			return f(sub)
		case <-ctx.Done():
			if b.onCancel != nil {
				b.onCancel(sub)
			}
			return ctx.Err()
		}
	})
	if errors.Is(err, errWrongType) {
		return &core.Fault{Code: core.FaultConflict, Message: err.Error()}
	}
	return err
}

func (b *broker) Settle(_ context.Context, vs []pluginapi.Verdict, fail func(int, error)) {
	if b.settleGate != nil {
		<-b.settleGate
	}
	for i, v := range vs {
		b.record("%v %v", v.Kind, v.Handle)
		fail(i, b.get(&b.settleErr))
	}
}

func (b *broker) Send(_ context.Context, msgs []pluginapi.Outgoing, done func(int, pluginapi.Receipt)) {
	for i, m := range msgs {
		b.record("send %s", m.Message.Payload)
		b.receipts = append(b.receipts, func(r pluginapi.Receipt) { done(i, r) })
	}
}

func (b *broker) Ping(context.Context) error  { return b.get(&b.pingErr) }
func (b *broker) Close(context.Context) error { b.record("close"); return nil }

// put returns a fetch that delivers messages. A payload's first letter is its scope and its key.
func put(payloads ...string) fetch {
	return func(sub *driver.Subscription) error {
		var batch []pluginapi.Delivery
		for _, p := range payloads {
			m := core.Message{Payload: []byte(p)}
			if sub.Capabilities.OrdersKeys {
				m.Headers = core.Headers{{Name: "partition-key", Value: []byte(p[:1])}}
			}
			batch = append(batch, pluginapi.Delivery{Handle: p, Scope: p[:1], Identity: []byte(p), Message: m})
		}
		sub.Put(batch...)
		return nil
	}
}

func failWith(err error) fetch { return func(*driver.Subscription) error { return err } }

// receive calls Receive for up to a second, and describes the batch.
func (b *broker) receive(room pluginapi.Room) (events []string) {
	ctx, cancel := context.WithTimeout(b.t.Context(), time.Second)
	defer cancel()
	batch, err := b.sub.Receive(ctx, room)
	for _, v := range batch.Voids {
		what := v.Scope
		if v.All {
			what = "all"
		}
		for _, h := range v.Handles {
			for payload, known := range b.handles {
				if h == known {
					what += payload
				}
			}
		}
		events = append(events, fmt.Sprintf("void %s, returns %v", what, v.Returns))
	}
	for _, d := range batch.Deliveries {
		b.handles[string(d.Message.Payload)] = d.Handle
		events = append(events, string(d.Message.Payload))
	}
	if err != nil && ctx.Err() == nil {
		events = append(events, "end: "+err.Error())
	}
	return events
}

// deliver makes the broker return the messages, and checks that Receive passes them on.
func (b *broker) deliver(payloads ...string) {
	b.t.Helper()
	b.fetches <- put(payloads...)
	b.wantReceive(wide, payloads...)
}

func (b *broker) wantReceive(room pluginapi.Room, want ...string) {
	b.t.Helper()
	if diff := cmp.Diff(b.receive(room), want, cmpopts.EquateEmpty()); diff != "" {
		b.t.Fatalf("Receive (-got +want):\n%s", diff)
	}
}

// wantCalls checks the session's calls since the last check.
func (b *broker) wantCalls(want ...string) {
	b.t.Helper()
	synctest.Wait()
	b.mu.Lock()
	got := b.calls
	b.calls = nil
	b.mu.Unlock()
	if diff := cmp.Diff(got, want, cmpopts.EquateEmpty()); diff != "" {
		b.t.Fatalf("calls (-got +want):\n%s", diff)
	}
}

// wantLink checks the reason reported for the link being down. An empty reason means that the link must be up.
func (b *broker) wantLink(reason string) {
	b.t.Helper()
	synctest.Wait()
	b.mu.Lock()
	defer b.mu.Unlock()
	if want := (pluginapi.LinkState{Up: reason == "", Reason: reason}); b.link != want {
		b.t.Errorf("got link %+v, want %+v", b.link, want)
	}
}

// wantProblem checks the error that the subscription last reported. nil means that it must be healthy.
func (b *broker) wantProblem(want error) {
	b.t.Helper()
	synctest.Wait()
	if got := b.get(&b.problem); !errors.Is(got, want) {
		b.t.Errorf("got problem %v, want %v", got, want)
	}
}

func (b *broker) settle(v pluginapi.Verdict, payload string, want pluginapi.ResultStatus) {
	b.t.Helper()
	v.Handle = b.handles[payload]
	if got := b.sub.Settle(b.t.Context(), []pluginapi.Verdict{v})[0]; got.Status != want {
		b.t.Errorf("%v of %s: got %v (%v), want %v", v.Kind, payload, got.Status, got.Fault, want)
	}
}

var (
	ack     = pluginapi.Verdict{Kind: core.VerdictAck}
	requeue = pluginapi.Verdict{Kind: core.VerdictRequeue}
)

// publish sends messages and returns a function that describes their receipts so far.
func (b *broker) publish(msgs ...core.Message) func() []string {
	out := make([]pluginapi.Outgoing, len(msgs))
	for i, m := range msgs {
		out[i].Message = m
	}
	receipts := make([]string, len(msgs))
	b.conn.Publish(b.t.Context(), out, func(i int, r pluginapi.Receipt) {
		receipts[i] += r.Status.String()
		if r.Fault != nil {
			receipts[i] += fmt.Sprintf(" %v, transient %v", r.Fault.Code, r.Fault.Transient)
		}
	})
	return func() []string {
		synctest.Wait()
		return receipts
	}
}

func text(payload string) core.Message { return core.Message{Name: "out", Payload: []byte(payload)} }

func wantReceipts(t *testing.T, receipts func() []string, want ...string) {
	t.Helper()
	if diff := cmp.Diff(receipts(), want); diff != "" {
		t.Errorf("receipts (-got +want):\n%s", diff)
	}
}

// forget removes the given calls from b.calls. Use it for calls whose order varies between runs.
func (b *broker) forget(calls ...string) {
	synctest.Wait()
	b.mu.Lock()
	defer b.mu.Unlock()
	b.calls = slices.DeleteFunc(b.calls, func(c string) bool { return slices.Contains(calls, c) })
}
