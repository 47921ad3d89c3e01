// SPDX-License-Identifier: Apache-2.0

package queue

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"time"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host/journaltype"
	"github.com/longshore-go/longshore/internal/journal/stored"
	"github.com/longshore-go/longshore/internal/wire/convert"
	"github.com/longshore-go/longshore/internal/wire/transportpb"
)

const (
	// callTimeout keeps an unresponsive broker from delaying the search of other places.
	callTimeout = 15 * time.Second
	// pageSize is the protocol's limit on messages per call. A tool's batch fits in one call, so it stays in order.
	pageSize = stored.PageEntries
)

// Queue gives access to the messages of one consumer group. Its methods use IDs made by stored.QueuedID.
type Queue struct {
	stored.QueueName
	Own      bool // the service consumes this queue
	OwnTopic bool // the service reads the queue's topic, or has declared it as a destination
	KeyFunc  bool // only the service can compute a message's key

	broker *Broker
	name   *transportpb.Queue
}

func newQueue(b *Broker, name *transportpb.Queue) *Queue {
	q := &Queue{QueueName: stored.QueueName{Endpoint: b.Endpoint, Topic: name.GetName(), Group: name.GetGroup()}, broker: b, name: name}
	s := b.subscription(q.Topic)
	q.OwnTopic = s != nil || slices.Contains(b.Destinations, q.Topic)
	q.Own = s != nil && s.Group == q.Group
	q.KeyFunc = q.Own && s.KeyFunc
	return q
}

// Queue returns the queue of one of b's subscriptions.
func (b *Broker) Queue(s *stored.Source) *Queue {
	return newQueue(b, &transportpb.Queue{Name: s.Subscription, Group: s.Group})
}

func (q *Queue) sameAs(other *Queue) bool {
	a, b := q.broker, other.broker
	return a.Store != "" && a.Store == b.Store && a.Transport == b.Transport && q.Topic == other.Topic && q.Group == other.Group
}

// SortKey returns a key that orders the queues, so that a paged search can resume.
func (q *Queue) SortKey() string { return stored.QueuedID(q.QueueName, "") }

// Filter selects the queued messages that match all of its non-empty fields.
type Filter struct {
	stored.QueueName
	Own   bool // select only the consumer groups of this service
	State journaltype.State
	Key   string
}

// Select returns the queues that f selects, and the unsearched places that could also hold a matching message.
func (s *Set) Select(f Filter) (queues []*Queue, others []Place) {
	allows := func(wanted, name string) bool { return wanted == "" || wanted == name }
	for _, p := range s.Missed {
		if p.endpoint == "" || allows(f.Endpoint, p.endpoint) {
			others = append(others, p)
		}
	}
	foreign := Place{Name: "groups that the service is not known to read", Status: Skipped, Note: `see "longshore queue list"`}
	for _, q := range s.Queues {
		switch {
		case !allows(f.Endpoint, q.Endpoint) || !allows(f.Topic, q.Topic) || !allows(f.Group, q.Group):
		case q.Own || !f.Own:
			queues = append(queues, q)
		case !slices.Contains(others, foreign):
			others = append(others, foreign)
		}
	}
	return queues, others
}

// ComputedKeys returns a Place for each queue of f that uses ByKeyFunc. A search by key sees only the key
// header in those queues, not the computed keys.
func (s *Set) ComputedKeys(f Filter) (places []Place) {
	queues, _ := s.Select(f)
	for _, q := range queues {
		if q.KeyFunc {
			places = append(places, Place{Name: "the ByKeyFunc keys of queue " + q.String(), Status: Unsupported, Note: "the queue does not store them, so search by text"})
		}
	}
	return places
}

// States maps each QueuedState of the protocol to an entry's state. Index 0 is the empty state.
var States = []journaltype.State{
	transportpb.QueuedState_QUEUED_STATE_READY:    stored.StateReady,
	transportpb.QueuedState_QUEUED_STATE_DELAYED:  journaltype.StateScheduled,
	transportpb.QueuedState_QUEUED_STATE_RETRYING: journaltype.StateWaiting,
	transportpb.QueuedState_QUEUED_STATE_HELD:     journaltype.StateHeld,
	transportpb.QueuedState_QUEUED_STATE_LEASED:   journaltype.StateRunning,
}

// CheckState returns an error that matches fs.ErrInvalid unless state is among States.
func CheckState(state journaltype.State) error {
	if !slices.Contains(States, state) {
		return stored.Invalid("no queued message has the state %q: use ready, scheduled, waiting, held or running", state)
	}
	return nil
}

// Page is a part of a queue or a table.
type Page struct {
	Messages []*stored.Message // the page's messages; may be empty even if more pages follow
	Next     string            // the ID after which the next page starts; empty at the end
	Skipped  int               // the number of messages that a filter has left out
}

// Read returns a page of the messages that match f's State and Key, newest first, starting after the given ID.
func (q *Queue) Read(ctx context.Context, f Filter, after string) (Page, error) {
	state := slices.Index(States, f.State)
	if state < 0 {
		return Page{}, nil
	}
	return q.list(ctx, &transportpb.ListQueuedRequest{State: transportpb.QueuedState(state), Key: []byte(f.Key)}, after) //nolint:gosec // an index into States
}

func (q *Queue) list(ctx context.Context, r *transportpb.ListQueuedRequest, after string) (p Page, _ error) {
	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	r.Queue, r.Limit = q.name, pageSize
	_, r.Before = stored.ParseQueuedID(after)
	response, err := q.broker.Link.ListQueued(ctx, r)
	if err != nil {
		return p, err
	}
	if next := response.GetNext(); next != "" {
		if next == r.GetBefore() {
			return p, errors.New("the transport's list does not advance: report that to its author")
		}
		p.Next = stored.QueuedID(q.QueueName, next)
	}
	p.Skipped = int(response.GetSkipped())
	for _, m := range response.GetMessages() {
		p.Messages = append(p.Messages, stored.FromEntry(q.entry(m)))
	}
	return p, nil
}

func (q *Queue) entry(m *transportpb.QueuedMessage) *journaltype.Entry {
	e := &journaltype.Entry{State: stored.StateReady, HostData: (&stored.HostData{PublishedAt: m.GetPublishedAt(), Identity: m.GetIdentity()}).Encode()}
	e.ID, e.Attempt = stored.QueuedID(q.QueueName, m.GetId()), uint64(m.GetAttempts())
	e.Copy = journaltype.Copy{
		Message: convert.ToMessage(m.GetMessage()), To: core.Destination{Endpoint: q.Endpoint, Name: q.Topic}, Endpoint: q.Endpoint, Subscription: q.Topic,
	}
	e.Reason = convert.LastError(m.GetLastError())
	e.OrderKey = stored.KeyOf(&e.Copy.Message)
	if state := int(m.GetState()); state > 0 && state < len(States) {
		e.State = States[state]
	}
	e.Due = time.Unix(0, cmp.Or(m.GetDue(), m.GetPublishedAt(), time.Now().UnixNano()))
	return e
}

// EachPage visits all messages, newest first, starting after the given ID.
func (q *Queue) EachPage(ctx context.Context, after string, visit func([]*stored.Message) error) error {
	return q.eachPage(ctx, nil, after, visit)
}

func (q *Queue) eachPage(ctx context.Context, brokerIDs []string, after string, visit func([]*stored.Message) error) error {
	for seen := 0; ; {
		page, err := q.list(ctx, &transportpb.ListQueuedRequest{Ids: brokerIDs}, after)
		if err == nil {
			err = visit(page.Messages)
		}
		seen += len(page.Messages)
		if err != nil || page.Next == "" || seen > 0 && seen == len(brokerIDs) {
			return err
		}
		after = page.Next
	}
}

// Reread visits the messages that have one of the IDs.
func (q *Queue) Reread(ctx context.Context, ids []string, visit func(*stored.Message)) error {
	for batch := range slices.Chunk(brokerIDs(ids), pageSize) {
		if err := q.eachPage(ctx, batch, "", func(page []*stored.Message) error {
			for _, m := range page {
				visit(m)
			}
			return nil
		}); err != nil {
			return err
		}
	}
	return nil
}

// Action is a change of queued messages.
type Action = transportpb.QueuedAction

// The actions.
const (
	Delete = transportpb.QueuedAction_QUEUED_ACTION_DELETE
	RunNow = transportpb.QueuedAction_QUEUED_ACTION_RUN_NOW
)

// Change applies an action to the messages that are not leased. It returns the IDs of those that it has
// changed, also after an error. If the transport cannot make the change, the error matches fs.ErrInvalid.
func (q *Queue) Change(ctx context.Context, action Action, ids []string) (changed []string, _ error) {
	if !q.broker.Changeable {
		return nil, stored.Invalid("the transport of %q cannot change queued messages: use the broker's own tools", q.Endpoint)
	}
	for batch := range slices.Chunk(brokerIDs(ids), pageSize) {
		limited, cancel := context.WithTimeout(ctx, callTimeout)
		r, err := q.broker.Link.ChangeQueued(limited, &transportpb.ChangeQueuedRequest{Queue: q.name, Action: action, Ids: batch})
		cancel()
		if fault, ok := errors.AsType[*core.Fault](err); ok && fault.Code == core.FaultUnsupported {
			err = stored.Invalid("%v", err)
		}
		if err != nil {
			return changed, err
		}
		for _, id := range r.GetIds() {
			changed = append(changed, stored.QueuedID(q.QueueName, id))
		}
	}
	return changed, nil
}

// Apply is like Change, but adds its counts to total, in the same way as a journal's methods.
func (q *Queue) Apply(ctx context.Context, action Action, ids []string, total *journaltype.Result) error {
	changed, err := q.Change(ctx, action, ids)
	total.Changed += len(changed)
	if err != nil {
		return err
	}
	slices.Sort(changed)
	rest := slices.DeleteFunc(slices.Clone(ids), func(id string) bool {
		_, isChanged := slices.BinarySearch(changed, id)
		return isChanged
	})
	return q.Reread(ctx, rest, func(m *stored.Message) {
		if m.InUse || action == Delete {
			total.Publishing++
		} else {
			total.Changed++ // the message was already due, so RunNow had nothing to do
		}
	})
}

// Purge deletes the message whose ID is `newest` and all older ones, or all messages if that ID is empty.
// It deletes newer messages first, because deleting a key's first message would let the next one run.
func (q *Queue) Purge(ctx context.Context, newest string) (total journaltype.Result, err error) {
	if newest != "" {
		if err := q.Apply(ctx, Delete, []string{newest}, &total); err != nil {
			return total, err
		}
	}
	err = q.EachPage(ctx, newest, func(page []*stored.Message) error { return q.Apply(ctx, Delete, stored.IDs(page), &total) })
	return total, err
}

func brokerIDs(ids []string) []string {
	all := make([]string, len(ids))
	for i, id := range ids {
		_, all[i] = stored.ParseQueuedID(id)
	}
	return all
}
