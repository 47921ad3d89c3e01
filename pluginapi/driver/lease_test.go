// SPDX-License-Identifier: Apache-2.0

package driver_test

import (
	"context"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/pluginapi"
	"github.com/longshore-go/longshore/pluginapi/driver"
)

func TestAckInAnOutageIsResentOnlyIfItsHandleOutlivesTheSession(t *testing.T) {
	for _, tt := range []struct {
		caps   core.Capabilities
		result pluginapi.ResultStatus
		calls  []string
	}{{leased, done, []string{"ack a1", "reject a2"}}, {queue, stale, nil}} {
		run(t, tt.caps, func(t *testing.T, b *broker) {
			b.deliver("a1", "a2")
			b.set(&b.dialErr, errBroken)
			b.reading.Fail(errBroken)
			time.Sleep(time.Second)
			b.settle(ack, "a1", tt.result)
			b.settle(pluginapi.Verdict{Kind: core.VerdictReject}, "a2", tt.result)
			time.Sleep(2 * leased.MaxHold)
			b.set(&b.dialErr, nil)
			time.Sleep(time.Minute)
			b.forget("read ends", "close", "dial", "read")
			b.wantCalls(tt.calls...)
		})
	}
}

func TestRedeliveryIsAckedUnseenIfResendsKeepFailing(t *testing.T) {
	run(t, leased, func(t *testing.T, b *broker) {
		b.deliver("a1")
		b.set(&b.settleErr, errBroken)
		b.settle(ack, "a1", done)
		time.Sleep(time.Minute)
		b.wantCalls(slices.Repeat([]string{"ack a1"}, 11)...)
		b.set(&b.settleErr, nil)
		b.fetches <- put("a1", "a2")
		b.wantReceive(wide, "a2")
		b.wantCalls("ack a1")
	})
}

func TestOtherVerdictsDoNotUseUpTheResendsOfAnAck(t *testing.T) {
	run(t, leased, func(t *testing.T, b *broker) {
		b.set(&b.settleErr, errBroken)
		var acks []string
		for _, key := range "abcdefghijkl" {
			name := string(key) + "1"
			b.deliver(name)
			b.settle(ack, name, done)
			acks = append(acks, "ack "+name)
		}
		b.forget(acks...)
		b.set(&b.settleErr, nil)
		time.Sleep(2 * time.Second)
		b.wantCalls(acks...)
	})
}

func TestLostAckDoesNotRemoveANewMessageWithTheSameIdentity(t *testing.T) {
	for attempt, recreate := range []func(*driver.Subscription){(*driver.Subscription).SourceLost, func(*driver.Subscription) {}} {
		run(t, leased, func(t *testing.T, b *broker) {
			b.deliver("a1")
			b.set(&b.settleErr, errBroken)
			b.settle(ack, "a1", done)
			recreate(b.reading)
			b.fetches <- func(sub *driver.Subscription) error {
				sub.Put(pluginapi.Delivery{Identity: []byte("a1"), Attempt: uint32(attempt), Message: text("new")})
				return nil
			}
			b.wantReceive(wide, "new")
		})
	}
}

func TestShutdownHandsBackReleasedUnstartedAndBufferedMessagesInOrder(t *testing.T) {
	setup := func(b *broker) {
		b.onRead = func(sub *driver.Subscription) {
			sub.OnHandBack(func(_ context.Context, handles []any) error {
				b.record("hand back %v", handles)
				return nil
			})
		}
	}
	runWith(t, leased, setup, func(t *testing.T, b *broker) {
		b.deliver("expired")
		b.sub.(pluginapi.Releaser).Release([]any{b.handles["expired"]})
		time.Sleep(leased.MaxHold + time.Second)
		b.deliver("acked", "released", "delayed")
		b.fetches <- put("unstarted", "buffered")
		b.wantReceive(pluginapi.Room{Messages: 1, Bytes: 100}, "unstarted")
		b.settle(ack, "acked", done)
		b.sub.(pluginapi.Releaser).Release([]any{b.handles["released"]})
		b.sub.(pluginapi.Finisher).Finish(t.Context(), []any{b.handles["delayed"]})
		time.Sleep(leased.MaxHold)
		b.wantCalls("ack acked", "hand back [released unstarted buffered]")
	})
}

// runOrdered is like run, for a subscription that restores key order. The test sets the broker's
// count of unacked messages.
func runOrdered(t *testing.T, test func(b *broker, unacked *atomic.Int64)) {
	var unacked atomic.Int64
	setup := func(b *broker) {
		b.keepOrder = true
		b.onRead = func(sub *driver.Subscription) {
			sub.OnUnacked(func(context.Context) (int, error) { return int(unacked.Load()), nil })
		}
	}
	runWith(t, leased, setup, func(_ *testing.T, b *broker) { test(b, &unacked) })
}

func TestLaterMessagesWaitForALostDelivery(t *testing.T) {
	runOrdered(t, func(b *broker, unacked *atomic.Int64) {
		b.deliver("a1")
		unacked.Store(3)
		b.reading.Skipped(true)
		b.fetches <- put("a3")
		b.wantReceive(wide)
		b.fetches <- put("a2")
		b.wantReceive(wide, "a2", "a3")
	})
}

func TestDueRedeliveryOfAHeldBackMessageArrivesBeforeTheHostGetsIt(t *testing.T) {
	redeliver := func(payload string) fetch {
		return func(sub *driver.Subscription) error {
			sub.Put(pluginapi.Delivery{Handle: payload, Identity: []byte(payload), Attempt: 2, Message: text(payload)})
			return nil
		}
	}
	runOrdered(t, func(b *broker, unacked *atomic.Int64) {
		unacked.Store(2)
		b.fetches <- put("a2") // a2 arrives so late that its lease has already expired at the broker
		b.fetches <- redeliver("a1")
		b.fetches <- redeliver("a2")
		b.wantReceive(wide, "void , returns true") // voids the first delivery of a2, which the host never saw
		b.wantReceive(wide, "a1", "a2")
		b.wantReceive(wide)
		b.settle(ack, "a1", done)
		b.settle(ack, "a2", done)
	})
}

func TestWaitForALostDeliveryEndsAfterItsLease(t *testing.T) {
	runOrdered(t, func(b *broker, unacked *atomic.Int64) {
		unacked.Store(2)
		b.fetches <- put("a2")
		began := time.Now()
		for len(b.receive(wide)) == 0 && time.Since(began) < time.Hour {
			b.forget("extend a2")
		}
		if got := time.Since(began); got < leased.MaxHold || got > leased.MaxHold+3*time.Second {
			b.t.Errorf("waited for %v, want just over the lease of %v", got, leased.MaxHold)
		}
	})
}

func TestWaitForLostDeliveriesContinuesWhileALateBrokerRedeliversThem(t *testing.T) {
	runOrdered(t, func(b *broker, unacked *atomic.Int64) {
		late := []string{"a1", "a2", "a3", "a4", "a5", "a6", "a7", "a8"}
		unacked.Store(int64(len(late)) + 1)
		time.Sleep(leased.MaxHold / 2)
		b.fetches <- put("a9")
		time.Sleep(leased.MaxHold / 2)
		for _, payload := range late {
			b.wantReceive(wide) // takes a second, in which a probe returns nothing
			b.fetches <- put(payload)
		}
		b.wantReceive(wide, append(late, "a9")...)
	})
}

func TestNothingWaitsForTheMessagesOfAnotherConsumer(t *testing.T) {
	runOrdered(t, func(b *broker, unacked *atomic.Int64) {
		unacked.Store(100)
		b.reading.Skipped(false)
		b.deliver("a2")
		b.reading.Skipped(true)
		b.deliver("a4")
	})
}

func TestOneExpiredLeaseMakesTheLaterMessagesRunAgain(t *testing.T) {
	runOrdered(t, func(b *broker, unacked *atomic.Int64) {
		b.deliver("a1")
		time.Sleep(leased.MaxHold / 2)
		b.deliver("a2")
		unacked.Store(2)
		time.Sleep(leased.MaxHold / 2)
		b.wantReceive(wide, "void a1a2, returns true")
		b.settle(ack, "a2", stale)
		b.fetches <- put("a2")
		b.fetches <- put("a1")
		b.wantReceive(wide, "a1", "a2")
	})
}

func TestKeyOrderSurvivesAnAckThatIsLostWithoutAnError(t *testing.T) {
	runOrdered(t, func(b *broker, _ *atomic.Int64) {
		b.deliver("a1")
		b.settle(ack, "a1", done)
		b.fetches <- put("a1")
		b.wantReceive(wide)
		b.wantCalls("ack a1", "ack a1")
	})
}

func TestFailedExtensionsAreLoggedOnceInALease(t *testing.T) {
	run(t, leased, func(t *testing.T, b *broker) {
		b.deliver("a1", "a2")
		b.set(&b.settleErr, errBroken)
		b.settle(extendByAMinute, "a1", pluginapi.ResultFailed)
		b.settle(extendByAMinute, "a2", pluginapi.ResultFailed)
		if lines := b.log.Lines("WARN", "not extended", errBroken.Error()); len(lines) != 1 {
			t.Errorf("got %q, want one warning", lines)
		}
	})
}
