// SPDX-License-Identifier: Apache-2.0

// Package queue lists and changes the messages that wait at a service's brokers, and names the places
// that it cannot reach. It presents each message as a journal's entry, so that the tools treat both alike.
package queue

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/longshore-go/longshore/internal/journal/stored"
	"github.com/longshore-go/longshore/internal/wire/link"
	"github.com/longshore-go/longshore/internal/wire/transportpb"
)

// Broker is a tool's view of one endpoint of a service. A zero Broker stands for all unknown endpoints.
type Broker struct {
	stored.Source
	Subscriptions []stored.Source
	Destinations  []string  // the destinations that the service has declared, if a host described the endpoint
	Unknown       bool      // it is unknown whether the broker is searchable; Err says why
	Changeable    bool      // the transport can change queued messages
	Link          link.Link // the connection to the plugin, or nil
	Err           error     // why Link is nil; its message ends with the fix
}

// ErrNoConnection is the Err of a broker that appears only in the journal's record.
var ErrNoConnection = errors.New("this program has no connection to it: use the longshore command, or erase.Queues with a host that has it; " +
	`if it is gone, run "longshore queue forget"`)

// Recorded returns the brokers in a journal's record, without connections. An endpoint yields one
// broker for each transport and store that it has used.
func Recorded(sources []stored.Source) (all []Broker) {
	for _, s := range sources {
		i := slices.IndexFunc(all, func(b Broker) bool { return b.Endpoint == s.Endpoint && b.SameBroker(&s) })
		if i < 0 {
			i = len(all)
			all = append(all, Broker{Source: s, Err: ErrNoConnection})
		}
		if s.Subscription != "" {
			all[i].Subscriptions = append(all[i].Subscriptions, s)
		}
	}
	return all
}

// Merge returns the live brokers, plus the endpoints and subscriptions that appear only in the record.
func Merge(live, recorded []Broker) []Broker {
	for _, r := range recorded {
		i := slices.IndexFunc(live, func(b Broker) bool { return b.Endpoint == r.Endpoint && b.SameBroker(&r.Source) })
		if i < 0 {
			live = append(live, r)
			continue
		}
		for _, s := range r.Subscriptions {
			if live[i].subscription(s.Subscription) == nil {
				live[i].Subscriptions = append(live[i].Subscriptions, s)
			}
		}
	}
	return live
}

func (b *Broker) subscription(name string) *stored.Source {
	if i := slices.IndexFunc(b.Subscriptions, func(s stored.Source) bool { return s.Subscription == name }); i >= 0 {
		return &b.Subscriptions[i]
	}
	return nil
}

// Status says whether a tool has searched a Place. Its values are part of the JSON output.
type Status string

// The statuses.
const (
	Searched    Status = "searched"
	Pending     Status = "pending"     // a later page of results will search this place
	Skipped     Status = "skipped"     // the request excludes this place
	Unreachable Status = "unreachable" // the search failed
	Unsupported Status = "unsupported" // no tool can search this place
)

// Place is a location where messages can wait, such as a queue or a journal.
type Place struct {
	Name   string `json:"name"`
	Status Status `json:"status"`
	Note   string `json:"note,omitempty"`
	Error  string `json:"error,omitempty"`

	endpoint string // set if the place is a whole endpoint
}

// String returns the name, followed by the note or the error.
func (p Place) String() string {
	if detail := cmp.Or(p.Error, p.Note); detail != "" {
		return p.Name + ": " + detail
	}
	return p.Name
}

// LeftOut returns b as a Place that was not searched. advice explains how to search it, if that is possible.
func (b *Broker) LeftOut(advice string) Place {
	p := Place{Name: "endpoint " + b.Endpoint + " (" + b.Transport + ")", Status: Skipped, Note: advice, endpoint: b.Endpoint}
	switch {
	case b.Endpoint == "":
		p.Name, p.Status, p.Note = "the service's brokers", Unsupported, "the journal has no record of them until the service starts with this release"
	case b.Searchable:
	case b.Unknown:
		p.Status, p.Error = Unsupported, b.Err.Error()
	default:
		p.Status, p.Note = Unsupported, "the transport cannot show the messages that it has yet to deliver, or still retains"
	}
	return p
}

// Set is the queues of a service's brokers.
type Set struct {
	Queues []*Queue // sorted by SortKey
	Missed []Place  // the brokers whose queues are unknown

	brokers []Broker
}

// Open asks each broker for its queues.
func Open(ctx context.Context, brokers []Broker) *Set {
	if len(brokers) == 0 {
		brokers = []Broker{{}}
	}
	s := &Set{brokers: brokers}
	for i := range brokers {
		b := &brokers[i]
		if !b.Searchable {
			s.Missed = append(s.Missed, b.LeftOut(""))
		} else if err := s.addQueues(ctx, b); err != nil {
			s.Missed = append(s.Missed, Place{Name: b.LeftOut("").Name, Status: Unreachable, Error: err.Error(), endpoint: b.Endpoint})
		}
	}
	slices.SortFunc(s.Queues, func(a, b *Queue) int { return cmp.Compare(a.SortKey(), b.SortKey()) })
	return s
}

func (s *Set) addQueues(ctx context.Context, b *Broker) error {
	if b.Link == nil {
		return b.Err
	}
	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	r, err := b.Link.ListQueues(ctx, new(transportpb.ListQueuesRequest))
	earlier := len(s.Queues)
	for _, listed := range r.GetQueues() {
		q := newQueue(b, listed)
		if slices.ContainsFunc(s.Queues[:earlier], func(other *Queue) bool { return other.QueueName == q.QueueName }) { // a repeated name would make message IDs ambiguous
			return errors.New("another transport or store of the endpoint has queues of the same names: " +
				`give only the journal's URL, or run "longshore queue forget" once the former one is empty`)
		}
		// Two endpoints can share a broker. A queue is then listed under the endpoint that reads it.
		switch i := slices.IndexFunc(s.Queues[:earlier], q.sameAs); {
		case i < 0:
			s.Queues = append(s.Queues, q)
		case q.Own || q.OwnTopic && !s.Queues[i].OwnTopic:
			s.Queues[i] = q
		}
	}
	return err
}

// Lacks reports whether the service certainly lacks the endpoint or, if one is given, the subscription.
func (s *Set) Lacks(endpoint, subscription string) bool {
	return !slices.ContainsFunc(s.brokers, func(b Broker) bool {
		// Without a journal record, the subscriptions of a service file's endpoint are unknown, so any may exist.
		return b.Endpoint == "" || b.Endpoint == endpoint && (subscription == "" || len(b.Subscriptions) == 0 || b.subscription(subscription) != nil)
	})
}

// Find returns a queue by its name. Its error matches stored.ErrNotFound if the queue certainly does not exist.
func (s *Set) Find(name stored.QueueName) (*Queue, error) {
	if i := slices.IndexFunc(s.Queues, func(q *Queue) bool { return q.QueueName == name }); i >= 0 {
		return s.Queues[i], nil
	}
	_, missed := s.Select(Filter{QueueName: name})
	return nil, cmp.Or(Failure(missed), fmt.Errorf(`%w: there is no queue %q: see "longshore queue list"`, stored.ErrNotFound, name))
}

// ErrUnreachable means that a searchable queue could not be reached.
var ErrUnreachable = errors.New("a queue could not be reached")

// Failure returns an error for the first unreachable place, or nil. It leaves out the broker's own
// error, which the admin API may have to redact.
func Failure(places []Place) error {
	for _, p := range places {
		if p.Status == Unreachable {
			return fmt.Errorf(`%w: %q: see "longshore queue list" for the cause`, ErrUnreachable, p.Name)
		}
	}
	return nil
}
