// SPDX-License-Identifier: Apache-2.0

package journal

import (
	"fmt"

	"github.com/longshore-go/longshore/host"
)

// publishing is a condition whose parameter says whether a host is running.
const publishing = "(lease IS NOT NULL AND ?)"

// State says what is happening to an entry.
type State string

// The states of an entry.
const (
	StateWaiting    State = "waiting"    // not yet published
	StateParked     State = "parked"     // publishing failed
	StatePublishing State = "publishing" // claimed by a running host
)

// Entry is a stored retry, as [Admin] reports it.
type Entry struct {
	host.JournalEntry
	State State
	// Err is set if the stored message is damaged. Copy then has only To.Endpoint and
	// Subscription.
	Err error
}

// Filter selects the entries that match all of its non-empty fields. The zero Filter
// selects every entry.
type Filter struct {
	IDs          []string // unknown IDs match nothing
	Endpoint     string   // of the destination
	Subscription string
	State        State
}

// where returns the filter as a SQL condition. Leases count only while a host is running.
func (f Filter) where(running bool) (condition string, args []any, err error) {
	condition = "TRUE"
	and := func(term string, arg any) { condition, args = condition+" AND "+term, append(args, arg) }
	if len(f.IDs) > 0 {
		and(inList, idList(f.IDs))
	}
	if f.Endpoint != "" {
		and("+endpoint = ?", f.Endpoint) // the plus keeps SQLite reading in ID order
	}
	if f.Subscription != "" {
		and("subscription = ?", f.Subscription)
	}
	switch f.State {
	case "":
	case StateWaiting:
		and("failures <= 0 AND NOT "+publishing, running)
	case StateParked:
		and("failures > 0 AND NOT "+publishing, running)
	case StatePublishing:
		and(publishing, running)
	default:
		return "", nil, fmt.Errorf("unknown state %q: use %s, %s or %s", f.State, StateWaiting, StateParked, StatePublishing)
	}
	return condition, args, nil
}

func stateOf(failures int, claimed bool) State {
	switch {
	case claimed:
		return StatePublishing
	case failures > 0:
		return StateParked
	}
	return StateWaiting
}
