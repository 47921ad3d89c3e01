// SPDX-License-Identifier: Apache-2.0

package sources

import (
	"fmt"
	"slices"
	"time"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/internal/journal/stored"
)

// plannedReplica is the ID of the imaginary replica that ChangesWith adds.
const plannedReplica = -1

// Notice tells an operator that a source may have messages which nothing reads. It is part of the JSON output.
type Notice struct {
	Endpoint     string `json:"endpoint"`
	Subscription string `json:"subscription"`
	Headline     string `json:"headline"`
	Advice       string `json:"advice"`
	Count        Count  `json:"count,omitzero"` // the source's last message count
	Risk         bool   `json:"risk,omitempty"` // the notice makes doctor --strict fail

	from, to *Source // the former source and its replacement; `to` is nil in a notice from Unread
}

// Changes returns the sources whose transport, group or store has changed outside a move, and those on
// which replicas disagree.
func (s *State) Changes() (all []Notice) {
	for _, from := range s.Sources {
		if !s.isReportable(from) || from.Target {
			continue
		}
		switch to := s.successor(from); {
		case to == nil, to.Old && s.inUse(from): // no change, or a move is returning to this earlier source
		case !s.inUse(from):
			all = append(all, describeChange(from, to))
		case from.Subscription != "":
			all = append(all, describeDisagreement(from, to, !from.sameGroup(&to.Source)))
		default:
			all = append(all, s.splitOutbox(from, to)...)
		}
	}
	return all
}

// Unread returns a Notice for each durable source that no replica reads, unless Changes reports it.
func (s *State) Unread() (all []Notice) {
	for _, source := range s.Sources {
		if !source.keepsMessages() || !s.isReportable(source) || source.UnreadDismissed || s.isRead(source) {
			continue
		}
		if source.Target && !s.Moving(source.Endpoint) || !source.Target && s.successor(source) == nil {
			all = append(all, s.describeUnread(source))
		}
	}
	return all
}

// isReportable reports whether a source may get a Notice.
func (s *State) isReportable(source *Source) bool {
	switch {
	case source.Temporary, source.Dismissed, source.Old:
		return false
	case source.Watched, source.Target, s.inUse(source):
		return true
	default:
		return source.keepsMessages() && !source.drained()
	}
}

// isRead reports whether a live replica reads a source, on an endpoint of any name.
func (s *State) isRead(source *Source) bool {
	// For a replica without a Member, only the names of its subscriptions are known.
	mayRead := func(r Replica) bool { return s.Members[r.ID] == nil && slices.Contains(r.Subscriptions, source.at()) }
	return slices.ContainsFunc(s.Live, mayRead) ||
		s.first(func(other *Source) bool { return other.readsSame(&source.Source) && s.inUse(other) }) != nil
}

// splitOutbox returns a notice that replicas use different brokers for an endpoint, so outbox messages may
// go to a broker that nobody reads. It returns nil if a subscription of the endpoint already has that notice,
// or if the endpoint is not Watched and has no durable subscription in use.
func (s *State) splitOutbox(from, to *Source) []Notice {
	read := s.all(func(other *Source) bool {
		return other.Endpoint == from.Endpoint && other.keepsMessages() && s.inUse(other)
	})
	if len(read) == 0 && !from.Watched || slices.ContainsFunc(read, func(other *Source) bool { return s.rival(other) != nil }) {
		return nil
	}
	return []Notice{describeDisagreement(from, to, len(read) > 0 && from.Transport != to.Transport)}
}

// ChangesWith adds a replica with the given sources, and returns the Changes. s must not be stored afterwards.
func (s *State) ChangesWith(planned []stored.Source) []Notice {
	actual, r := s.Changes(), Report{Replica: plannedReplica}
	for _, source := range planned {
		r.Readings = append(r.Readings, Reading{Source: source})
	}
	// An unshared journal has only one host, with ID 0, which the planned replica replaces.
	s.Live = slices.DeleteFunc(s.Live, func(r Replica) bool { return r.ID == 0 })
	s.Live = append(s.Live, Replica{ID: plannedReplica})
	s.Apply(&r)

	all := s.Changes()
	for i, c := range all {
		switch j := slices.IndexFunc(actual, func(other Notice) bool { return other.from == c.from && other.to == c.to }); {
		case j >= 0:
			all[i] = actual[j]
		case s.Members[plannedReplica].has(c.from): // the planned settings return to an earlier source
			all[i] = describePlan(c.to, c.from)
		default:
			all[i] = describePlan(c.from, c.to)
		}
	}
	return all
}

// successor returns the source that has replaced the given one, or nil.
func (s *State) successor(source *Source) *Source {
	// An earlier release ignores stores, so the record can contain two entries for the same source.
	if current := s.current(source); !current.readsSame(&source.Source) {
		return current
	}
	return nil
}

// hasLeftBrokerOf reports whether a source's endpoint has another transport or store now.
func (s *State) hasLeftBrokerOf(source *Source) bool {
	endpoint := s.first(func(other *Source) bool { return other.at() == core.Destination{Endpoint: source.Endpoint} })
	return endpoint != nil && !s.current(endpoint).SameBroker(&source.Source)
}

// rival returns another source of the same name that is in use, or nil.
func (s *State) rival(source *Source) *Source {
	return s.first(func(other *Source) bool { return other != source && other.at() == source.at() && s.inUse(other) })
}

// Dismiss suppresses the notices that match the non-empty fields of at, and returns their headlines.
// If at names a subscription that has not changed, it suppresses the notice of its next change too.
func (s *State) Dismiss(at core.Destination) (dismissed []string, _ error) {
	s.removeGone()
	var changed bool
	for _, n := range append(s.Changes(), s.Unread()...) {
		switch {
		case !n.from.matches(at):
			continue
		case n.to == nil:
			n.from.UnreadDismissed = true
		case s.inUse(n.from):
			n.from.Dismissed = true
		default:
			n.from.assumeDrained(s.Now())
			n.from.Watched = false
			n.to.Dismissed = false // the disagreement has ended, so report any later change
		}
		changed = changed || s.successor(n.from) != nil
		dismissed = append(dismissed, n.Headline)
	}
	if changed || at.Name == "" {
		return dismissed, nil
	}
	matching := s.all(func(source *Source) bool { return source.matches(at) })
	if len(matching) == 0 {
		return nil, unknownName(at)
	}
	for _, source := range matching {
		source.Dismissed = true
	}
	return append(dismissed, fmt.Sprintf("A change of %s in the next deploy", nameOf(at))), nil
}

// assumeDrained records a count of zero because an operator has confirmed that the source is empty.
// The next use of the source replaces that count.
func (s *Source) assumeDrained(now time.Time) {
	s.Count, s.ActiveAt = Count{At: now}, time.Time{}
}

func unknownName(at core.Destination) error {
	return stored.Invalid("the journal has no record of %s: check its name", nameOf(at))
}

// Forget removes the former sources of a subscription, or of an endpoint if at has no Name.
func (s *State) Forget(at core.Destination) error {
	if s.Moving(at.Endpoint) && at.Name == "" {
		return stored.Invalid("the endpoint is moving: finish or abort the move first")
	}
	served := s.first(func(source *Source) bool { return source.at() == at && s.inUse(source) }) != nil
	former := s.all(func(source *Source) bool {
		// Keep a subscription that has not been replaced, because it may belong to a stopped program.
		return source.matches(at) && !s.inUse(source) && (!served || s.successor(source) != nil || !s.usesTransportOf(source))
	})
	switch {
	case slices.ContainsFunc(former, func(source *Source) bool { return source.Old && s.rival(source) != nil }):
		return stored.Invalid("the subscription is moving: finish or abort the move first")
	case len(former) > 0:
		s.Sources = slices.DeleteFunc(s.Sources, func(source *Source) bool { return slices.Contains(former, source) })
		s.forgetSubscribed(former)
		return nil
	case served && at.Name == "":
		return stored.Invalid("a running replica still uses it: deploy the service without it first, or add --subscription")
	case served:
		return stored.Invalid("a running replica still uses it: deploy the service without it first")
	default:
		return unknownName(at)
	}
}

// usesTransportOf reports whether a live replica has the source's endpoint, with the same transport.
func (s *State) usesTransportOf(source *Source) bool {
	endpoint := s.Find(&stored.Source{Endpoint: source.Endpoint, Transport: source.Transport})
	return endpoint != nil && s.inUse(endpoint)
}

func (s *Source) matches(at core.Destination) bool {
	return (at.Endpoint == "" || at.Endpoint == s.Endpoint) && (at.Name == "" || at.Name == s.Subscription)
}
