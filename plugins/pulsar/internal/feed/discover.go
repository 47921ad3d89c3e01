// SPDX-License-Identifier: Apache-2.0

package feed

import (
	"context"
	"time"

	"github.com/longshore-go/longshore/internal/base/backoff"
	"github.com/longshore-go/longshore/plugins/pulsar/internal/client"
	"github.com/longshore-go/longshore/plugins/pulsar/internal/topic"
)

// discover watches for added and removed partitions until the feed ends.
func (f *Feed) discover() {
	c := f.config.Client
	failing := false
	for backoff.Sleep(f.ctx, time.Duration(c.Settings.DiscoveryInterval)) && c.Link.Await(f.ctx, true) {
		found, err := f.resolve(f.ctx)
		if err != nil && !failing && f.ctx.Err() == nil {
			f.log.Warn("cannot look for new partitions and topics", "error", err)
		}
		failing = err != nil
		current := f.snapshot()
		for n, name := range found {
			if current[n] == nil {
				f.log.Info("Pulsar topic discovered", "topic", n.String())
				f.running.Go(f.add(n, name).run)
			}
		}
		for n, p := range current {
			if _, ok := found[n]; !ok && !failing {
				f.log.Info("Pulsar topic is gone", "topic", n.String())
				f.remove(p)
			}
		}
	}
	f.Fail(context.Cause(f.ctx))
}

// resolve returns the partitions to read, with the names that handlers see. After an
// error the result is partial.
func (f *Feed) resolve(ctx context.Context) (found map[topic.Name]string, failure error) {
	if f.config.Pattern != nil {
		return f.match(ctx, f.config.Pattern)
	}
	found = map[topic.Name]string{}
	for n, name := range f.config.Topics {
		partitions, err := f.config.Client.Partitions(ctx, n)
		if err != nil {
			failure = client.Explain(n.String(), err)
		}
		for _, p := range partitions {
			found[p] = name
		}
	}
	return found, failure
}

func (f *Feed) match(ctx context.Context, pattern *topic.Pattern) (map[topic.Name]string, error) {
	names, err := f.config.Client.Topics(ctx, pattern.NamespacePath())
	if err != nil {
		return nil, client.Explain(pattern.String(), err)
	}
	found, skipped := map[topic.Name]string{}, map[string]bool{}
	for _, name := range names {
		switch n, err := topic.ParseListed(name); {
		case err == nil && pattern.Matches(n):
			found[n] = n.Base().String()
		case err != nil && pattern.MatchesListed(name):
			skipped[name] = true
			if !f.skipped[name] {
				f.log.Warn("Pulsar topic matches the pattern but is skipped", "topic", name, "error", err)
			}
		}
	}
	f.skipped = skipped
	return found, nil
}
