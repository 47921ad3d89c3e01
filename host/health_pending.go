// SPDX-License-Identifier: Apache-2.0

package host

import (
	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host/internal/assembly/durable"
	"github.com/longshore-go/longshore/host/internal/health/diagnosis"
	"github.com/longshore-go/longshore/internal/fate"
)

// PendingCounts counts a subscription's failed and postponed messages on all replicas, and says what cannot be
// counted. What comes from another replica is about 5 s late.
type PendingCounts struct {
	Endpoint     string `json:"endpoint"`
	Subscription string `json:"subscription"`
	// These counts are as in [SubscriptionHealth]. LocalRetries, Held and Spooled are 0 during a move.
	LocalRetries  int `json:"local_retries,omitempty"`
	Held          int `json:"held,omitempty"`
	Spooled       int `json:"spooled,omitempty"`
	Snoozed       int `json:"snoozed,omitempty"`
	QueuedRetries int `json:"queued_retries,omitempty"`
	QueuedDelayed int `json:"queued_delayed,omitempty"`
	// UncountedRetries means that retries can wait at a broker that does not count them. Unacked is then
	// [SubscriptionHealth.BacklogUnacked], which includes the messages in flight.
	UncountedRetries bool `json:"uncounted_retries,omitempty"`
	Unacked          int  `json:"unacked,omitempty"`
	// UncountedDeadLetters means that dead letters go to a broker instead of the journal.
	UncountedDeadLetters bool `json:"uncounted_dead_letters,omitempty"`
	// Unreported means that only other replicas run the subscription, and none has reported its counts.
	Unreported bool `json:"unreported,omitempty"`
}

// addPending sets h.Pending and h.CrashedReplicas. It returns what this replica has to report to the others.
func (r *run) addPending(h *Health, stored *durable.Status, others []diagnosis.Report) diagnosis.News {
	var own []diagnosis.Pending
	for i, a := range r.endpoints {
		for j, s := range a.subs {
			own = append(own, s.pending(&h.Endpoints[i].Subscriptions[j]))
		}
	}
	for i, p := range stored.Pending(own, others) {
		if i >= len(own) { // the journal leaves the subscriptions of other replicas out of this replica's counts
			h.Waiting += p.LocalRetries + p.Held + p.Spooled
		}
		if !p.IsEmpty() {
			h.Pending = append(h.Pending, PendingCounts(p))
		}
	}
	for _, c := range stored.Crashes(others) {
		h.CrashedReplicas = append(h.CrashedReplicas, Replica{Name: c.Name, Started: c.Started, Seen: c.Seen})
	}
	return stored.News(own)
}

func (s *servedSubscription) pending(h *SubscriptionHealth) diagnosis.Pending {
	p := diagnosis.Pending{
		Endpoint: s.endpoint.config.name, Subscription: h.Name, Snoozed: h.Snoozed, QueuedRetries: h.QueuedRetries, QueuedDelayed: h.QueuedDelayed,
		UncountedDeadLetters: !s.deadLetterRoute.Store && (s.policy.DeadLetter || hasDeadLetterQueue(s.profiles)),
	}
	if !h.Moving { // the messages that a move has stored have not failed
		p.LocalRetries, p.Held, p.Spooled = h.LocalRetries, h.Held, h.Spooled
	}
	route := fate.ChooseRoute(s.policy, s.profiles, s.declared).Kind
	// A transport that lists its queues also counts their nacked messages. To any broker, a copy is a new message.
	brokerCounts := route == core.RetryNack && s.endpoint.spec.GetListsQueues() && h.Backlog != nil
	if !s.policy.Local && route != core.RetryNone && !brokerCounts {
		p.UncountedRetries, p.Unacked = true, h.BacklogUnacked
	}
	return p
}
