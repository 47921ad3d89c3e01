// SPDX-License-Identifier: Apache-2.0

package fate

import (
	"fmt"
	"time"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/internal/text/term"
)

// checkAckTimeout checks that local retries without a journal fit in an ack timeout that cannot be
// extended. The message stays unacked through all of its attempts.
func (c *checker) checkAckTimeout(source *core.Capabilities) {
	if !c.retry.Local || c.retry.Store || source.MaxHold == 0 || source.Extend || c.policy.neverRetries() {
		return
	}
	const fix = "add a journal, so that retries wait there, or raise the transport's ack timeout"
	timeout, longest := term.ShortDuration(source.MaxHold), c.declared.LongestBackoff
	attemptsFit := c.policy.MaxAttempts > 0 && longest <= (source.MaxHold-1)/time.Duration(max(c.policy.MaxAttempts-1, 1))
	elapsedFits := c.policy.Elapsed && c.declared.MaxElapsed < source.MaxHold-longest
	switch {
	case longest >= source.MaxHold:
		c.addError("Backoff", fmt.Sprintf("the maximum delay %s reaches the ack timeout of %s, and a local retry without a journal waits unacked",
			term.ShortDuration(longest), timeout), "lower the maximum delay of Backoff, "+fix)
	case !attemptsFit && !elapsedFits:
		c.addWarning("LocalRetries", fmt.Sprintf("a message stays unacked through its retries, which can outlast the ack timeout of %s; "+
			"the transport then redelivers it, out of order and without its local attempt count", timeout), fix)
	}
}

// checkOrder warns if KeepOrder is set but the source can deliver one key's messages to
// several replicas, or redeliver them out of order.
func (c *checker) checkOrder(source *core.Capabilities) {
	privateJournal := c.retry.Store && !c.declared.SharedJournal
	switch {
	case !c.declared.KeepOrder:
	case source.OrdersKeys:
		if privateJournal && !source.Exclusive { // storing a message acks it, which frees its key at the broker
			c.warnOfMovedKeys()
		}
	case source.Unsettled == core.UnsettledOnTimeout && !source.Rewinds:
		c.addWarning("KeepOrder", fmt.Sprintf("order is kept only within one run of one instance, unless the plugin restores it after a restart: "+
			"later messages can overtake unacked ones, which wait for the ack timeout of %s", term.ShortDuration(source.MaxHold)),
			"run one instance on a transport that redelivers unacked messages first after a restart, or make the handler detect older messages")
	case source.Order == core.OrderNone && source.Unsettled == core.UnsettledOnDisconnect:
		c.addWarning("KeepOrder", "order is kept only within one run of one instance: this source spreads a key over replicas, and can redeliver out of order",
			"make the handler detect older messages, or use a source that keeps each key in order")
	case source.Order == core.OrderNone && !source.Exclusive:
		c.addWarning("KeepOrder", "order is kept only within one instance: this source does not keep a key in order or on one replica",
			"run one instance, or use a subscription that keeps each key on one replica")
	case source.Order == core.OrderPerScope && privateJournal:
		c.warnOfMovedKeys()
	}
}

func (c *checker) warnOfMovedKeys() {
	c.addWarning("KeepOrder", "order is kept only within one instance: if a key moves to another replica, its waiting messages stay in this journal",
		"run one instance for each journal and source, or share a PostgreSQL journal")
}
