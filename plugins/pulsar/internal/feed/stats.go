// SPDX-License-Identifier: Apache-2.0

package feed

import (
	"cmp"
	"context"
	"fmt"
	"time"

	"github.com/longshore-go/longshore/internal/base/backoff"
	"github.com/longshore-go/longshore/pluginapi"
	"github.com/longshore-go/longshore/plugins/pulsar/internal/client"
)

const (
	// statsInterval is the pause between measurements, and the timeout of each request.
	statsInterval = 5 * time.Second
	// statsPerPartition lengthens the pause for many partitions, because each partition needs a request.
	statsPerPartition = 50 * time.Millisecond
)

// Stats implements [pluginapi.StatsReporter].
func (f *Feed) Stats() pluginapi.Stats {
	return *cmp.Or(f.stats.Load(), &pluginapi.Stats{})
}

// measure refreshes the statistics until the feed ends.
func (f *Feed) measure() {
	failing := false
	for {
		stats, err := f.measureOnce()
		f.stats.Store(&stats)
		// Do not warn during an outage of the broker or the subscription, which is reported separately.
		unexplained := err != nil && f.ctx.Err() == nil && f.config.Client.Link.Up()
		if unexplained && !failing {
			f.log.Warn("Pulsar backlog is unknown", "error", err)
		}
		failing = unexplained
		if !backoff.Sleep(f.ctx, max(statsInterval, time.Duration(f.count.Load())*statsPerPartition)) {
			return
		}
	}
}

// measureOnce returns the statistics. If admin_url is set but the backlog is unknown, err gives the reason.
func (f *Feed) measureOnce() (stats pluginapi.Stats, err error) {
	stats.HasBacklog = f.config.Client.Admin.Configured()
	stats.CountedAt = time.Now()
	stats.BacklogIndirect = stats.HasBacklog
	for _, p := range f.snapshot() {
		var remote *client.Subscription
		if stats.HasBacklog {
			remote, err = p.remoteStats()
			stats.HasBacklog = err == nil
		}
		if remote != nil {
			stats.Backlog += remote.Backlog
			stats.Delayed += max(remote.Total-remote.Backlog, 0)
			own := p.lane.Unacked()
			stats.BacklogUnacked += min(max(remote.Unacked, own.Retries+own.Behind+own.InFlight), remote.Backlog)
		}
		if c := p.consumer.Load(); c != nil {
			stats.Stall = max(stats.Stall, c.withheld(remote), c.unannounced()) // max picks the same stall each time, whatever the map order
			c.replaceIfOverlooked(remote)
		}
	}
	if !stats.HasBacklog {
		stats.Backlog, stats.BacklogUnacked, stats.Delayed, stats.CountedAt = 0, 0, 0, time.Time{}
	}
	return stats, err
}

func (p *partition) remoteStats() (*client.Subscription, error) {
	ctx, cancel := context.WithTimeout(p.feed.ctx, statsInterval)
	defer cancel()
	all, err := p.client.Admin.Subscriptions(ctx, p.Topic)
	if err != nil {
		return nil, err
	}
	name := p.feed.config.Options.Subscription
	remote, ok := all[name]
	if !ok {
		return nil, fmt.Errorf("the admin API lists no subscription %q on %s; check that admin_url and url name the same cluster", name, p.Scope)
	}
	return &remote, nil
}
