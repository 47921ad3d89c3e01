// SPDX-License-Identifier: Apache-2.0

package engine

import (
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/internal/base/monitor"
	"github.com/longshore-go/longshore/internal/wire/frame"
	"github.com/longshore-go/longshore/internal/wire/transportpb"
)

const ordinaryCall = 10 * time.Millisecond

// newOrdinaryFixture returns a fixture that has measured a handler of 10 ms, and is idle.
func newOrdinaryFixture(t *testing.T, caps core.Capabilities, change ...func(*setup)) *fixture {
	t.Helper()
	b := newFixture(t, caps, sleeps, change...)
	b.flood(200, ordinaryCall, "10ms")
	time.Sleep(time.Minute)
	t.Cleanup(func() { time.Sleep(time.Minute) })
	return b
}

// ordinaryWindow is the window of that fixture.
const ordinaryWindow = 31

// backlog returns a message of 10 ms, and then n that take a second.
func backlog(n int, headers ...string) []frame.Delivery {
	return append([]frame.Delivery{message("10ms")}, slices.Repeat([]frame.Delivery{message("1s", headers...)}, n)...)
}

func (b *fixture) expectUnsettled(when string, want int) {
	b.t.Helper()
	synctest.Wait()
	if got := b.p.unsettled(); got != want {
		b.t.Errorf("%s: got %d unsettled messages, want %d", when, got, want)
	}
}

func TestOnlySourcesThatItCannotHarmGetAReserve(t *testing.T) {
	leased := core.Capabilities{Ack: core.AckSingle, Unsettled: core.UnsettledOnTimeout, MaxHold: time.Minute, Extend: true, Overcounts: true}
	refunds := leased
	refunds.Refunds = true
	locksKeys, shortLease := refunds, refunds
	locksKeys.OrdersKeys, shortLease.MaxHold = true, time.Second
	for name, tt := range map[string]struct {
		source core.Capabilities
		want   uint64
	}{
		"cumulative acks":        {core.Capabilities{Ack: core.AckCumulative, Unsettled: core.UnsettledOnRebalance}, 31},
		"leases with refunds":    {refunds, 31},
		"leases without refunds": {leased, 2},
		"short leases":           {shortLease, 2},
		"locks keys":             {locksKeys, 2},
		"no acks":                {kindU, 2},
		"no redelivery":          {core.Capabilities{Ack: core.AckSingle}, 2},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				if got := creditOf(newOrdinaryFixture(t, tt.source).p).Messages; got != tt.want {
					t.Errorf("got a window of %d, want %d", got, tt.want)
				}
			})
		})
	}
}

func TestHandlerThatIsSometimesVerySlowGetsNoReserve(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newFixture(t, kindA, sleeps)
		for range 10 {
			b.flood(1, time.Second, "20s")
			b.flood(20, time.Second, "10ms")
		}
		time.Sleep(time.Minute)
		if got := creditOf(b.p).Messages; got != 2 {
			t.Errorf("got a window of %d, want 2", got)
		}
	})
}

func TestFastAndSlowHandlersGetNoReserve(t *testing.T) {
	for call, want := range map[string]uint64{"500us": 4 + 40, "1ms": 4 + 20 + 32, "60ms": 4 + 20, "80ms": 4 + 1} {
		t.Run(call, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				b := newFixture(t, kindA, sleeps, func(s *setup) { s.o.Workers = 4 })
				b.flood(200, time.Second, call)
				time.Sleep(time.Minute)
				if got := creditOf(b.p).Messages; got != want {
					t.Errorf("got a window of %d, want %d", got, want)
				}
			})
		})
	}
}

func TestAcksWaitWhileTheWorkersHaveMessages(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newOrdinaryFixture(t, kindA, func(s *setup) { s.o.Workers = 2 })
		b.p.deliver(slices.Repeat([]frame.Delivery{message("10ms")}, 35)...) // fills the window
		time.Sleep(15 * ordinaryCall)
		b.expectUnsettled("with five messages left", 35)
		time.Sleep(2 * ordinaryCall)
		b.expectUnsettled("as the last message starts", 1)
	})
}

func TestAckWaitsFor200Milliseconds(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newOrdinaryFixture(t, kindA)
		b.p.deliver(backlog(ordinaryWindow - 1)...)
		time.Sleep(ordinaryCall + 199*time.Millisecond)
		b.expectUnsettled("after 199 ms", ordinaryWindow)
		time.Sleep(time.Millisecond)
		b.expectUnsettled("after 200 ms", ordinaryWindow-1)
	})
}

// The broker may have a lower limit, such as RabbitMQ's prefetch, and send nothing until it gets an ack.
func TestAckDoesNotWaitUnlessTheSourceFillsTheWindow(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newOrdinaryFixture(t, kindA)
		b.p.deliver(backlog(19)...)
		time.Sleep(ordinaryCall + monitor.LingerTime)
		b.expectUnsettled("after the first message", 19)
	})
}

func TestAckOfARedeliveredMessageDoesNotWait(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newOrdinaryFixture(t, kindA)
		messages := backlog(ordinaryWindow - 1)
		messages[0].Attempt = 2
		b.p.deliver(messages...)
		time.Sleep(ordinaryCall + monitor.LingerTime)
		b.expectUnsettled("after the first message", ordinaryWindow-1)
	})
}

func TestIdleWorkerSendsTheWaitingAcks(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newOrdinaryFixture(t, kindA, func(s *setup) { s.o.Workers, s.o.KeyHeader = 2, "key" })
		b.p.deliver(backlog(ordinaryWindow-1, "key", "hot")...)
		time.Sleep(ordinaryCall)
		b.expectUnsettled("after the first message", ordinaryWindow-1)
	})
}

func TestWaitingAcksAreSentWhenTheSourceNeedsThem(t *testing.T) {
	handover := &transportpb.Handover{Scopes: []string{"moving"}, Timeout: int64(time.Minute)}
	for name, event := range map[string]func(*fixture){
		"pause":    func(b *fixture) { b.consumer.Pause() },
		"shutdown": func(b *fixture) { b.consumer.StopIntake() },
		"handover": func(b *fixture) { b.p.respond(frame.SubscribeResponse{Handover: handover}) },
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				b := newOrdinaryFixture(t, kindA)
				messages := backlog(ordinaryWindow - 1)
				messages[0].Scope = "moving"
				b.p.deliver(messages...)
				time.Sleep(ordinaryCall)
				b.expectUnsettled("after the first message", ordinaryWindow)
				event(b)
				b.expectUnsettled("afterwards", ordinaryWindow-1)
			})
		})
	}
}
