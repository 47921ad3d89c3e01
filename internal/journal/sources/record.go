// SPDX-License-Identifier: Apache-2.0

// Package sources keeps a service's record of the brokers and groups that it reads, and has the rules
// for changing them.
//
// Each replica adds a [Report] to the record. [State.Changes] and [State.Unread] find the sources that
// were left behind. A [Move] is a planned change, and [State.Progress] decides when it may end.
//
// A source's messages are counted when its last reader shuts down, so newer ones may be waiting. A
// crash leaves no count.
//
// A journal stores the record as one JSON document, so all rules are here and none is in SQL.
//
// # Design
//
// A source is drained only by a count that began after its last delivery and publish, because an older
// count of zero proves nothing.
//
// A replica that has missed a move halts only that endpoint. Its other sources may drop messages or
// have no other reader.
//
// The host does not guess why a queue has no reader. A removed subscription, a renamed one and a
// stopped worker look alike, so all are reported as unread. Only an operator knows whether publishers
// have switched, so an empty source does not end the report of a change.
package sources

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"maps"
	"slices"
	"time"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/internal/journal/stored"
)

// ErrDamaged means that a record cannot be decoded.
var ErrDamaged = errors.New("the journal's record of queues is damaged: delete the service's row from the table sources, which also ends any move")

// Store is where a built-in journal keeps the record.
type Store interface {
	// Read returns the encoded record, or nil if there is none. It reads the Facts after the record.
	Read(ctx context.Context) ([]byte, Facts, error)
	// Swap replaces the record if that still equals old, and reports whether it did.
	Swap(ctx context.Context, old, record []byte) (bool, error)
}

// Facts are the journal's current data that is not part of the record.
type Facts struct {
	Live   []Replica      // in an unshared journal, the only host has the ID 0
	Stored map[string]int // the number of local retries, by endpoint
	Skew   time.Duration  // the journal's clock minus this process's
}

// Replica is a live host of the service.
type Replica struct {
	ID            int64
	Name          string
	Endpoints     []string
	Subscriptions []core.Destination
}

// Record is the stored JSON document. Its times use the journal's clock. A replica drops unknown
// fields when it rewrites the record, so a new field must be safe to lose.
type Record struct {
	Sources []*Source         `json:"sources"` // all known sources, in the order in which they were added
	LastID  int               `json:"last_id"`
	Members map[int64]*Member `json:"members,omitempty"` // each replica's latest report, by replica ID
	Moves   map[string]*Move  `json:"moves,omitempty"`   // the moves in progress, by endpoint
	Ends    map[string]End    `json:"ends,omitempty"`    // the result of the latest move, by endpoint
	// Subscribed lists what may remain in the replicas' sessions, oldest first; see [State.AddSubscribed].
	Subscribed []stored.Source `json:"subscribed,omitempty"`
}

// Source is a source that the service reads, or once read.
//
// Watched and Target exclude each other. These are the legal combinations of them and Old:
//
//	Watched  Target  Old  The source
//	-        -       -    needs no watch, was left by a finished move or a dismissal, or is from an earlier release
//	yes      -       -    has been used outside a move, or was kept when a move ended
//	-        yes     -    was opened during a move, which is in progress or has ended without it
//	either   -       yes  is one that the move in progress started from
//	-        yes     yes  is left over from an earlier move, and the move in progress started from it
//
// Dismissed and UnreadDismissed may each be set in any row. Decode does not check the flags.
type Source struct {
	stored.Source
	ID    int       `json:"id"`
	Added time.Time `json:"added"`
	Seen  time.Time `json:"seen"` // the last time that this source was known to be the current one for its name

	// Watched means that replacing the source causes a notice even if it is empty. Use outside a move sets it
	// for a durable subscription, and for an endpoint that does more than read (see needsWatch). A finished
	// move or a dismissal clears it. Earlier releases never set it.
	Watched bool `json:"watched,omitempty"`
	Old     bool `json:"old,omitempty"`    // the source was in use when its endpoint's move began
	Target  bool `json:"target,omitempty"` // the source was opened during a move, and has not been used outside one

	Dismissed       bool `json:"dismissed,omitempty"`        // an operator has approved a disagreement or the next change
	UnreadDismissed bool `json:"unread_dismissed,omitempty"` // an operator has dismissed the Unread notice; cleared when a replica reads the source

	// Replicas record the next two fields when they stop, and throughout a move.
	Count    Count     `json:"count,omitzero"`
	ActiveAt time.Time `json:"active_at,omitzero"` // no message was delivered or published after this
}

// Count is a broker's count of the messages that a group has not finished.
type Count struct {
	At      time.Time `json:"at"` // when the count began; zero if there is none
	Unread  int       `json:"unread"`
	Unacked int       `json:"unacked"`
	Delayed int       `json:"delayed"`
	Partial bool      `json:"partial,omitempty"` // the count is incomplete, so there may be more messages
}

// Member is the latest report of a replica. A replica that has not reported has none.
type Member struct {
	Sources []int           `json:"sources"`         // the IDs of the replica's sources, except on endpoints whose move it missed
	Open    []int           `json:"open,omitempty"`  // during a move, the sources that can receive messages
	Parts   map[string]Part `json:"parts,omitempty"` // the replica's state in each move, by endpoint
	Left    bool            `json:"left,omitempty"`  // the replica has shut down gracefully
}

// State combines a Record with the Facts that are needed to interpret it.
type State struct {
	*Record
	Facts
}

// Decode returns the record that a Store has read.
func Decode(encoded []byte) (*Record, error) {
	r := new(Record)
	if encoded != nil && json.Unmarshal(encoded, r) != nil {
		return nil, ErrDamaged
	}
	if slices.Contains(r.Sources, nil) || hasNil(r.Members) || hasNil(r.Moves) {
		return nil, ErrDamaged
	}
	return r, nil
}

func hasNil[K comparable, V any](m map[K]*V) bool {
	return slices.Contains(slices.Collect(maps.Values(m)), nil)
}

// Read returns the current state.
func Read(ctx context.Context, store Store) (*State, error) {
	s, _, err := read(ctx, store)
	return s, err
}

func read(ctx context.Context, store Store) (*State, []byte, error) {
	encoded, facts, err := store.Read(ctx)
	if err != nil {
		return nil, nil, err
	}
	r, err := Decode(encoded)
	if err != nil {
		return nil, nil, err
	}
	return &State{r, facts}, encoded, nil
}

// Update changes the record, and returns the new state. It calls change again if another process has
// written meanwhile. A lock would let a frozen replica block the others.
func Update(ctx context.Context, store Store, change func(*State) error) (*State, error) {
	for ctx.Err() == nil {
		s, old, err := read(ctx, store)
		if err == nil {
			err = change(s)
		}
		if err != nil {
			return nil, err
		}
		encoded, err := json.Marshal(s.Record)
		if err != nil || bytes.Equal(encoded, old) {
			return s, err
		}
		if swapped, err := store.Swap(ctx, old, encoded); swapped || err != nil {
			return s, err
		}
	}
	return nil, ctx.Err()
}

// Now returns the time by the journal's clock.
func (f *Facts) Now() time.Time { return f.journalTime(time.Now()) }

func (f *Facts) liveIDs() (ids []int64) {
	for _, r := range f.Live {
		ids = append(ids, r.ID)
	}
	return ids
}

func (f *Facts) journalTime(t time.Time) time.Time {
	if t.IsZero() {
		return t
	}
	return t.Add(f.Skew).UTC()
}

// List returns the sources by endpoint, each endpoint before its subscriptions. Among those of one name,
// the current one is first.
func (s *State) List() (all []stored.Source) {
	for _, source := range slices.SortedStableFunc(slices.Values(s.Sources), func(a, b *Source) int {
		if a.at() == b.at() {
			return s.compareUse(b, a)
		}
		return cmp.Or(cmp.Compare(a.Endpoint, b.Endpoint), cmp.Compare(a.Subscription, b.Subscription))
	}) {
		all = append(all, source.Source)
	}
	return all
}

// Find returns the record of a source, or nil. If the store or group is unknown, the most current match wins.
func (s *State) Find(source *stored.Source) *Source {
	matching := s.all(func(other *Source) bool { return other.is(source) })
	if len(matching) == 0 {
		return nil
	}
	return slices.MaxFunc(matching, s.compareUse)
}

func (r *Record) first(match func(*Source) bool) *Source {
	if i := slices.IndexFunc(r.Sources, match); i >= 0 {
		return r.Sources[i]
	}
	return nil
}

func (r *Record) all(match func(*Source) bool) []*Source {
	return slices.DeleteFunc(slices.Clone(r.Sources), func(s *Source) bool { return !match(s) })
}

func (m *Member) has(source *Source) bool { return slices.Contains(m.Sources, source.ID) }

// readers returns the live replicas that have a source.
func (s *State) readers(source *Source) []Replica {
	return slices.DeleteFunc(slices.Clone(s.Live), func(r Replica) bool {
		m := s.Members[r.ID]
		return m == nil || m.Left || !m.has(source)
	})
}

func (s *State) inUse(source *Source) bool { return len(s.readers(source)) > 0 }

// compareUse returns a positive number if a is more current than b. A source in use beats an unused one, and
// otherwise the more recent source wins.
func (s *State) compareUse(a, b *Source) int {
	switch usesA, usesB := s.inUse(a), s.inUse(b); {
	case usesA && usesB:
		return cmp.Compare(a.ID, b.ID)
	case usesA:
		return 1
	case usesB:
		return -1
	default:
		return cmp.Or(a.Seen.Compare(b.Seen), cmp.Compare(a.ID, b.ID))
	}
}

// current returns the most current source that has the same name as the given one.
func (s *State) current(source *Source) *Source {
	return slices.MaxFunc(s.all(func(other *Source) bool { return other.at() == source.at() }), s.compareUse)
}

func (s *Source) is(other *stored.Source) bool {
	return s.Endpoint == other.Endpoint && s.readsSame(other)
}

// readsSame reports whether two sources have the same messages.
func (s *Source) readsSame(other *stored.Source) bool {
	return s.Subscription == other.Subscription && s.sameGroup(other) && s.SameBroker(other)
}

// sameGroup reports whether two sources have the same transport and group.
func (s *Source) sameGroup(other *stored.Source) bool {
	same := s.Temporary == other.Temporary && (s.Temporary || s.Group == other.Group)
	return s.Transport == other.Transport && (same || s.GroupUnknown || other.GroupUnknown)
}

func (s *Source) at() core.Destination {
	return core.Destination{Endpoint: s.Endpoint, Name: s.Subscription}
}

// keepsMessages reports whether messages can be left behind in the source.
func (s *Source) keepsMessages() bool { return s.Subscription != "" && !s.Temporary }

// drained reports whether the broker gave a complete count of zero after the source's last activity.
func (s *Source) drained() bool {
	return s.Count.total() == 0 && !s.Count.Partial && s.Count.At.After(s.ActiveAt)
}

func (c Count) total() int { return c.Unread + c.Unacked + c.Delayed }

// unknown reports whether the count is missing, or is a partial count of zero.
func (c Count) unknown() bool { return c.At.IsZero() || c.Partial && c.total() == 0 }

// put sets an element of a map that may be nil.
func put[K comparable, V any](m *map[K]V, key K, value V) {
	if *m == nil {
		*m = make(map[K]V)
	}
	(*m)[key] = value
}
