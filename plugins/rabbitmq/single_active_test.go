// SPDX-License-Identifier: Apache-2.0

//go:build integration

package rabbitmq_test

import (
	"context"
	"fmt"
	"testing"
	"time"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/pluginapi"
)

// singleActive runs test on each type of queue with a single active consumer. The queue holds n
// numbered messages.
func singleActive(t *testing.T, n int, test func(f *fixture, active, standby pluginapi.Subscription)) {
	t.Parallel()
	for _, queueType := range []string{"quorum", "classic"} {
		t.Run(queueType, func(t *testing.T) {
			f := newFixture(t)
			f.set.QueueType = queueType
			queue := f.queue("q", queueType, "x-single-active-consumer", true)
			active := f.subscribeAndAsk(queue)
			standby := f.subscribeAndAsk(queue)
			f.inject("", queue, numbered(n)...)
			test(f, active, standby)
		})
	}
}

// receiveNumbered receives the messages with numbers in the range [first, end), and returns an ack for each.
func (f *fixture) receiveNumbered(sub pluginapi.Subscription, first, end int) (acks []pluginapi.Verdict) {
	f.t.Helper()
	for i := first; i < end; i++ {
		d := f.receive(sub, 1)[0]
		if string(d.Message.Payload) != fmt.Sprint(i) {
			f.t.Fatalf("got message %s, want %d", d.Message.Payload, i)
		}
		acks = append(acks, pluginapi.Verdict{Handle: d.Handle, Kind: core.VerdictAck})
	}
	return acks
}

func TestASingleActiveConsumerStaysActiveWhileItsPrefetchGrows(t *testing.T) {
	const n = 300
	singleActive(t, n, func(f *fixture, active, standby pluginapi.Subscription) {
		acks := f.receiveNumbered(active, 0, 200)
		active.Settle(f.t.Context(), acks[:10])
		f.check(active.Close(f.t.Context()))
		f.receiveNumbered(standby, 10, n)
	})
}

func TestAStandbyStartsWithTheMessagesThatTheActiveConsumerLeftUnacked(t *testing.T) {
	singleActive(t, 40, func(f *fixture, active, standby pluginapi.Subscription) {
		acks := f.receiveNumbered(active, 0, 10)
		active.Settle(f.t.Context(), acks[:5])
		f.check(active.Close(f.t.Context()))
		f.receiveNumbered(standby, 5, 40)
	})
}

func TestThePrefetchGrowsForAMessageThatArrivesAfterItIsUsedUp(t *testing.T) {
	singleActive(t, 1, func(f *fixture, active, _ pluginapi.Subscription) {
		f.receiveNumbered(active, 0, 1)
		idle, cancel := context.WithTimeout(f.t.Context(), 100*time.Millisecond)
		defer cancel()
		_, _ = active.Receive(idle, pluginapi.Room{Messages: 1, Bytes: 1 << 30}) // starts a fetch on the empty queue
		f.inject("", f.prefix+"q", numbered(1)...)
		f.receiveNumbered(active, 0, 1)
	})
}
