// SPDX-License-Identifier: Apache-2.0

package sources

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"github.com/longshore-go/longshore/internal/journal/stored"
)

// maxFormer limits how many unused sources the record keeps, in case a service generates its names.
const maxFormer = 1000

// maxCountAge is the age at which a count is treated as partial, because the broker has stopped
// answering. A transport may count only once a minute, and that count may already be a minute old.
const maxCountAge = 4 * time.Minute

// Report is a replica's description of its sources. Its times use the replica's clock.
type Report struct {
	Replica           int64
	Starting, Leaving bool
	Readings          []Reading
}

// Reading is the state of one source. See [Source] and [Member] for the fields.
type Reading struct {
	stored.Source
	Publishes bool // the source is an endpoint that is used for more than reading
	Open      bool
	Count     Count
	ActiveAt  time.Time
}

// needsWatch reports whether a change of the source could leave messages behind.
func (r *Reading) needsWatch() bool { return r.Publishes || r.Subscription != "" && !r.Temporary }

// Has reports whether the record already reflects r, so that Apply can be skipped outside a move.
func (s *State) Has(r *Report) bool {
	m := s.Members[r.Replica]
	return m != nil && !slices.ContainsFunc(r.Readings, func(reading Reading) bool {
		source := s.Find(&reading.Source)
		return source == nil || !m.has(source) || !source.Count.At.IsZero() || source.Target || reading.needsWatch() && !source.Watched
	})
}

// Apply adds a replica's report to the record.
func (s *State) Apply(r *Report) {
	s.removeGone()
	m := &Member{Left: r.Leaving}
	if earlier := s.Members[r.Replica]; earlier != nil {
		m.Parts = earlier.Parts
	}
	var own []*Source
	for i := range r.Readings {
		source := s.findOrAdd(&r.Readings[i])
		own = append(own, source)
		m.Sources = append(m.Sources, source.ID)
		if r.Readings[i].Open && s.Moving(source.Endpoint) {
			m.Open = append(m.Open, source.ID)
		}
	}
	put(&s.Members, r.Replica, m)

	for i, source := range own {
		s.noteUse(source, r, &r.Readings[i])
		s.noteCount(source, r, &r.Readings[i])
	}
	s.trim()
}

func (s *State) findOrAdd(reading *Reading) *Source {
	if source := s.Find(&reading.Source); source != nil {
		if !reading.GroupUnknown || source.GroupUnknown {
			store := cmp.Or(reading.Store, source.Store)
			source.Source = reading.Source
			source.Store = store
		}
		return source
	}
	s.LastID++
	source := &Source{Source: reading.Source, ID: s.LastID, Added: s.Now(), Seen: s.Now()}
	s.Sources = append(s.Sources, source)
	return source
}

func (s *State) noteUse(source *Source, r *Report, reading *Reading) {
	switch rival := s.rival(source); {
	case r.Leaving && rival != nil: // keep the other source of this name current, even if its replicas crash
		rival.Seen = s.Now()
	case r.Starting && rival == nil: // the source is in normal use again, so an earlier dismissal ends
		source.Seen, source.Dismissed = s.Now(), false
	case r.Starting, r.Leaving:
		source.Seen = s.Now()
	}
	source.UnreadDismissed = false
	if s.Moving(source.Endpoint) {
		source.Target = !source.Old && !source.Watched
	} else {
		source.Target = false
		source.Watched = source.Watched || reading.needsWatch()
	}
}

func (s *State) noteCount(source *Source, r *Report, reading *Reading) {
	if !r.Leaving && !s.Moving(source.Endpoint) {
		source.Count = Count{} // store no count for a running replica, because a crash would leave it out of date
		return
	}
	if r.Starting && !source.Old {
		source.Count = Count{} // discard any count that is left over from an aborted move
	}
	source.noteActivity(s.journalTime(reading.ActiveAt))
	if at := s.journalTime(reading.Count.At); at.After(source.Count.At) {
		source.Count = reading.Count
		source.Count.At = at
	}
	if at := source.Count.At; !at.IsZero() && s.Now().Sub(at) > maxCountAge {
		source.Count.Partial = true
	}
}

func (s *Source) noteActivity(at time.Time) {
	if at.After(s.ActiveAt) {
		s.ActiveAt = at
	}
}

// removeGone removes the members that are no longer live.
func (s *State) removeGone() {
	for _, source := range s.Sources {
		if s.hasCrashedPublisher(source) {
			source.noteActivity(s.Now())
		}
	}
	maps.DeleteFunc(s.Members, func(id int64, _ *Member) bool { return s.isGone(id) })
}

// hasCrashedPublisher reports whether a replica crashed before a move could halt it. That replica may have
// published to source at any time, so only counts taken after its removal from the record are valid.
func (s *State) hasCrashedPublisher(source *Source) bool {
	for id, m := range s.Members {
		if !s.isGone(id) || m.Left || m.Parts[source.Endpoint].Halted {
			continue
		}
		if m.has(source) || source.Old && slices.ContainsFunc(s.oldSources(source.Endpoint), m.has) {
			return true
		}
	}
	return false
}

func (s *State) isGone(member int64) bool {
	return !slices.ContainsFunc(s.Live, func(r Replica) bool { return r.ID == member })
}

// trim removes the oldest former sources beyond maxFormer. It starts with those that have no messages.
func (s *State) trim() {
	former := s.all(func(source *Source) bool { return !source.Old && !s.inUse(source) })
	for len(former) > maxFormer {
		i := max(slices.IndexFunc(former, func(source *Source) bool { return source.Temporary || source.drained() }), 0)
		s.Sources = slices.DeleteFunc(s.Sources, func(source *Source) bool { return source == former[i] })
		former = slices.Delete(former, i, i+1)
	}
}
