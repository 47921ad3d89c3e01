// SPDX-License-Identifier: Apache-2.0

package postgres_test

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/internal/testkit/leasetest"
	"github.com/longshore-go/longshore/internal/testkit/memory"
	"github.com/longshore-go/longshore/internal/testkit/servicetest"
	"github.com/longshore-go/longshore/pluginapi"
)

func TestSimulatedQueueKeepsTheContract(t *testing.T) {
	testContract(t, func(t *testing.T, rule contractRule) {
		synctest.Test(t, func(t *testing.T) { rule.check(simulatedContract(t, rule.keepOrder)) })
	})
}

func simulatedCapabilities(keepOrder bool) core.Capabilities {
	caps := leasetest.Refunding()
	caps.OrdersKeys = keepOrder
	return caps
}

func simulatedContract(t *testing.T, keepOrder bool) *contract {
	broker := memory.New()
	t.Cleanup(func() { _ = broker.Close() })
	q := leasetest.NewQueue(broker, "t", simulatedCapabilities(keepOrder))
	conn, err := servicetest.Configure(t, q.NewSession().Transport(), struct{}{}, nil, nil).Connect(t.Context(), nil)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _, _ = conn.Close(context.Background()) })
	sub, err := conn.Subscribe(t.Context(), pluginapi.Registration{Name: "t", KeepOrder: keepOrder})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = sub.Close(context.Background()) })
	store := func(key, payload string) {
		broker.Publish("t", memory.Message{Payload: []byte(payload), Headers: servicetest.Headers("partition-key", key)})
	}
	return &contract{T: t, sub: sub, keepOrder: keepOrder, store: store, restart: q.Restart}
}

// contractRule is a behaviour that both the PostgreSQL queue and its simulation in package leasetest must have.
type contractRule struct {
	keepOrder bool
	restarts  bool // the check restarts PostgreSQL, so it needs a server of its own
	check     func(*contract)
}

// testContract runs a subtest for each rule. run must check the rule on an empty queue.
func testContract(t *testing.T, run func(*testing.T, contractRule)) {
	for name, rule := range map[string]contractRule{
		"capabilities":                        {check: checkCapabilities},
		"capabilities with KeepOrder":         {check: checkCapabilities, keepOrder: true},
		"order of returned messages":          {check: checkReturnedMessages},
		"order of returned keys":              {check: checkReturnedMessages, keepOrder: true},
		"order within a batch":                {check: checkBatchOrder},
		"a delayed refund loses its place":    {check: checkDelayedRefund},
		"byte room":                           {check: checkByteRoom},
		"recent sizes limit a claim":          {check: checkClaimSize},
		"retries do not starve new messages":  {check: checkAdmission},
		"keys are not locked by default":      {check: checkUnlockedKeys},
		"a lease or a delay locks a key":      {check: checkKeyLocks, keepOrder: true},
		"a key's run has 64 messages":         {check: checkRunLength, keepOrder: true},
		"due keys share the room":             {check: checkSharedRoom, keepOrder: true},
		"a released key queues last":          {check: checkReleasedKey, keepOrder: true},
		"acks after a restart":                {check: checkRestart, restarts: true},
		"acks after a restart with KeepOrder": {check: checkRestart, restarts: true, keepOrder: true},
	} {
		t.Run(name, func(t *testing.T) { run(t, rule) })
	}
}

// The simulation reports the same capabilities as the real queue, including the default lease as MaxHold.
func checkCapabilities(c *contract) {
	if diff := cmp.Diff(c.sub.Profiles(), []core.Capabilities{simulatedCapabilities(c.keepOrder)}); diff != "" {
		c.Errorf("capabilities (-got +want):\n%s", diff)
	}
}

// Messages that were requeued without counting an attempt are delivered first, in publish order. The rest
// follow in order of due time.
func checkReturnedMessages(c *contract) {
	c.publish("a1 b1 c1 d1 e1 f1")
	c.expect(5, "a1 b1 c1 d1 e1")
	c.requeue("c1", 0)
	c.expire("b1")
	c.requeue("a1", 0)
	c.refund("e1", 0)
	c.refund("d1", 0)
	c.expect(1, "d1", "e1", "c1#2", "b1#2", "a1#2", "f1")
}

func checkBatchOrder(c *contract) {
	c.publish("1 2 3")
	c.expect(2, "1 2")
	c.refund("2", 0)
	c.requeue("1", 0)
	c.expect(3, "1#2 2 3")
}

func checkDelayedRefund(c *contract) {
	c.publish("1 2 3 4")
	c.expect(3, "1 2 3")
	c.requeue("3", 0)
	c.refund("1", time.Hour)
	c.refund("2", moment)
	c.expect(1, "3#2", "2", "4")
}

// A batch ends with the message that reaches the byte limit. Later messages keep their order and attempt counts.
func checkByteRoom(c *contract) {
	c.publishPadded("1", 10)
	c.publishPadded("2 3", 1000)
	c.publishPadded("4", 5000)
	c.publish("5 6")
	c.expectWithin(pluginapi.Room{Messages: 5, Bytes: 1500}, "1 2 3", "4")
	c.requeue("1", 0)
	c.expect(1, "5")
}

// A fetch estimates how many messages fit from the size of recent ones, so the second fetch does not lease message 4.
func checkClaimSize(c *contract) {
	c.publishPadded("1 2 3 4", 1000)
	c.expect(1, "1")
	c.expectWithin(pluginapi.Room{Messages: 10, Bytes: 1500}, "2 3")
	c.requeue("1", 0)
	c.expect(1, "1#2", "4")
}

// Even when retries fill a fetch, it admits one new message to the queue, ahead of any later retries.
func checkAdmission(c *contract) {
	c.publish("1 2 3 4")
	c.expect(2, "1 2")
	c.requeue("1 2", 0)
	c.expect(2, "1#2 2#2")
	c.requeue("1 2", 0)
	c.expect(1, "3", "1#3", "2#3", "4")
}

func checkUnlockedKeys(c *contract) {
	c.publish("a1 a2")
	c.expect(1, "a1", "a2")
}

func checkKeyLocks(c *contract) {
	c.publish("a1 a2 a3 b1")
	c.expect(2, "a1 a2", "b1")
	c.requeue("a1", 0)
	c.publish("b2 1")
	c.expect(10, "1") // keys a and b are locked, because a2 and b1 are leased
	c.requeue("b1", time.Hour)
	c.refund("a2", 0)
	c.expect(10, "a1#2 a2") // a3 is missing, because no fetch has added it to the deliveries table yet
	c.refund("a1", 0)
	c.refund("a2", time.Hour)
	c.publish("2")
	c.expect(10, "2")
}

func checkRunLength(c *contract) {
	series := func(first, last int) string {
		var names []string
		for n := first; n <= last; n++ {
			names = append(names, fmt.Sprint("a", n))
		}
		return strings.Join(names, " ")
	}
	c.publish(series(1, 130) + " b1")
	c.expect(200, series(1, 64)+" b1")
	c.ack(series(1, 64))
	c.expect(200, series(65, 128))
	c.ack(series(65, 128))
	c.expect(200, "a129 a130")
}

func checkSharedRoom(c *contract) {
	c.publish("a1 a2 a3 b1 b2 b3")
	c.expect(6, "a1 a2 a3 b1 b2 b3")
	c.refund("a1 a2 a3 b1 b2 b3", 0)
	c.expect(4, "a1 a2 b1 b2")
}

// A message that is blocked by its key becomes due only when its predecessor is acked.
func checkReleasedKey(c *contract) {
	c.publish("a1 a2 b1")
	c.expect(3, "a1 a2 b1")
	c.refund("a1 a2", 0)
	c.expect(1, "a1")
	c.requeue("b1", 0)
	c.ack("a1")
	c.expect(1, "b1#2", "a2")
}

// After a server restart, the host is asked to hand its deliveries over. Their acks are refused, and nothing is
// fetched until all are back in the queue. They keep their order, and only a nack counts as an attempt.
func checkRestart(c *contract) {
	c.publish("a1 b1 c1 d1")
	c.expect(4, "a1 b1 c1 d1")
	acked := make(chan pluginapi.Result, 1)
	c.sub.(pluginapi.HandoverRequester).SetHandoverFunc(func(context.Context, []string) error {
		c.sub.(pluginapi.Releaser).Release([]any{c.handles["d1"]})
		c.settle("a1", pluginapi.Verdict{Kind: core.VerdictRequeue})
		acked <- c.settle("c1", pluginapi.Verdict{Kind: core.VerdictAck})[0]
		return nil
	})
	c.restart()
	c.publish("e1")
	c.expect(1, "b1", "c1", "d1", "a1#2", "e1")
	if result := <-acked; result.Status != pluginapi.ResultFailed || result.Fault.Code != core.FaultConflict || result.Fault.Transient {
		c.Fatalf("got %+v, want a permanent conflict", result)
	}
	c.ack("a1 b1 c1 d1 e1")
}
