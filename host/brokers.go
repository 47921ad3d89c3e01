// SPDX-License-Identifier: Apache-2.0

package host

import (
	"context"
	"errors"

	"github.com/longshore-go/longshore/internal/journal/queue"
	"github.com/longshore-go/longshore/internal/journal/stored"
)

var errEndpointDown = errors.New("its plugin is not connected: try again when the endpoint is up")

// describeBrokers answers a tool that has passed queue.WithRequest to WaitReady.
func (h *Host) describeBrokers(ctx context.Context) {
	if into, r := queue.RequestOf(ctx), h.startedRun("WaitReady"); into != nil && r != nil {
		*into = r.brokers()
	}
}

func (top *topology) brokers() (all []queue.Broker) {
	for _, a := range top.endpoints {
		b := queue.Broker{Changeable: a.spec.GetChangesQueues(), Err: errEndpointDown}
		b.Source = stored.Source{Endpoint: a.config.name, Transport: a.spec.GetName(), Searchable: a.spec.GetListsQueues(), Store: a.supervisor.QueueStore()}
		if g := a.supervisor.Current(); g != nil {
			b.Link, b.Err = g.Link(), nil
		}
		for _, s := range a.subs {
			source := b.Source
			source.Subscription, source.Group = s.config.name, s.group
			source.Inbox, source.KeyFunc = s.hasInbox(), s.rules().keyFunc != nil
			b.Subscriptions = append(b.Subscriptions, source)
		}
		for _, to := range a.usage.request.GetDestinations() {
			b.Destinations = append(b.Destinations, to.GetName())
		}
		all = append(all, b)
	}
	return all
}

// recordSources tells the journal where else the service's messages wait.
func (r *run) recordSources(ctx context.Context) {
	var all []stored.Source
	for _, b := range r.brokers() {
		all = append(append(all, b.Source), b.Subscriptions...)
	}
	r.durable.RecordSources(ctx, all)
}
