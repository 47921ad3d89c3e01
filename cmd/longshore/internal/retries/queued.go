// SPDX-License-Identifier: Apache-2.0

package retries

import (
	"cmp"
	"context"
	"slices"

	"github.com/longshore-go/longshore/host/journal"
	"github.com/longshore-go/longshore/internal/journal/queue"
	"github.com/longshore-go/longshore/internal/journal/search"
	"github.com/longshore-go/longshore/internal/journal/stored"
)

// QueuedQuery converts f to a query on the queues of the service's consumer groups. If f has no state, key or
// message ID, the query selects only retries, because other queued messages are the ordinary backlog.
func QueuedQuery(f journal.Filter) search.Query {
	q := search.Queued(queue.Filter{QueueName: stored.QueueName{Endpoint: f.Endpoint, Topic: f.Subscription}, Own: true, State: f.State, Key: f.OrderKey})
	q.MessageID = f.MessageID
	if f.State == "" && f.OrderKey == "" && f.MessageID == "" {
		q.Queued.State = journal.StateWaiting
	}
	return q
}

// QueuedIDs returns the IDs that QueuedQuery selects, newest first, and the places searched. As in the
// journal, a filter with only a key does not select scheduled messages.
func (s *Store) QueuedIDs(ctx context.Context, f journal.Filter) (ids []string, places []queue.Place, _ error) {
	q := QueuedQuery(f)
	scanner, err := s.Scan(ctx, q.Scope, "")
	if err != nil {
		return nil, nil, err
	}
	err = scanner.All(ctx, func(m *stored.Message) {
		switch {
		case f.MessageID != "" && m.MessageID() != f.MessageID:
		case f.MessageID == "" && f.State == "" && m.Entry.State == journal.StateScheduled:
		default:
			ids = append(ids, m.ID)
		}
	})
	places = scanner.Places()
	if f.OrderKey != "" {
		places = append(places, scanner.Queues.ComputedKeys(q.Queued)...)
	}
	return ids, places, cmp.Or(err, queue.Failure(places))
}

// QueuesLeftOut lists the brokers whose queues a command skips without --queued. It does not connect to them.
func (s *Store) QueuesLeftOut(ctx context.Context, endpoint string) (places []queue.Place, _ error) {
	brokers, err := s.Recorded(ctx)
	if len(brokers) == 0 {
		return []queue.Place{new(queue.Broker).LeftOut("")}, err
	}
	for _, b := range brokers {
		if endpoint == "" || endpoint == b.Endpoint {
			places = append(places, b.LeftOut("add --queued to include the messages in its queues"))
		}
	}
	return places, err
}

// Purgeable describes the messages that are currently in one queue.
type Purgeable struct {
	Queue  stored.QueueName
	Newest string // the ID of the newest message
	journal.Result
}

// Purgeable counts a consumer group's queued messages. name needs an endpoint only if it is ambiguous.
func (s *Store) Purgeable(ctx context.Context, name stored.QueueName) (p Purgeable, _ error) {
	set, err := s.Queues(ctx)
	if err != nil {
		return p, err
	}
	found, missed := set.Select(queue.Filter{QueueName: name})
	found = slices.DeleteFunc(found, func(q *queue.Queue) bool { return q.Group != name.Group }) // Select treats an empty group as "any group"
	switch {
	case len(found) == 0:
		return p, cmp.Or(queue.Failure(missed), stored.Invalid("the topic %q has no group %q: see longshore queue list", name.Topic, name.Group))
	case len(found) > 1:
		return p, stored.Invalid("several endpoints have this topic and group: add --endpoint")
	}
	p.Queue = found[0].QueueName
	err = found[0].EachPage(ctx, "", func(page []*stored.Message) error {
		for _, m := range page {
			p.Newest = cmp.Or(p.Newest, m.ID)
			count(&p.Result, m.Entry)
		}
		return nil
	})
	return p, err
}
