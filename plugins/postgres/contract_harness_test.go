// SPDX-License-Identifier: Apache-2.0

package postgres_test

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/internal/testkit/waittest"
	"github.com/longshore-go/longshore/pluginapi"
)

// moment is how long each contract step sleeps, because fake time would otherwise stand still.
// A delay of one moment has therefore expired by the next step.
const moment = time.Millisecond

// contract drives a subscription to the PostgreSQL queue or to its simulation. Its methods take message names,
// separated by spaces. The message "a1" has the key "a", and "1" has no key.
type contract struct {
	*testing.T
	sub       pluginapi.Subscription
	keepOrder bool
	store     func(key, payload string)
	restart   func()

	handles map[string]any // the handle of each message's latest delivery
}

func (c *contract) publish(names string) { c.publishPadded(names, 0) }

func (c *contract) publishPadded(names string, padding int) {
	for name := range strings.FieldsSeq(names) {
		c.store(strings.TrimRight(name, "0123456789"), name+strings.Repeat(" ", padding))
	}
}

// expect receives the given batches, allowing at most the given number of messages in each.
// "a1#2" means attempt 2 of "a1".
func (c *contract) expect(messages int, batches ...string) {
	c.Helper()
	c.expectWithin(pluginapi.Room{Messages: messages, Bytes: 1 << 20}, batches...)
}

func (c *contract) expectWithin(room pluginapi.Room, batches ...string) {
	c.Helper()
	for _, want := range batches {
		if got := c.receive(room); got != want {
			c.Fatalf("got the batch %q, want %q", got, want)
		}
	}
}

func (c *contract) receive(room pluginapi.Room) string {
	c.Helper()
	ctx, cancel := context.WithTimeout(c.Context(), waittest.Timeout)
	defer cancel()
	if c.handles == nil {
		c.handles = make(map[string]any)
	}
	var names []string
	for len(names) == 0 { // skip batches that contain no deliveries
		batch, err := c.sub.Receive(ctx, room)
		if err != nil {
			c.Fatal(err)
		}
		for _, d := range batch.Deliveries {
			name := strings.TrimSpace(string(d.Message.Payload))
			c.handles[name] = d.Handle
			if d.Attempt != 1 {
				name += fmt.Sprint("#", d.Attempt)
			}
			names = append(names, name)
		}
	}
	time.Sleep(moment)
	return strings.Join(names, " ")
}

func (c *contract) ack(names string) {
	c.Helper()
	c.apply(names, pluginapi.Verdict{Kind: core.VerdictAck})
}

func (c *contract) requeue(names string, delay time.Duration) {
	c.Helper()
	c.apply(names, pluginapi.Verdict{Kind: core.VerdictRequeue, Delay: delay})
}

func (c *contract) refund(names string, delay time.Duration) {
	c.Helper()
	c.apply(names, pluginapi.Verdict{Kind: core.VerdictRequeue, Delay: delay, Refund: true})
}

// expire shortens the leases of the named messages, and waits until they expire.
func (c *contract) expire(names string) {
	c.Helper()
	c.apply(names, pluginapi.Verdict{Kind: core.VerdictExtend, Hold: moment})
	time.Sleep(moment)
}

// apply sends a verdict for the named messages, and fails the test unless each one succeeds.
func (c *contract) apply(names string, v pluginapi.Verdict) {
	c.Helper()
	for _, result := range c.settle(names, v) {
		if result.Status != pluginapi.ResultDone {
			c.Fatalf("%v of %s: got %+v, want it done", v.Kind, names, result)
		}
	}
}

func (c *contract) settle(names string, v pluginapi.Verdict) []pluginapi.Result {
	var verdicts []pluginapi.Verdict
	for name := range strings.FieldsSeq(names) {
		v.Handle = c.handles[name]
		verdicts = append(verdicts, v)
	}
	results := c.sub.Settle(c.Context(), verdicts)
	time.Sleep(moment)
	return results
}
