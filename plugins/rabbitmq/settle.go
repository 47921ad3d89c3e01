// SPDX-License-Identifier: Apache-2.0

package rabbitmq

import (
	"context"
	"slices"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/pluginapi"
	"github.com/longshore-go/longshore/pluginapi/driver"
)

// Settle sends the verdicts to the broker. AMQP has no confirmation for acks and rejects.
func (s *session) Settle(_ context.Context, verdicts []pluginapi.Verdict, fail func(int, error)) {
	c := verdicts[0].Handle.(handle).consumer
	c.settling.Lock()
	defer c.settling.Unlock()
	if c.ch.IsClosed() { // the broker has requeued the messages, and c.pump will report why the channel closed
		for i := range verdicts {
			fail(i, driver.ErrStale)
		}
		return
	}
	acks := make([]uint64, 0, len(verdicts))
	for i, v := range verdicts {
		tag := v.Handle.(handle).tag
		if v.Kind == core.VerdictAck {
			acks = append(acks, tag)
			continue
		}
		// Unlike a nack, a reject raises the delivery count in every version of RabbitMQ.
		fail(i, c.ch.Reject(tag, v.Kind == core.VerdictRequeue))
		c.forget([]uint64{tag})
	}
	if err := c.ack(acks); err != nil {
		for i, v := range verdicts {
			if v.Kind == core.VerdictAck {
				fail(i, err)
			}
		}
	}
}

// ack acks the given delivery tags. It uses a single multiple ack for the tags that precede every
// remaining unacked delivery, and acks the others individually.
func (c *consumer) ack(tags []uint64) error {
	if len(tags) == 0 {
		return nil
	}
	slices.Sort(tags)
	c.update(func() { c.timeAcks(tags[0], len(tags)) })
	oldest := c.forget(tags)
	for i := max(oldest-1, 0); i < len(tags); i++ {
		if err := c.ch.Ack(tags[i], i < oldest); err != nil {
			return err
		}
	}
	return nil
}

// forget removes tags, which must be sorted, from c.unacked. It returns how many of them precede
// every delivery that remains unacked.
func (c *consumer) forget(tags []uint64) (oldest int) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for oldest < min(len(tags), len(c.unacked)) && tags[oldest] == c.unacked[oldest].tag {
		oldest++
	}
	c.unacked = c.unacked[oldest:]
	for _, tag := range slices.Backward(tags[oldest:]) {
		if i, found := slices.BinarySearchFunc(c.unacked, tag, compareTag); found {
			c.unacked = slices.Delete(c.unacked, i, i+1)
		}
	}
	return oldest
}
