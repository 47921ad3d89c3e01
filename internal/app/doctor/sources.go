// SPDX-License-Identifier: Apache-2.0

package doctor

import (
	"context"
	"fmt"

	"github.com/longshore-go/longshore/internal/journal/queue"
	"github.com/longshore-go/longshore/internal/journal/sources"
	"github.com/longshore-go/longshore/internal/journal/stored"
)

// checkSources reports broker moves, and sources that the service no longer reads, or would stop
// reading with these settings. A move is only a warning, so that --strict lets its deploy through.
func (r *Report) checkSources(ctx context.Context, store sources.Store, brokers []queue.Broker) {
	const name = "sources"
	s, err := sources.Read(ctx, store)
	if err != nil {
		r.Warn(name, err.Error())
		return
	}
	for _, p := range s.AllProgress() {
		r.Warn(name, fmt.Sprintf("endpoint %q is moving, so its handlers, outbox and timers wait; %s", p.Endpoint, p.Next()[0]))
	}
	var planned []stored.Source
	for _, b := range brokers {
		planned = append(append(planned, b.Source), b.Subscriptions...)
	}
	changes := s.ChangesWith(planned)
	for _, n := range append(changes, s.Unread()...) {
		if n.Risk {
			r.addRisk(name, riskName(n.Endpoint, n.Subscription, "changed"), n.Headline+". "+n.Advice)
		} else {
			r.Warn(name, n.Headline+". "+n.Advice)
		}
	}
	for _, p := range s.AllProgress() { // after ChangesWith, each move is judged as if these settings were deployed
		for _, warning := range p.Warnings {
			r.Warn(name, warning)
		}
	}
}
