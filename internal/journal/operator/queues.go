// SPDX-License-Identifier: Apache-2.0

package operator

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/longshore-go/longshore/host/journaltype"
	"github.com/longshore-go/longshore/internal/journal/queue"
	"github.com/longshore-go/longshore/internal/journal/sources"
	"github.com/longshore-go/longshore/internal/journal/stored"
)

// Connector returns a service's brokers, connected where possible. Its argument lists the brokers
// that the journal has recorded.
type Connector func(ctx context.Context, recorded []queue.Broker) []queue.Broker

// Through returns the Connector that uses the plugins of a running host. running returns that host's brokers.
func Through(running func() []queue.Broker) Connector {
	return func(_ context.Context, recorded []queue.Broker) []queue.Broker {
		return queue.Merge(running(), recorded)
	}
}

// Recorded returns the brokers that the journal has recorded, without connections.
func (j *Journal) Recorded(ctx context.Context) ([]queue.Broker, error) {
	if j.Builtin == nil {
		return nil, nil
	}
	s, err := sources.Read(ctx, j.Builtin.Sources())
	switch {
	case errors.Is(err, sources.ErrDamaged): // the damaged record may have listed a broker with queues, so report one as unreachable
		return []queue.Broker{{Source: stored.Source{Searchable: true}, Err: err}}, nil
	case err != nil:
		return nil, err
	}
	return queue.Recorded(s.List()), nil
}

// Brokers returns the service's brokers, connected where that is possible.
func (j *Journal) Brokers(ctx context.Context) ([]queue.Broker, error) {
	brokers, err := j.Recorded(ctx)
	if err != nil || j.Connect == nil {
		return brokers, err
	}
	return j.Connect(ctx, brokers), nil
}

// Queues returns the queues that the tool may look into.
func (j *Journal) Queues(ctx context.Context) (*queue.Set, error) {
	brokers, err := j.Brokers(ctx)
	if err != nil {
		return nil, err
	}
	set := queue.Open(ctx, brokers)
	isForeign := func(q *queue.Queue) bool { return !q.OwnTopic }
	if j.Confined && slices.ContainsFunc(set.Queues, isForeign) {
		set.Queues = slices.DeleteFunc(set.Queues, isForeign)
		set.Missed = append(set.Missed, queue.Place{
			Name: "topics that the service has not declared", Status: queue.Skipped, Note: `run "longshore find" on the journal to search them`,
		})
	}
	return set, nil
}

// checkChange returns an error if j is Confined and the service does not read q.
func (j *Journal) checkChange(q *queue.Queue) error {
	if j.Confined && !q.Own {
		return stored.Invalid("this service does not read the queue %q: change it with the longshore command", q.QueueName)
	}
	return nil
}

// Purge purges the named queue, if the tool may change it. See queue.Queue.Purge.
func (j *Journal) Purge(ctx context.Context, name stored.QueueName, newest string) (journaltype.Result, error) {
	set, err := j.Queues(ctx)
	if err != nil {
		return journaltype.Result{}, err
	}
	q, err := set.Find(name)
	if err == nil {
		err = j.checkChange(q)
	}
	if err != nil {
		return journaltype.Result{}, err
	}
	return q.Purge(ctx, newest)
}

// eachQueue calls f for each queue that has some of the IDs. It skips those that no longer exist.
func (j *Journal) eachQueue(ctx context.Context, ids []string, f func(q *queue.Queue, ids []string) error) error {
	byQueue := make(map[stored.QueueName][]string)
	for _, id := range ids {
		if name, brokerID := stored.ParseQueuedID(id); brokerID != "" {
			byQueue[name] = append(byQueue[name], id)
		}
	}
	if len(byQueue) == 0 {
		return nil
	}
	set, err := j.Queues(ctx)
	if err != nil {
		return err
	}
	for name, ids := range byQueue {
		q, err := set.Find(name)
		if err == nil {
			err = f(q, ids)
		}
		if err != nil && !errors.Is(err, stored.ErrNotFound) {
			return err
		}
	}
	return nil
}

func (j *Journal) getQueued(ctx context.Context, id string, state journaltype.State) (journaltype.Entry, error) {
	var found []journaltype.Entry
	err := j.Reread(ctx, stored.Queued, []string{id}, func(m *stored.Message) {
		if state == "" || m.Entry.State == state {
			found = append(found, *m.Entry)
		}
	})
	return stored.First(found, err, fmt.Errorf("%w %q: it may have become due, or been handled or cancelled", stored.ErrNotFound, id))
}

// changeQueued applies action to the messages in f.IDs that are in a broker's queue, and then calls the
// journal callback for the other IDs. The queues come first, because they hold the later messages of each key.
func (j *Journal) changeQueued(
	ctx context.Context, action queue.Action, f journaltype.Filter, journal func(context.Context, journaltype.Filter) (journaltype.Result, error),
) (total journaltype.Result, err error) {
	err = j.eachQueue(ctx, f.IDs, func(q *queue.Queue, ids []string) error {
		if err := j.checkChange(q); err != nil {
			return err
		}
		var selected []string
		if err := q.Reread(ctx, ids, func(m *stored.Message) {
			switch {
			case m.InUse:
				total.Publishing++
			case f.State == "" || m.Entry.State == f.State:
				selected = append(selected, m.ID)
			}
		}); err != nil {
			return err
		}
		return q.Apply(ctx, action, selected, &total)
	})
	inJournal := func(id string) bool { return stored.TableOf(id) != stored.Queued }
	if err != nil || j.Inspector == nil || len(f.IDs) > 0 && !slices.ContainsFunc(f.IDs, inJournal) {
		return total, err
	}
	r, err := journal(ctx, f)
	return journaltype.Result{Changed: total.Changed + r.Changed, Publishing: total.Publishing + r.Publishing}, err
}
