// SPDX-License-Identifier: Apache-2.0

package feed

import (
	"context"
	"errors"
	"maps"
	"slices"
	"time"

	"github.com/longshore-go/longshore/plugins/pulsar/internal/message"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/plugins/internal/fault"
)

// ledgerTimeout limits a request for ledger times. It is short, because the partition delivers nothing meanwhile.
const ledgerTimeout = 2 * time.Second

// ledgerTimes caches the closing times of a partition's ledgers, from the admin API.
type ledgerTimes struct {
	asked  time.Time
	closed map[int64]time.Time
	err    error
}

// ledgerClosed returns when the broker closed a ledger, or the zero time if it is still open.
func (p *partition) ledgerClosed(ledger int64) (_ time.Time, known bool) {
	if p.Topic.NonPersistent {
		return time.Time{}, true
	}
	if l := &p.ledgers; l.closed[ledger].IsZero() && time.Since(l.asked) >= message.LedgerInterval {
		ctx, cancel := context.WithTimeout(p.ctx, ledgerTimeout)
		defer cancel()
		l.closed, l.err = p.client.Admin.ClosedLedgers(ctx, p.Topic)
		l.asked = time.Now()
	}
	return p.ledgers.closed[ledger], p.ledgers.err == nil
}

// CheckCluster checks that admin_url belongs to the feed's cluster. It returns nil if the admin API lists
// one of the feed's consumers, and FaultConflict if it does not. Any other fault means that it cannot tell.
func (f *Feed) CheckCluster(ctx context.Context) *core.Fault {
	partitions := slices.Collect(maps.Values(f.snapshot()))
	partitions = slices.DeleteFunc(partitions, func(p *partition) bool { return p.Topic.NonPersistent })
	if len(partitions) == 0 {
		return fault.Permanent(core.FaultUnsupported, "the subscription has no persistent topic")
	}
	i := slices.IndexFunc(partitions, func(p *partition) bool { return p.consumer.Load() != nil })
	if i < 0 {
		return fault.Transient(core.FaultUnavailable, "check the broker", "the subscription has no consumer")
	}
	p, o := partitions[i], &f.config.Options
	all, err := p.client.Admin.Subscriptions(ctx, p.Topic)
	if why, ok := errors.AsType[*core.Fault](err); ok && why.Code != core.FaultNotFound {
		return why
	}
	for _, c := range all[o.Subscription].Consumers {
		if c.Name == o.ConsumerName {
			return nil
		}
	}
	return fault.Transient(core.FaultConflict, "check that admin_url and url name the same cluster",
		"the admin API does not list this service's consumer on %s", p.Scope)
}
