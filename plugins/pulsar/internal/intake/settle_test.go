// SPDX-License-Identifier: Apache-2.0

package intake_test

import (
	"context"
	"fmt"
	"runtime"
	"strings"
	"testing"
	"testing/synctest"
	"time"
	"weak"

	lib "github.com/apache/pulsar-client-go/pulsar"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/pluginapi"
	"github.com/longshore-go/longshore/plugins/pulsar/internal/intake"
)

const (
	ackTimeout = time.Minute
	batchWait  = time.Second
)

var (
	shared  = core.Capabilities{Ack: core.AckSingle, Counts: core.CountNative}
	ordered = core.Capabilities{Ack: core.AckSingle, Rewinds: true}
	plenty  = pluginapi.Room{Messages: 100, Bytes: 1 << 20}
)

// fixture is an Intake connected to a modelServer, in a synctest bubble.
type fixture struct {
	*intake.Intake
	t      *testing.T
	server *modelServer
	names  map[any]string // maps each delivery's handle to its "entry:index" name
}

// run publishes entries of the given sizes, then calls the test function.
func run(t *testing.T, profile core.Capabilities, sizes []int32, test func(*testing.T, *fixture)) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		f := &fixture{intake.New(intake.Config{Profile: profile, BatchWait: batchWait}), t, newModelServer(nil, !profile.Rewinds, true), map[any]string{}}
		f.server.lane = f.NewLane(t.Context(), f.server)
		for _, size := range sizes {
			f.server.publish(size)
		}
		test(t, f)
	})
}

// runBoth runs a one-message test twice: on a shared subscription and on an ordered one.
func runBoth(t *testing.T, timeout time.Duration, test func(*testing.T, *fixture)) {
	for name, profile := range map[string]core.Capabilities{"shared": shared, "ordered": ordered} {
		profile.MaxHold = timeout
		t.Run(name, func(t *testing.T) { run(t, profile, []int32{1}, test) })
	}
}

// expect checks which deliveries and voids are ready now, and returns the deliveries' handles. The expected
// string lists a delivery as "entry:index", and a void as "-entry:index".
func (f *fixture) expect(want string) (handles []any) {
	f.t.Helper()
	ctx, cancel := context.WithCancel(f.t.Context())
	cancel()
	var got []string
	for range 2 { // the first Receive can cause a nack, and the second then gets the redelivery
		synctest.Wait()
		f.server.send(plenty.Messages)
		f.server.arrive()
		b, _ := f.Receive(ctx, plenty)
		for _, v := range b.Voids {
			for _, h := range v.Handles {
				got = append(got, "-"+f.names[h])
			}
		}
		for _, d := range b.Deliveries {
			f.names[d.Handle] = strings.TrimPrefix(string(d.Message.Payload), "7:")
			got, handles = append(got, f.names[d.Handle]), append(handles, d.Handle)
		}
	}
	if got := strings.Join(got, " "); got != want {
		f.t.Fatalf("got %q, want %q", got, want)
	}
	return handles
}

// expectAfter checks that the expected deliveries and voids become ready after exactly d.
func (f *fixture) expectAfter(d time.Duration, want string) []any {
	f.t.Helper()
	time.Sleep(d - 1)
	f.expect("")
	time.Sleep(time.Nanosecond)
	return f.expect(want)
}

func (f *fixture) settle(kind core.VerdictKind, want pluginapi.ResultStatus, handles ...any) {
	f.t.Helper()
	for _, h := range handles {
		if got := f.Settle(f.t.Context(), []pluginapi.Verdict{{Handle: h, Kind: kind}})[0].Status; got != want {
			f.t.Errorf("%v of %s: got %v, want %v", kind, f.names[h], got, want)
		}
	}
}

func (f *fixture) ack(handles ...any) {
	f.t.Helper()
	f.settle(core.VerdictAck, pluginapi.ResultDone, handles...)
}

func (f *fixture) requeue(handles ...any) {
	f.t.Helper()
	f.settle(core.VerdictRequeue, pluginapi.ResultDone, handles...)
}

// finish acks the last deliveries, and checks that the server has all acks.
func (f *fixture) finish(handles ...any) {
	f.t.Helper()
	f.ack(handles...)
	f.expectAfter(2*ackTimeout, "")
	if !f.server.done() {
		f.t.Error("the server has unacked messages")
	}
}

func TestReceiveWakesAtTheAckTimeout(t *testing.T) {
	runBoth(t, ackTimeout, func(t *testing.T, f *fixture) {
		f.expect("0:0")
		began := time.Now()
		b, err := f.Receive(t.Context(), plenty)
		if took := time.Since(began); err != nil || len(b.Voids) != 1 || !b.Voids[0].Returns || took != ackTimeout {
			t.Errorf("got voids %v, %v after %v; want one that returns after %v", b.Voids, err, took, ackTimeout)
		}
	})
}

func TestLateAckCountsButLeavesTheRedeliveryToItsHandler(t *testing.T) {
	runBoth(t, ackTimeout, func(t *testing.T, f *fixture) {
		first := f.expect("0:0")
		second := f.expectAfter(ackTimeout, "-0:0 0:0")
		f.settle(core.VerdictRequeue, pluginapi.ResultStale, first...)
		f.AckLate(t.Context(), first)
		f.expect("")
		if !f.server.done() {
			t.Error("the server does not have the late ack")
		}
		f.finish(second...)
	})
}

func TestReleasedMessageReturnsAtTheAckTimeout(t *testing.T) {
	runBoth(t, ackTimeout, func(_ *testing.T, f *fixture) {
		first := f.expect("0:0")
		time.Sleep(time.Second)
		f.Release(first)
		f.finish(f.expectAfter(ackTimeout-time.Second, "0:0")...)
	})
}

func TestReleasedMessageWithoutAckTimeoutReturnsAtAReconnect(t *testing.T) {
	runBoth(t, 0, func(_ *testing.T, f *fixture) {
		f.Release(f.expect("0:0"))
		f.expectAfter(24*time.Hour, "")
		f.server.lose()
		f.server.join()
		f.finish(f.expect("0:0")...)
	})
}

func TestHoldSuspendsTheAckTimeout(t *testing.T) {
	runBoth(t, ackTimeout, func(_ *testing.T, f *fixture) {
		first := f.expect("0:0")
		f.Hold(first)
		f.expectAfter(2*ackTimeout, "")
		f.requeue(first...)
		f.finish(f.expect("0:0")...)
	})
}

func TestOrderedRetryRewindsLaterUnackedMessages(t *testing.T) {
	run(t, ordered, []int32{1, 1, 3, 1}, func(_ *testing.T, f *fixture) {
		ds := f.expect("0:0 1:0 2:0 2:1 2:2 3:0")
		f.ack(ds[3])
		f.requeue(ds[1])
		f.finish(append(f.expect("-2:0 -2:2 -3:0 1:0 2:0 2:2 3:0"), ds[0])...)
	})
}

func TestRewindSkipsHeldMessages(t *testing.T) {
	run(t, ordered, []int32{1, 1, 1, 1}, func(_ *testing.T, f *fixture) {
		ds := f.expect("0:0 1:0 2:0 3:0")
		f.Hold(ds[2:3])
		f.requeue(ds[1], ds[3], ds[0]) // requeueing ds[1] also redelivers the later ds[3], so the second requeue is redundant
		again := f.expect("0:0 1:0 3:0")
		f.requeue(ds[2])
		f.finish(append(f.expect("-3:0 2:0 3:0"), again[:2]...)...)
	})
}

// Each nack raises the redelivery count of the whole batch, so separate nacks would waste attempts.
func TestFailuresOfABatchShareOneNack(t *testing.T) {
	run(t, shared, []int32{3}, func(t *testing.T, f *fixture) {
		ds := f.expect("0:0 0:1 0:2")
		f.requeue(ds[0])
		f.expectAfter(batchWait/2, "")
		f.requeue(ds[1])
		f.ack(ds[2])
		f.finish(f.expect("0:0 0:1")...)
		if f.server.nacks != 1 {
			t.Errorf("got %d nacks, want 1", f.server.nacks)
		}
	})
}

func TestRetryWaitsBrieflyForTheRestOfItsBatch(t *testing.T) {
	run(t, shared, []int32{3}, func(_ *testing.T, f *fixture) {
		ds := f.expect("0:0 0:1 0:2")
		f.requeue(ds[1])
		f.finish(append(f.expectAfter(batchWait, "0:1"), ds[0], ds[2])...)
	})
}

func TestHeldMessageDoesNotKeepItsBuffer(t *testing.T) {
	for _, profile := range []core.Capabilities{shared, ordered} {
		run(t, profile, nil, func(t *testing.T, f *fixture) {
			buffer := make([]byte, 1<<20)
			alive := weak.Make(&buffer[0])
			f.server.lane.Add([]intake.Message{{
				ID: lib.NewMessageID(7, 0, 0, 0), Content: pluginapi.Delivery{Message: core.Message{Payload: fmt.Append(buffer[:0], "7:0:0")}},
			}})
			f.Hold(f.expect("0:0"))
			runtime.GC()
			if alive.Value() != nil {
				t.Errorf("the buffer is still referenced with Rewinds = %v", profile.Rewinds)
			}
			runtime.KeepAlive(f)
		})
	}
}
