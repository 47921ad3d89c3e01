// SPDX-License-Identifier: Apache-2.0

package sources

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/longshore-go/longshore/internal/journal/stored"
)

const (
	// DefaultLimit is the default of Move.Limit.
	DefaultLimit = 1_000_000
	// MaxListed bounds each list of names in a Move.
	MaxListed = 100
)

// Move takes an endpoint to another transport or group. While it lasts, the endpoint's handlers and stored
// publishes wait, and replicas store the messages of its Old sources as local retries.
type Move struct {
	Began time.Time `json:"began"`
	Limit int       `json:"limit"` // the most local retries that the endpoint may store
	// Replicas lists those that ran when the move began. All must stop, because they may have the old broker address.
	Replicas []int64 `json:"replicas"`
	// Direct counts publishes that bypassed the outbox, by destination. Names beyond MaxListed are counted under "".
	Direct map[string]int `json:"direct,omitempty"`

	Check          Check     `json:"check,omitzero"`
	CheckRequested time.Time `json:"check_requested,omitzero"`
}

// Check is the result of a new replica's validation of the endpoint's stored publishes.
type Check struct {
	At       time.Time `json:"at"` // when the check began; zero if none has run
	Refused  int       `json:"refused"`
	Refusals []Refusal `json:"refusals,omitempty"` // the first few refused publishes
	// Destinations is the sorted list of the service's known destinations. "" stands for names beyond MaxListed.
	Destinations []string `json:"other_destinations,omitempty"`
}

// AddDestinations adds the names that are not listed yet.
func (c *Check) AddDestinations(names ...string) {
	for _, name := range names {
		if len(c.Destinations) >= MaxListed && !slices.Contains(c.Destinations, name) {
			name = ""
		}
		if i, listed := slices.BinarySearch(c.Destinations, name); !listed {
			c.Destinations = slices.Insert(c.Destinations, i, name)
		}
	}
}

// Refusal is a stored publish that the new transport would refuse.
type Refusal struct {
	ID          string `json:"id"`
	Destination string `json:"destination"`
	Reason      string `json:"reason"`
}

// Part is the state of one replica during a move.
type Part struct {
	Halted   bool `json:"halted,omitempty"`   // the replica has no handler or stored publish in flight
	Reserved int  `json:"reserved,omitempty"` // how many messages the replica may add to the journal
}

// PartReport is what a replica adds to its Report for each move.
type PartReport struct {
	Halted       bool
	PublishedAt  time.Time      // the time of the replica's last publish that a subscription could receive
	Direct       map[string]int // publishes that bypassed the outbox since the previous report
	Destinations []string       // the destinations that the replica has declared
	Storing      int            // the number of messages that are being written to the journal
	WantsRoom    bool           // the replica has more messages to store
}

// Checked reports whether a Check has begun since CheckRequested.
func (m *Move) Checked() bool { return m.Check.At.After(m.CheckRequested) }

// Moving reports whether an endpoint has a move. r may be nil.
func (r *Record) Moving(endpoint string) bool { return r != nil && r.Moves[endpoint] != nil }

// Drains reports whether a move is draining the source's messages into the journal.
func (r *Record) Drains(source *stored.Source) bool {
	return r.first(func(s *Source) bool { return s.Old && s.keepsMessages() && s.is(source) }) != nil
}

// Reads reports whether the service has, or once had, a subscription.
func (r *Record) Reads(endpoint, name string) bool {
	return r.first(func(s *Source) bool { return s.Endpoint == endpoint && s.Subscription == name }) != nil
}

// IsOldAddress reports whether a destination is the address of a source that a move has replaced.
func (s *State) IsOldAddress(endpoint, name string) bool {
	return slices.ContainsFunc(s.oldSources(endpoint), func(old *Source) bool { return old.Address == name && s.rival(old) != nil })
}

// CountDirect adds n to the count of name, in a map with the format of Move.Direct.
func CountDirect(counts *map[string]int, name string, n int) {
	if (*counts)[name] == 0 && len(*counts) >= MaxListed {
		name = ""
	}
	put(counts, strings.Clone(name), (*counts)[name]+n)
}

// Begin starts a move, or changes its limit. A limit of 0 means the default, or no change.
func (s *State) Begin(endpoint string, limit int) error {
	if m := s.Moves[endpoint]; m != nil {
		m.Limit = cmp.Or(limit, m.Limit)
		return nil
	}
	if names := s.ignoring(endpoint); len(names) > 0 {
		return fmt.Errorf("replicas %q would ignore the move: upgrade them, or wait until they have started", names)
	}
	old := s.all(func(source *Source) bool {
		// Drain the subscriptions of stopped programs too, even if their Unread notice was dismissed.
		abandoned := source.Dismissed && !source.UnreadDismissed
		stopped := s.usesTransportOf(source) && source.keepsMessages() && !abandoned && s.current(source) == source
		return source.Endpoint == endpoint && (s.inUse(source) || stopped)
	})
	if len(old) == 0 {
		return fmt.Errorf("no running replica has the endpoint %q: check its name, or start the service with its old settings", endpoint)
	}
	for _, source := range old {
		if rival := s.rival(source); rival != nil {
			return fmt.Errorf("some replicas use %s, and others %s: give all of them the old settings first", source.placeBeside(rival), rival.placeBeside(source))
		}
		if source.Unmovable != "" && s.inUse(source) {
			return errors.New(printable(source.Unmovable))
		}
	}
	for _, source := range old {
		source.Old, source.Dismissed, source.ActiveAt = true, false, s.Now()
	}
	put(&s.Moves, endpoint, &Move{Began: s.Now(), Limit: cmp.Or(limit, DefaultLimit), Replicas: s.liveIDs()})
	return nil
}

// ignoring returns the names of the live replicas that may have the endpoint, but have not reported their
// sources. They would ignore a move.
func (s *State) ignoring(endpoint string) (names []string) {
	for _, r := range s.Live {
		if s.Members[r.ID] == nil && (len(r.Endpoints) == 0 || slices.Contains(r.Endpoints, endpoint)) {
			names = append(names, r.Name)
		}
	}
	return names
}

// ApplyPart records a replica's PartReport, after Apply. It returns how many more messages the replica
// may store, which is half of the unreserved room, so that other replicas can continue too.
func (s *State) ApplyPart(replica int64, endpoint string, r *PartReport) (room int) {
	m, member := s.Moves[endpoint], s.Members[replica]
	for name, n := range r.Direct {
		CountDirect(&m.Direct, name, n)
		m.Check.AddDestinations(name)
	}
	if !slices.Contains(m.Replicas, replica) {
		m.Check.AddDestinations(r.Destinations...)
	}
	if !s.IsNew(replica, endpoint) { // a replica with the old settings may publish to any old source, even another program's
		for _, source := range s.oldSources(endpoint) {
			source.noteActivity(s.journalTime(r.PublishedAt))
		}
	}
	if r.WantsRoom {
		free := m.Limit - s.Stored[endpoint] - r.Storing
		for id, other := range s.Members {
			if id != replica {
				free -= other.Parts[endpoint].Reserved
			}
		}
		room = max(free-free/2, 0)
	}
	put(&member.Parts, endpoint, Part{Halted: r.Halted, Reserved: r.Storing + room})
	return room
}

// IsNew reports whether a replica has replaced one of a move's old sources.
func (s *State) IsNew(replica int64, endpoint string) bool {
	m := s.Members[replica]
	return m != nil && slices.ContainsFunc(s.oldSources(endpoint), func(old *Source) bool {
		return s.first(func(other *Source) bool {
			return other != old && other.at() == old.at() && m.has(other)
		}) != nil
	})
}

func (r *Record) oldSources(endpoint string) []*Source {
	return r.all(func(source *Source) bool { return source.Endpoint == endpoint && source.Old })
}
