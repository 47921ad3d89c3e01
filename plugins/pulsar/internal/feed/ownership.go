// SPDX-License-Identifier: Apache-2.0

package feed

import (
	"cmp"
	"context"
	"errors"
	"time"

	lib "github.com/apache/pulsar-client-go/pulsar"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/internal/base/backoff"
	"github.com/longshore-go/longshore/plugins/internal/fault"
	"github.com/longshore-go/longshore/plugins/pulsar/internal/client"
	"github.com/longshore-go/longshore/plugins/pulsar/internal/intake"
)

// OwnershipTime is how long the result of ConfirmConsumers stays valid. By default, a broker waits 30
// seconds for a silent consumer, but a replica that joins can take partitions sooner. So this is only
// long enough to outlast a busy machine's pauses.
const OwnershipTime = 9 * time.Second

// activationCheck is how often a consumer checks for a failover that the broker has not completed. The interval
// is well above the broker's default failover delay of one second.
const activationCheck = 5 * time.Second

var (
	errUnannounced = errors.New("the broker delivers messages, but has not completed the failover")
	errGap         = errors.New("the broker may have skipped older messages in a failover")
	errOverlooked  = errors.New("the broker lists this consumer as active, but has not started to deliver")
	errSilent      = errors.New("the broker has made this consumer active, but does not deliver the backlog")
)

// onFailover is called when the broker has chosen a partition's active consumer. Whichever consumer it chose,
// the broker has rewound to the first unacked message, so it redelivers the messages that are dropped here.
func (c *consumer) onFailover(active bool) {
	if c.ctx.Err() == nil && !c.partition.Topic.NonPersistent {
		c.partition.unannounced.Store(false)
		c.startOver(func() {
			c.activation.notify(active)
			c.silence.notify(active)
			c.partition.lane.Reassign()
		})
	}
}

// awaitsActivation reports whether the order of messages must be checked after a failover; see [activation].
func (p *partition) awaitsActivation() bool {
	return p.feed.config.Intake.KeepOrder && p.feed.config.Intake.Failover
}

// admit reports whether to keep a received message. If the broker has rewound, it drops the earlier ones.
func (c *consumer) admit(id lib.MessageID) bool {
	// Hold the lock so that no stale message is delivered after a rewind, when verifyStart no longer checks.
	c.passing.Lock()
	defer c.passing.Unlock()
	keep, rewound := c.activation.admit(id)
	if rewound && c.ctx.Err() == nil {
		c.prefetch.clear()
		c.partition.lane.Reassign()
	}
	return keep
}

// verifyStart checks that the first message after a failover is the oldest unacked one. If that is in
// doubt, it reports false and ends c. The replacement consumer makes the broker rewind again.
//
// A new ledger, compaction or a chunked message also leaves a gap in the positions. Such a harmless gap
// gives the next consumer the same first message, so a first message that is seen twice is accepted.
func (c *consumer) verifyStart() bool {
	start := c.activation.unverified()
	if start == nil {
		return true
	}
	p := c.partition
	verified := sameEntry(start, p.doubtedStart) || c.isAckedBefore(start)
	if c.activation.resolve(start) && !verified {
		p.doubtedStart = start
		c.cancel(errGap)
		return false
	}
	return true
}

// isAckedBefore reports whether all entries before id are known to be acked.
func (c *consumer) isAckedBefore(id lib.MessageID) bool {
	acked := c.partition.client.MarkDeletePosition(c.lastMessageID)
	return !follows(previousEntry(id), acked)
}

func previousEntry(id lib.MessageID) lib.MessageID {
	return lib.NewMessageID(id.LedgerID(), id.EntryID()-1, -1, 0)
}

// watchActivation replaces a consumer that keeps dropping messages, because the broker has not declared it
// active or has not rewound. With a new consumer, the broker chooses again and rewinds.
func (c *consumer) watchActivation() {
	wasDropping := false
	for backoff.Sleep(c.ctx, activationCheck) {
		dropping := c.activation.isDropping()
		if dropping && wasDropping {
			c.partition.unannounced.Store(true)
			c.cancel(errUnannounced)
		}
		wasDropping = dropping
	}
}

// watchSilence replaces an active consumer that does not receive the backlog; see [silence]. The broker
// cancels its waiting read when the consumer leaves. A nack would do that too, but the broker would then not
// wait for a read in flight, and two concurrent reads can reorder messages.
func (c *consumer) watchSilence() {
	p := c.partition
	if last := c.silence.await(c.ctx, p.silentBacklog, c.backlogEnd); last != nil {
		p.silentBacklog = last
		c.cancel(errSilent)
	}
}

// backlogEnd returns the partition's last message, or nil if the subscription has acked everything. known is
// false if the broker has not answered.
func (c *consumer) backlogEnd() (last lib.MessageID, known bool) {
	acked := c.partition.client.MarkDeletePosition(func() lib.MessageID {
		last = c.lastMessageID()
		return last
	})
	if acked == nil || !follows(last, acked) {
		return nil, acked != nil
	}
	return last, true
}

// replaceIfOverlooked replaces a consumer that the admin API lists as active twice in a row, although the
// broker has sent it neither an activation notice nor messages. Pulsar 4.0 does that if the previous consumer
// left at the moment of its own activation. remote is nil if the admin API has not answered.
func (c *consumer) replaceIfOverlooked(remote *client.Subscription) {
	config := &c.partition.feed.config
	if !config.Intake.Failover || config.Options.Temporary {
		return
	}
	idle := !c.activation.isActive() && c.partition.lane.Unacked() == intake.Unacked{}
	overlooked := idle && remote != nil && remote.Backlog > 0 && remote.IsActive(config.Options.ConsumerName)
	if overlooked && c.overlooked {
		c.cancel(errOverlooked)
	}
	c.overlooked = overlooked
}

// unannounced returns a stall report if the consumer is dropping messages during an unfinished failover,
// and otherwise "". Such a stall normally ends within the failover delay.
func (c *consumer) unannounced() string {
	if !c.activation.isDropping() && !c.partition.unannounced.Load() {
		return ""
	}
	return c.partition.Scope + " delivers messages, but the broker has not completed the failover; unload the topic, or use the type key_shared"
}

// startOver drops the prefetched messages, then calls the callback to void those already queued for delivery.
func (c *consumer) startOver(end func()) {
	c.passing.Lock()
	defer c.passing.Unlock()
	c.prefetch.clear()
	c.tally.clear()
	end()
}

// ConfirmConsumers returns nil if the brokers still accept every consumer that has messages to deliver.
// If a broker has chosen another consumer, that notice arrives before its response to this check.
func (f *Feed) ConfirmConsumers(ctx context.Context) error {
	partitions := f.snapshot()
	results := make(chan error, len(partitions))
	for _, p := range partitions {
		go func() { results <- p.confirm() }()
	}
	var failure error
	for range partitions {
		select {
		case err := <-results:
			failure = cmp.Or(failure, err)
		case <-ctx.Done():
			return fault.Transient(core.FaultTimeout, "check the network and the brokers", "a broker does not answer")
		}
	}
	if failure == nil && f.HasVoids() {
		return fault.Transient(core.FaultUnavailable, "wait for their redelivery", "the broker has taken messages back")
	}
	return failure
}

// confirm checks that the broker still accepts the consumer. It acks a position before the first message, so
// the broker reads nothing from storage. A partition without a consumer has no messages, and needs no check.
func (p *partition) confirm() error {
	if p.consumer.Load() == nil {
		return nil
	}
	if err := p.Ack([]lib.MessageID{lib.NewMessageID(-1, -1, -1, 0)}); err != nil {
		return client.Explain(p.Scope, err)
	}
	return nil
}
