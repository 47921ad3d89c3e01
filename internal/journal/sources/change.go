// SPDX-License-Identifier: Apache-2.0

package sources

import (
	"fmt"
	"slices"
	"time"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/internal/journal/stored"
)

// longestDeploy is how long replicas with a subscription's old and new name may run side by side.
// After that, they are taken for different programs.
const longestDeploy = 24 * time.Hour

// plannedReplica is the ID of a replica that has not started.
const plannedReplica = -1

// Change is a source that was replaced without a drain, and so may have messages that nothing reads.
type Change struct {
	Endpoint     string `json:"endpoint"`
	Subscription string `json:"subscription"`
	Headline     string `json:"headline"`
	Advice       string `json:"advice"`

	from, to *Source
}

// Changes returns the unplanned changes that nobody has dismissed.
func (s *State) Changes() (all []Change) {
	for _, from := range s.Sources {
		if !from.keepsMessages() && !s.splitsOutbox(from) || from.Dismissed || !s.inUse(from) && from.drained() {
			continue
		}
		if to := s.successor(from); to != nil && !s.isPlanned(from, to) {
			all = append(all, s.describe(from, to))
		}
	}
	return all
}

// ChangesWith is like Changes, as if a replica with the given sources had started. s must not be stored afterwards.
func (s *State) ChangesWith(planned []stored.Source) []Change {
	actual, r := s.Changes(), Report{Replica: plannedReplica}
	for _, source := range planned {
		r.Readings = append(r.Readings, Reading{Source: source})
	}
	// A journal that is not shared has room for one host.
	s.Live = slices.DeleteFunc(s.Live, func(r Replica) bool { return r.ID == 0 })
	s.Live = append(s.Live, Replica{ID: plannedReplica})
	s.Apply(&r)

	all := s.Changes()
	for i, c := range all {
		if j := slices.IndexFunc(actual, func(other Change) bool { return other.from == c.from && other.to == c.to }); j >= 0 {
			all[i] = actual[j]
			continue
		}
		if s.Members[plannedReplica].has(c.from) { // it returns to an earlier source
			c.from, c.to = c.to, c.from
		}
		all[i].Headline = fmt.Sprintf("These settings change %s %s without a drain", nameOf(c.from.at()), difference(c.from, c.to))
		all[i].Advice = "Drain it before you deploy them: see longshore move --help. " +
			"If you do not need its messages, run longshore move dismiss with --subscription."
	}
	return all
}

// splitsOutbox reports whether the source is an endpoint on whose transport a replica without subscriptions
// disagrees. The outbox may then go to a broker that no subscription reads.
func (s *State) splitsOutbox(source *Source) bool {
	if source.Subscription != "" || !s.inUse(source) {
		return false
	}
	read := s.all(func(other *Source) bool {
		return other.Endpoint == source.Endpoint && other.keepsMessages() && s.inUse(other)
	})
	return len(read) > 0 && !slices.ContainsFunc(read, func(other *Source) bool { return s.rival(other) != nil })
}

// successor returns the source that has replaced the given one, or nil.
func (s *State) successor(source *Source) *Source {
	if current := s.current(source); current != source {
		return current
	}
	// A replica of an earlier release reports only its names.
	served := s.inUse(source) || slices.ContainsFunc(s.Live, func(r Replica) bool { return slices.Contains(r.Subscriptions, source.at()) })
	if other := s.byID(source.OtherName); other != nil && !served && s.compareUse(other, source) > 0 {
		return other
	}
	return nil
}

// isPlanned reports whether a change is part of a move. A move can lead back to an earlier source.
func (s *State) isPlanned(from, to *Source) bool { return from.Old || to.Old && s.inUse(from) }

// rival returns another source of the same name that is in use, or nil.
func (s *State) rival(source *Source) *Source {
	return s.first(func(other *Source) bool { return other != source && other.at() == source.at() && s.inUse(other) })
}

func (s *State) describe(from, to *Source) Change {
	c := Change{Endpoint: from.Endpoint, Subscription: from.Subscription, from: from, to: to}
	if s.inUse(from) {
		c.Headline = fmt.Sprintf("Replicas disagree on %s: some use %s, and others %s", nameOf(from.at()), from.place(), to.place())
		c.Advice = "Keep a replica on the source that you are leaving until it has no backlog and no delayed messages. " +
			"If the difference is intended, run longshore move dismiss."
		return c
	}
	c.Headline = fmt.Sprintf("Subscription %q has changed %s without a drain", c.Subscription, difference(from, to))
	c.Advice = "Run one replica with the old settings until it has no backlog and no delayed messages. " +
		"If nothing is left there, run longshore move dismiss."
	return c
}

func difference(from, to *Source) string {
	if from.Subscription != to.Subscription {
		return fmt.Sprintf("to the name %q", to.Subscription)
	}
	return fmt.Sprintf("from %s to %s", from.place(), to.place())
}

// noteRenames links each new name among a replica's sources with the names that the replica lacks.
// Sources up to lastID were known before.
func (s *State) noteRenames(own []*Source, lastID int) {
	for _, source := range own {
		if slices.Contains(own, s.byID(source.OtherName)) || s.outlastsRename(source) {
			source.OtherName = 0
		}
		isKnownName := s.first(func(other *Source) bool { return other.ID <= lastID && other.at() == source.at() }) != nil
		if isKnownName || !source.keepsMessages() {
			continue
		}
		for _, former := range s.Sources {
			related := former.Endpoint == source.Endpoint || former.Subscription == source.Subscription
			kept := slices.ContainsFunc(own, func(o *Source) bool { return o.at() == former.at() || o.readsSame(&former.Source) })
			if related && !kept && former.keepsMessages() {
				former.OtherName = source.ID
				source.OtherName = former.ID // a rollback leaves the new name behind
			}
		}
	}
}

// outlastsRename reports whether a source that is in use has run beside its other name for too long.
func (s *State) outlastsRename(source *Source) bool {
	other := s.byID(source.OtherName)
	return other != nil && s.inUse(other) && min(s.Now().Sub(source.Added), s.Now().Sub(other.Added)) > longestDeploy
}

// Dismiss ends the reports that match the non-empty fields of at, and returns their headlines. If at names a
// subscription without a report, it dismisses the next change instead.
func (s *State) Dismiss(at core.Destination) (dismissed []string, _ error) {
	for _, c := range s.Changes() {
		if !c.from.matches(at) {
			continue
		}
		c.from.Dismissed, c.from.OtherName = true, 0
		if c.to.OtherName == c.from.ID {
			c.to.OtherName = 0
		}
		dismissed = append(dismissed, c.Headline)
	}
	if len(dismissed) > 0 || at.Name == "" {
		return dismissed, nil
	}
	matching := s.all(func(source *Source) bool { return source.matches(at) })
	if len(matching) == 0 {
		return nil, unknownName(at)
	}
	for _, source := range matching {
		source.Dismissed = true
	}
	return nil, nil
}

func nameOf(at core.Destination) string {
	if at.Name == "" {
		return fmt.Sprintf("endpoint %q", at.Endpoint)
	}
	return fmt.Sprintf("subscription %q", at.Name)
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
		// A subscription that has no successor may belong to a program that is stopped.
		return source.matches(at) && !s.inUse(source) && (!served || s.successor(source) != nil || !s.usesTransportOf(source))
	})
	switch {
	case slices.ContainsFunc(former, func(source *Source) bool { return source.Old && s.rival(source) != nil }):
		return stored.Invalid("the subscription is moving: finish or abort the move first")
	case len(former) > 0:
		s.Sources = slices.DeleteFunc(s.Sources, func(source *Source) bool { return slices.Contains(former, source) })
		return nil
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
