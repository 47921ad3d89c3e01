// SPDX-License-Identifier: Apache-2.0

package doctor

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host/journal"
	"github.com/longshore-go/longshore/host/localretry"
	"github.com/longshore-go/longshore/internal/journal/operator"
	"github.com/longshore-go/longshore/internal/journal/queue"
	"github.com/longshore-go/longshore/internal/journal/stored"
)

// configuredNames lists the endpoints and subscriptions of a service. If a list is empty because
// the configuration is invalid, no name is reported as missing from it.
type configuredNames struct {
	endpoints []endpoint
	tables    func() []core.Table
	brokers   []queue.Broker
}

func (n configuredNames) lacksEndpoint(name string) bool {
	return len(n.endpoints) > 0 && !slices.ContainsFunc(n.endpoints, func(e endpoint) bool { return e.name == name })
}

func (n configuredNames) lacksSubscription(endpoint, name string) bool {
	return len(n.tables()) > 0 && !slices.ContainsFunc(n.tables(), func(t core.Table) bool { return t.Endpoint == endpoint && t.Subscription == name })
}

// checkOrphans warns of stored messages and held keys whose subscription or endpoint is gone, as after
// a rename. It also counts the other scheduled messages, and the retries that await a destination.
func (r *Report) checkOrphans(ctx context.Context, j journal.Inspector, names configuredNames) error {
	const fix = `if it was renamed, run "longshore retries move"; otherwise keep it until they have finished, or cancel them`
	local, localErr := j.LocalStats(ctx)
	delayed, delayedErr := operator.Of(j).CountDelayed(ctx)
	for _, s := range local {
		if !names.lacksSubscription(s.Endpoint, s.Subscription) {
			r.checkWaits(s, names)
			continue
		}
		lacks := fmt.Sprintf("this service lacks the subscription %q on the endpoint %q", s.Subscription, s.Endpoint)
		scheduled := delayed[core.Destination{Endpoint: s.Endpoint, Name: s.Subscription}]
		if scheduled > 0 && !names.lacksEndpoint(s.Endpoint) { // a missing endpoint is reported below
			r.Warn("scheduled", fmt.Sprintf("%s, so it cannot run its scheduled messages (%d); %s", lacks, scheduled, fix))
		}
		if retries := s.Waiting - scheduled; retries > 0 {
			r.Warn("journal", fmt.Sprintf("%s, so it cannot run its waiting retries (%d); %s", lacks, retries, fix))
		} else if s.HeldKeys > 0 {
			r.Warn("journal", fmt.Sprintf(`%s, whose dead letters hold keys (%d); if it was renamed, run "longshore retries move"; otherwise delete them`, lacks, s.HeldKeys))
		}
	}
	copies, copiesErr := j.Stats(ctx)
	var scheduled int
	for _, s := range copies {
		if !names.lacksEndpoint(s.Endpoint) {
			scheduled += s.Scheduled
			continue
		}
		if stored := s.Waiting + s.Parked; stored > 0 {
			r.Warn("journal", fmt.Sprintf("this service lacks the endpoint %q, so it cannot publish its stored messages (%d); %s", s.Endpoint, stored, fix))
		}
		if s.Scheduled > 0 {
			r.Warn("scheduled", fmt.Sprintf(`this service lacks the endpoint %q, so it cannot send its scheduled messages (%d); `+
				`if it was renamed, run "longshore retries move"; otherwise add it again, or run "longshore scheduled cancel"`, s.Endpoint, s.Scheduled))
		}
	}
	if scheduled > 0 {
		r.Add("scheduled", fmt.Sprintf("messages that wait for their time: %d", scheduled), nil)
	}
	return cmp.Or(localErr, delayedErr, copiesErr)
}

// checkWaits counts a subscription's retries for each destination that they await.
func (r *Report) checkWaits(s localretry.Stats, names configuredNames) {
	for _, w := range stored.Waits(s) {
		if w.Awaits == stored.Spool() {
			r.Add("journal", fmt.Sprintf("messages of %q that wait for the handler: %d", s.Subscription, w.Entries), nil)
			continue
		}
		detail := fmt.Sprintf("messages of %q that wait to publish to %q: %d", s.Subscription, stored.AwaitsName(w.Awaits), w.Entries)
		if s.Held > 0 {
			detail += fmt.Sprintf(", not counting %d behind blocked keys", s.Held)
		}
		if names.lacksEndpoint(w.Awaits.Endpoint) {
			r.Warn("journal", detail+"; this service lacks that endpoint, so add it again, or cancel them")
		} else {
			r.Add("journal", detail, nil)
		}
	}
}

// checkOutbox reports outbox messages that no service will publish. Messages for an unknown service
// are only a warning and not a risk, because that service may not be deployed yet.
func (r *Report) checkOutbox(ctx context.Context, j operator.Outbox, names configuredNames) error {
	backlogs, err := j.OutboxBacklogs(ctx)
	for _, b := range backlogs {
		switch {
		case b.UnknownService:
			r.Warn("outbox", fmt.Sprintf("messages (%d) for the endpoint %q wait for the service %q, which is not running and has never published any; "+
				`if that name is mistyped, run "longshore retries move" or "longshore retries cancel --outbox" with --from-service %[3]s`, b.Messages, b.Endpoint, b.Service))
		case !b.Served && names.lacksEndpoint(b.Endpoint):
			detail := fmt.Sprintf("this service lacks the endpoint %q, so it never publishes the messages (%d) that wait for it; "+
				`correct the program that stores them, and run "longshore retries move" or "longshore retries cancel --outbox"`, b.Endpoint, b.Messages)
			r.addRisk("outbox", riskName(b.Endpoint, "", "outbox"), detail)
		}
	}
	return err
}
