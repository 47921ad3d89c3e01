// SPDX-License-Identifier: Apache-2.0

package stored

import (
	"fmt"

	"github.com/longshore-go/longshore/host/journaltype"
)

// Selection is a valid filter, with the kinds of entries that it can match.
type Selection struct {
	// If the filter asks for scheduled messages, its State is cleared so that those being published match too.
	journaltype.Filter

	Retries bool // local retries and copies, except the scheduled messages among them
	Unnamed bool // scheduled messages without a name: see IsScheduled and DelayedKeyPrefix
	Named   bool // scheduled messages with a name; filter them only by Endpoint and Names

	Names []string // the schedule names in Filter.IDs; if there are none, any name matches
}

// Select checks f and decides which kinds of entries it selects. Scheduled messages are left out,
// unless f asks for them by state or by ID.
func Select(f journaltype.Filter) (Selection, error) {
	s := Selection{Filter: f}
	switch s.State {
	case journaltype.StateScheduled:
		s.State, s.Unnamed = "", true
	case "", journaltype.StateWaiting, journaltype.StateParked, journaltype.StatePublishing, journaltype.StateHeld, journaltype.StateRunning:
		s.Retries, s.Unnamed = true, len(f.IDs) > 0 || f.MessageID != ""
	default:
		return Selection{}, fmt.Errorf("unknown state %q: use waiting, parked, publishing, held, running or scheduled", f.State)
	}
	s.Named = s.Unnamed && s.State == "" && s.Subscription == "" && s.OrderKey == ""
	if len(f.IDs) > 0 {
		s = s.only(f.IDs)
	}
	return s, nil
}

// Numbered reports whether s can match an entry whose ID is a number.
func (s Selection) Numbered() bool { return s.Retries || s.Unnamed }

// only returns s limited to the given IDs. If ids is empty, the result matches nothing.
func (s Selection) only(ids []string) Selection {
	s.IDs, s.Names = ids, nil
	for _, id := range ids {
		if TableOf(id) == Named {
			s.Names = append(s.Names, NameOf(id))
		}
	}
	if len(s.Names) == 0 {
		s.Named = false
	}
	if len(s.Names) == len(ids) {
		s.Retries, s.Unnamed = false, false
	}
	return s
}
