// SPDX-License-Identifier: Apache-2.0

package feed

import (
	"context"
	"errors"
	"maps"
	"slices"
	"time"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/plugins/internal/fault"
)

const (
	// ledgerTimeout is short, because the partition delivers nothing during the request.
	ledgerTimeout = 2 * time.Second
	// ledgerInterval limits those requests. It is well below [message.ClockSkew].
	ledgerInterval = 20 * time.Second
)

// ledgerTimes is the admin API's latest answer about a partition's ledgers.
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
	if l := &p.ledgers; l.closed[ledger].IsZero() && time.Since(l.asked) >= ledgerInterval {
		ctx, cancel := context.WithTimeout(p.ctx, ledgerTimeout)
		defer cancel()
		l.closed, l.err = p.client.Admin.ClosedLedgers(ctx, p.Topic)
		l.asked = time.Now()
	}
	return p.ledgers.closed[ledger], p.ledgers.err == nil
}

// CheckCluster asks the admin API for one of the feed's consumers. It returns an error if the API
// does not know it. Without a consumer or an answer, it neither confirms the cluster nor fails.
func (f *Feed) CheckCluster(ctx context.Context) (confirmed bool, _ error) {
	partitions := slices.Collect(maps.Values(f.snapshot()))
	i := slices.IndexFunc(partitions, func(p *partition) bool { return p.consumer.Load() != nil && !p.Topic.NonPersistent })
	if i < 0 {
		return false, nil
	}
	p, o := partitions[i], &f.config.Options
	all, err := p.client.Admin.Subscriptions(ctx, p.Topic)
	if why, ok := errors.AsType[*core.Fault](err); ok && why.Code != core.FaultNotFound {
		return false, nil
	}
	for _, c := range all[o.Subscription].Consumers {
		if c.Name == o.ConsumerName {
			return true, nil
		}
	}
	return false, fault.Transient(core.FaultUnavailable, "check that admin_url and url name the same cluster",
		"the admin API does not list this service's consumer on %s", p.Scope)
}
