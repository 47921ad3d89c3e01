// SPDX-License-Identifier: Apache-2.0

package host

import (
	"maps"
	"time"

	"github.com/longshore-go/longshore/host/dlq"
	"github.com/longshore-go/longshore/host/internal/assembly/durable"
	"github.com/longshore-go/longshore/host/internal/base/clock"
)

// addStored adds the journal's counts and replicas to h. h.State must already be set.
func (h *Health) addStored(s *durable.Status) {
	h.Waiting, h.Parked, h.Orphaned, h.Outbox = s.Waiting, s.Parked, s.Orphaned, s.Outbox
	h.WaitingCopies, h.Scheduled, h.CountsStale = s.WaitingCopies, s.Scheduled, s.Err != nil
	h.TableBytes = maps.Clone(s.TableBytes)
	if s.NextDue.Before(time.Now()) {
		h.OverdueSince = s.NextDue
	}
	if h.Outbox == 0 && h.State == StateServing && s.OutboxBusy { // a message was stored since the last heartbeat
		h.Outbox = 1
	}
	for _, r := range s.Replicas {
		h.Replicas = append(h.Replicas, Replica{Name: r.Name, Started: r.Started, Seen: r.Seen, Self: r.ID == s.Self})
	}
}

// addDeadLetters adds the counts of stored dead letters to h. h.Endpoints must already be set.
func (h *Health) addDeadLetters(all []dlq.Stats) {
	for _, stats := range all {
		h.DeadLetters += stats.Count
		h.OldestDeadLetter = clock.Earliest(h.OldestDeadLetter, stats.Oldest)
		for _, e := range h.Endpoints {
			for i, s := range e.Subscriptions {
				if e.Name == stats.Endpoint && s.Name == stats.Subscription {
					e.Subscriptions[i].DeadLetters, e.Subscriptions[i].OldestDeadLetter = stats.Count, stats.Oldest
				}
			}
		}
	}
}
