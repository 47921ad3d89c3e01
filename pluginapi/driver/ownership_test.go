// SPDX-License-Identifier: Apache-2.0

package driver_test

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/pluginapi"
	"github.com/longshore-go/longshore/pluginapi/driver"
)

// plainQueue has no requeue. With one, the driver would wrap the subscription and hide its optional interfaces.
var plainQueue = core.Capabilities{Ack: core.AckSingle, Unsettled: core.UnsettledOnDisconnect}

// beginHandover starts a handover of scope "a". The test acts as the host, and ends the handover by sending
// on the returned channel. The returned function waits for the result of HandOver.
func (b *broker) beginHandover() (host chan<- error, wait func() error) {
	finished, result := make(chan error), make(chan error, 1)
	b.sub.(pluginapi.HandoverRequester).SetHandoverFunc(func(ctx context.Context, scopes []string) error {
		b.record("hand over %v", scopes)
		select {
		case err := <-finished:
			return err
		case <-ctx.Done():
			return ctx.Err()
		}
	})
	reading := b.reading
	go func() { result <- reading.HandOver(b.t.Context(), "a") }()
	synctest.Wait()
	return finished, func() error { return <-result }
}

func TestHandOverSettlesUntilTheHostIsDoneAndThenRevokes(t *testing.T) {
	for _, want := range []error{nil, context.DeadlineExceeded} {
		run(t, plainQueue, func(t *testing.T, b *broker) {
			b.deliver("a1", "a2", "b1")
			host, wait := b.beginHandover()
			b.settle(ack, "a1", done)
			b.wantCalls("hand over [a]", "ack a1")
			host <- want
			if err := wait(); !errors.Is(err, want) {
				t.Errorf("got %v, want %v", err, want)
			}
			b.settle(ack, "a2", stale)
			b.settle(ack, "b1", done)
			b.wantReceive(wide, "void a, returns true")
			b.deliver("a2") // the scope is assigned to this consumer again
		})
	}
}

func TestHandOverWithholdsBufferedAndLateMessages(t *testing.T) {
	run(t, plainQueue, func(t *testing.T, b *broker) {
		b.fetches <- put("a1", "a2", "b1")
		b.wantReceive(pluginapi.Room{Messages: 1, Bytes: 100}, "a1")
		host, wait := b.beginHandover()
		b.wantReceive(wide, "b1")
		b.fetches <- put("a3") // simulates a fetch that began before the handover
		b.fetches <- put("a4", "b2")
		b.wantReceive(wide, "b2")
		host <- nil
		if err := wait(); err != nil {
			t.Error(err)
		}
	})
}

func TestHandOverKeepsMessagesThatWouldBeLost(t *testing.T) {
	run(t, socket, func(t *testing.T, b *broker) {
		b.fetches <- put("a1", "a2")
		b.wantReceive(pluginapi.Room{Messages: 1, Bytes: 100}, "a1")
		b.beginHandover()
		b.wantCalls()
		b.wantReceive(wide, "void a, returns true", "a2")
	})
}

func TestHandOverEndsWithItsRead(t *testing.T) {
	run(t, plainQueue, func(t *testing.T, b *broker) {
		b.deliver("a1")
		_, wait := b.beginHandover()
		b.reading.Fail(errBroken)
		if err := wait(); !errors.Is(err, context.Canceled) {
			t.Errorf("got %v, want context.Canceled", err)
		}
		time.Sleep(time.Minute)
		b.receive(wide) // discard the void
		b.deliver("a1")
	})
}

func confirmAfterASecond(context.Context) (time.Duration, error) {
	time.Sleep(time.Second)
	return time.Minute, nil
}

func (b *broker) wantOwnership(want time.Duration) {
	b.t.Helper()
	got, err := b.sub.(pluginapi.OwnershipConfirmer).ConfirmOwnership(b.t.Context())
	if got != want || (err == nil) != (want > 0) {
		b.t.Errorf("got ownership for %v and error %v, want %v or else an error", got, err, want)
	}
}

func TestOwnershipIsUnconfirmedUntilReceiveHasReturnedTheVoid(t *testing.T) {
	runConfirming(t, plainQueue, confirmAfterASecond, func(_ *testing.T, b *broker) {
		b.deliver("a1")
		b.wantOwnership(time.Minute)
		time.AfterFunc(time.Millisecond, func() { b.reading.Revoke("a") })
		b.wantOwnership(0)
		b.wantReceive(wide, "void a, returns true")
		b.wantOwnership(time.Minute)
	})
}

func TestOwnershipIsUnconfirmedWhileReadRestarts(t *testing.T) {
	runConfirming(t, plainQueue, confirmAfterASecond, func(_ *testing.T, b *broker) {
		b.set(&b.dialErr, errBroken)
		reading := b.reading
		time.AfterFunc(time.Millisecond, func() { reading.Fail(errBroken) })
		b.wantOwnership(0) // ownership is confirmed for 0 s, because Read fails during the call
		b.wantOwnership(0)
		b.set(&b.dialErr, nil)
		time.Sleep(time.Minute)
		b.wantOwnership(time.Minute)
	})
}

func TestOwnershipIsConfirmedOnlyWithOnConfirmAndWithoutLeases(t *testing.T) {
	check := func(t *testing.T, b *broker) {
		if _, ok := b.sub.(pluginapi.OwnershipConfirmer); ok {
			t.Error("the subscription confirms ownership")
		}
	}
	run(t, plainQueue, check)
	runConfirming(t, leased, confirmAfterASecond, check)
}

// runKeyed is like run, on a broker that locks keys with leases of a minute.
func runKeyed(t *testing.T, test func(*testing.T, *broker)) {
	caps := leased
	caps.OrdersKeys = true
	runWith(t, caps, func(b *broker) { b.keepOrder = true }, test)
}

var extendByAMinute = pluginapi.Verdict{Kind: core.VerdictExtend, Hold: time.Minute}

func TestLockedKeysAreOwnedUntilTheFirstLeaseCanEnd(t *testing.T) {
	runKeyed(t, func(_ *testing.T, b *broker) {
		b.wantOwnership(54 * time.Second)
		b.deliver("a1", "b1")
		time.Sleep(20 * time.Second)
		b.settleGate = make(chan struct{})
		time.AfterFunc(10*time.Second, func() { close(b.settleGate) })
		b.settle(extendByAMinute, "a1", pluginapi.ResultDone)
		b.wantOwnership(24 * time.Second)
		b.sub.(pluginapi.Releaser).Release([]any{b.handles["b1"]})
		b.wantOwnership(50 * time.Second) // the lease counts from when the extension was requested
		time.Sleep(50 * time.Second)
		b.wantOwnership(0)
	})
}

func TestStaleOrLateExtensionOfALockedKeyVoidsItsDelivery(t *testing.T) {
	runKeyed(t, func(_ *testing.T, b *broker) {
		b.deliver("a1", "b1")
		b.set(&b.settleErr, driver.ErrStale)
		b.settle(extendByAMinute, "a1", pluginapi.ResultStale)
		b.wantOwnership(0)
		b.wantReceive(wide, "void a1, returns true")

		b.set(&b.settleErr, nil)
		time.Sleep(55 * time.Second)
		b.settle(extendByAMinute, "b1", pluginapi.ResultDone)
		b.wantReceive(wide, "void b1, returns true")
		b.wantOwnership(54 * time.Second)
	})
}

func TestExpiredLeaseVoidsTheLaterDeliveriesOfItsKey(t *testing.T) {
	runKeyed(t, func(_ *testing.T, b *broker) {
		b.deliver("a1", "a2", "b1", "a3", "a4")
		time.Sleep(30 * time.Second)
		for _, payload := range []string{"a1", "b1", "a3", "a4"} {
			b.settle(extendByAMinute, payload, pluginapi.ResultDone)
		}
		time.Sleep(30 * time.Second)
		b.wantReceive(wide, "void a2a3a4, returns true")
	})
}

func TestRedeliveryOfALockedKeyVoidsOnlyTheEarlierDeliveries(t *testing.T) {
	runKeyed(t, func(_ *testing.T, b *broker) {
		b.deliver("a1", "a2", "a3")
		b.fetches <- put("a1", "a2")
		b.wantReceive(wide, "void a1a2a3, returns true", "a1", "a2")
	})
}
