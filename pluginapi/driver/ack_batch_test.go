// SPDX-License-Identifier: Apache-2.0

package driver_test

import (
	"testing"
	"time"

	"github.com/longshore-go/longshore/pluginapi/driver"
)

// runBatched delivers messages a1 to a5 on a subscription that batches three acks at a time. It then acks a1.
func runBatched(t *testing.T, test func(*broker)) {
	batchAcks := func(b *broker) { b.onRead = func(s *driver.Subscription) { s.BatchAcks(3) } }
	runWith(t, leased, batchAcks, func(_ *testing.T, b *broker) {
		b.deliver("a1", "a2", "a3", "a4", "a5")
		b.settle(ack, "a1", done)
		b.wantCalls()
		test(b)
	})
}

func TestAcksWaitForAFullBatchOrTheLastDelivery(t *testing.T) {
	runBatched(t, func(b *broker) {
		for _, payload := range []string{"a2", "a3", "a4"} {
			b.settle(ack, payload, done)
		}
		b.wantCalls("ack a1", "ack a2", "ack a3")
		b.settle(ack, "a5", done)
		b.wantCalls("ack a4", "ack a5")
	})
}

func TestIncompleteBatchIsSentWhenItStopsGrowing(t *testing.T) {
	runBatched(t, func(b *broker) {
		time.Sleep(99 * time.Millisecond)
		b.settle(ack, "a2", done)
		time.Sleep(99 * time.Millisecond)
		b.wantCalls()
		time.Sleep(time.Millisecond)
		b.wantCalls("ack a1", "ack a2")
	})
}

func TestWaitingAcksPrecedeOtherVerdicts(t *testing.T) {
	runBatched(t, func(b *broker) {
		b.settle(requeue, "a2", done)
		b.wantCalls("ack a1", "requeue a2")
	})
}

func TestClosingTheEndpointSendsWaitingAcks(t *testing.T) {
	runBatched(t, func(b *broker) {
		b.close(time.Second)
		b.wantCalls("ack a1", "read ends", "close")
	})
}

func TestMessageOfAWaitingAckDoesNotRunAgain(t *testing.T) {
	runBatched(t, func(b *broker) {
		b.fetches <- put("a1", "a6")
		b.wantReceive(wide, "a6")
	})
}
