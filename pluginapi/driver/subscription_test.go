// SPDX-License-Identifier: Apache-2.0

package driver_test

import (
	"context"
	"errors"
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/pluginapi"
	"github.com/longshore-go/longshore/pluginapi/driver"
)

const (
	done   = pluginapi.ResultDone
	stale  = pluginapi.ResultStale
	failed = pluginapi.ResultFailed
)

func TestFetchesOnlyForRoomAndBuffersTheExcess(t *testing.T) {
	run(t, queue, func(t *testing.T, b *broker) {
		b.fetches <- put("a1", "a2", "a3", "a4")
		b.fetches <- put("a5")
		b.wantReceive(pluginapi.Room{})
		if len(b.fetches) != 2 {
			t.Fatal("fetched without room")
		}
		b.wantReceive(pluginapi.Room{Messages: 1, Bytes: 100}, "a1")
		b.wantReceive(pluginapi.Room{Messages: 100, Bytes: 3}, "a2", "a3")
		synctest.Wait()
		if len(b.fetches) != 1 {
			t.Fatal("fetched although a message is buffered")
		}
		b.wantReceive(wide, "a4")
		b.wantReceive(wide, "a5")
	})
}

func TestFetchThatDoesNotBlockIsThrottled(t *testing.T) {
	run(t, queue, func(t *testing.T, b *broker) {
		fetches := 0
		var empty fetch
		empty = func(*driver.Subscription) error { fetches++; b.fetches <- empty; return nil }
		b.fetches <- empty
		b.wantReceive(wide)
		synctest.Wait()
		if fetches < 100 || fetches > 201 {
			t.Errorf("got %d fetches in a second, want about 200", fetches)
		}
	})
}

func TestDelayedRequeueReachesTheBrokerWhenDue(t *testing.T) {
	run(t, queue, func(t *testing.T, b *broker) {
		b.deliver("a1")
		b.settle(pluginapi.Verdict{Kind: core.VerdictRequeue, Delay: time.Minute}, "a1", done)
		time.Sleep(time.Minute - time.Nanosecond)
		b.wantCalls()
		time.Sleep(time.Nanosecond)
		b.wantCalls("requeue a1")
	})
}

func TestCommitNeverPassesAnUnackedMessage(t *testing.T) {
	run(t, group, func(t *testing.T, b *broker) {
		b.deliver("a1", "a2", "a3", "b1")
		for _, payload := range []string{"a3", "a2", "b1"} {
			b.settle(ack, payload, done)
		}
		b.wantCalls("ack b1")
		b.settle(ack, "a1", done)
		b.wantCalls("ack a3")
	})
}

func TestReadingPausesAtTheLimitOfUncommittedMessages(t *testing.T) {
	run(t, group, func(t *testing.T, b *broker) {
		var payloads []string
		for i := range 4096 {
			payloads = append(payloads, fmt.Sprint("a", i))
		}
		b.deliver(payloads...)
		for _, payload := range payloads[1:] {
			b.settle(ack, payload, done)
		}
		b.fetches <- put("a-next")
		b.wantReceive(wide)
		time.AfterFunc(time.Millisecond, func() { b.settle(ack, "a0", done) })
		b.wantReceive(wide, "a-next")
	})
}

func TestRevokeVoidsOneScopeAndItsBufferedMessages(t *testing.T) {
	run(t, group, func(t *testing.T, b *broker) {
		b.fetches <- put("a1", "b1", "a2", "b2")
		b.wantReceive(pluginapi.Room{Messages: 2, Bytes: 100}, "a1", "b1")
		b.reading.Revoke("a")
		b.settle(ack, "a1", stale) // the host has not seen the void yet
		b.wantReceive(wide, "void a, returns true", "b2")
		b.settle(ack, "b1", done)
		b.deliver("a1") // the scope is assigned to this consumer again
		b.settle(ack, "a1", done)
		b.wantCalls("ack b1", "ack a1")
	})
}

func TestRevokeWaitsForARunningSettle(t *testing.T) {
	run(t, group, func(t *testing.T, b *broker) {
		b.deliver("a1")
		b.settleGate = make(chan struct{})
		go b.settle(ack, "a1", done)
		synctest.Wait()
		go func() { b.reading.Revoke("a"); b.record("revoked") }()
		b.wantReceive(wide, "void a, returns true")
		close(b.settleGate)
		b.wantCalls("ack a1", "revoked")
	})
}

func TestLeaseExpiresUnlessExtendedOrSettled(t *testing.T) {
	run(t, leased, func(t *testing.T, b *broker) {
		b.deliver("a1", "a2", "a3")
		time.Sleep(30 * time.Second)
		b.settle(ack, "a1", done)
		b.settle(pluginapi.Verdict{Kind: core.VerdictExtend, Hold: 50 * time.Second}, "a2", done)
		time.Sleep(28 * time.Second)
		b.wantReceive(pluginapi.Room{})
		time.Sleep(time.Second)
		b.wantReceive(pluginapi.Room{}, "void a3, returns true")
		b.settle(requeue, "a3", stale)
		time.Sleep(20 * time.Second)
		b.wantReceive(pluginapi.Room{}, "void a2, returns true")
	})
}

func TestRedeliveryVoidsTheEarlierDeliveryAndALateAckVoidsTheLater(t *testing.T) {
	run(t, leased, func(t *testing.T, b *broker) {
		b.deliver("a1")
		first := b.handles["a1"]
		b.fetches <- put("a1")
		b.wantReceive(wide, "void a1, returns true", "a1")
		if got := b.sub.(pluginapi.LateAcker).AckLate(t.Context(), []any{first}); got[0].Status != done {
			t.Errorf("got %v for the late ack, want done", got)
		}
		b.wantReceive(wide, "void a1, returns false")
		b.wantCalls("ack a1")
	})
}

func TestSourceLostVoidsPermanently(t *testing.T) {
	run(t, leased, func(t *testing.T, b *broker) {
		b.deliver("a1")
		time.Sleep(time.Minute)
		b.wantReceive(wide, "void a1, returns true")
		b.deliver("a2")
		b.reading.SourceLost()
		b.wantReceive(wide, "void all, returns false")
		b.settle(ack, "a1", stale) // the ack is not sent, because a recreated stream could reuse the message's ID
		b.settle(ack, "a2", stale)
	})
}

func TestFailureVoidsAndStopsCommitsBeforeASlowFetchReturns(t *testing.T) {
	run(t, group, func(t *testing.T, b *broker) {
		b.deliver("a1")
		b.fetches <- func(sub *driver.Subscription) error {
			sub.Fail(&core.Fault{Transient: true})
			time.Sleep(time.Second / 2)
			put("a2")(sub)
			time.Sleep(time.Minute)
			return nil
		}
		b.wantReceive(wide, "void all, returns true")
		b.wantReceive(wide, "a2")
		b.settle(ack, "a2", stale) // the ack is stale, because committing a2 would also commit a1
		time.Sleep(time.Minute)
	})
}

func TestSettleErrors(t *testing.T) {
	refusal := &core.Fault{Code: core.FaultDenied, Message: "no"}
	for name, tt := range map[string]struct {
		caps    core.Capabilities
		verdict pluginapi.Verdict
		err     error
		want    pluginapi.ResultStatus
		calls   []string
	}{
		"ack that timed out is done":                  {leased, ack, &core.Fault{Code: core.FaultTimeout}, done, nil},
		"handle of an earlier session breaks nothing": {leased, requeue, errBroken, failed, nil},
		"a later commit may cover a stale one":        {group, ack, driver.ErrStale, done, nil},
		"refused commit starts Read again":            {group, ack, refusal, done, []string{"read"}},
		"stale":                                       {queue, ack, driver.ErrStale, stale, nil},
		"ack that may have arrived is done":           {queue, ack, errBroken, done, []string{"close", "dial", "read"}},
		"requeue that may have arrived fails":         {queue, requeue, errBroken, failed, []string{"close", "dial", "read"}},
		"refusal gets the message back with Read":     {queue, ack, refusal, failed, []string{"read"}},
		"refusal leaves the message to its lease":     {leased, ack, refusal, failed, nil},
	} {
		t.Run(name, func(t *testing.T) {
			run(t, tt.caps, func(t *testing.T, b *broker) {
				b.deliver("a1")
				b.set(&b.settleErr, tt.err)
				b.settle(tt.verdict, "a1", tt.want)
				time.Sleep(time.Second)
				b.forget("read ends", tt.verdict.Kind.String()+" a1")
				b.wantCalls(tt.calls...)
			})
		})
	}
}

func TestCommitsThatKeepFailingStartReadAgain(t *testing.T) {
	run(t, group, func(t *testing.T, b *broker) {
		b.deliver("a1", "a2", "a3")
		b.set(&b.settleErr, &core.Fault{Transient: true})
		b.settle(ack, "a1", done)
		time.Sleep(29 * time.Second)
		b.settle(ack, "a2", done)
		time.Sleep(time.Second)
		b.wantCalls("ack a1", "ack a2")
		b.settle(ack, "a3", done)
		b.wantCalls("ack a3", "read ends")
	})
}

func TestSeekDropsBufferedMessages(t *testing.T) {
	run(t, queue, func(t *testing.T, b *broker) {
		b.fetches <- put("a1", "a2")
		b.wantReceive(pluginapi.Room{Messages: 1, Bytes: 100}, "a1")
		if err := b.sub.(pluginapi.Seeker).Seek(t.Context(), pluginapi.Position{Kind: pluginapi.PositionBeginning}); err != nil {
			t.Fatal(err)
		}
		b.settle(ack, "a1", stale)
		b.deliver("a0")
		b.wantCalls("seek")
	})
}

func TestSourceWithoutRedeliveryHandsOverItsLastFetch(t *testing.T) {
	run(t, socket, func(t *testing.T, b *broker) {
		b.onCancel = put("a1", "a2")
		b.wantReceive(pluginapi.Room{Messages: 1, Bytes: 100}, "a1")
		b.sub.Close(t.Context())
		if got := b.lost.Total(); got != 1 {
			t.Errorf("got %d lost messages, want the one beyond the room", got)
		}
	})
}

func TestPermanentFaultEndsTheSubscription(t *testing.T) {
	for want, f := range map[string]fetch{
		"end: wrong type": failWith(errWrongType),
		"end: Read panicked: bug; the plugin's log has the stack": func(*driver.Subscription) error { panic("bug") },
	} {
		run(t, leased, func(t *testing.T, b *broker) {
			b.fetches <- f
			b.wantReceive(wide, want)
			b.wantCalls("read ends")
			b.wantLink("")
		})
	}
}

func TestErrorBeforeTheFirstPollFailsSubscribe(t *testing.T) {
	run(t, queue, func(t *testing.T, b *broker) {
		b.set(&b.readErr, &core.Fault{Code: core.FaultNotFound, Message: "no such queue"})
		_, err := b.conn.Subscribe(context.Background(), pluginapi.Registration{ID: 1, Name: "missing"})
		if f, ok := errors.AsType[*core.Fault](err); !ok || f.Code != core.FaultNotFound {
			t.Errorf("got %v, want the driver's fault", err)
		}
		b.wantLink("")
	})
}
