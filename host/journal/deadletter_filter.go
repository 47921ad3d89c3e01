// SPDX-License-Identifier: Apache-2.0

package journal

import (
	"cmp"
	"strings"
	"time"

	"github.com/longshore-go/longshore/host/internal/stored"
)

// DeadLetterFilter selects the dead letters that match all of its non-empty fields. The
// zero value selects all of them.
type DeadLetterFilter struct {
	IDs          []string // unknown IDs match nothing
	Group        string   // the ID of a [DeadLetterGroup]
	Endpoint     string
	Subscription string
	MessageID    string
	Error        string // a substring of the latest error, case-sensitive
	// Text is a case-sensitive substring of the latest error, a header's name or value, or
	// the payload. The values of headers that may hold credentials are not searched.
	Text         string
	Since, Until time.Time // stored at or after Since, and before Until
}

// fullCondition returns the whole filter as a condition on the letters table.
func (f DeadLetterFilter) fullCondition() condition {
	c, g := f.letterCondition(), f.groupCondition()
	c.andIf(len(g.terms) > 0, "group_id IN (SELECT id FROM letter_groups WHERE "+g.String()+")", g.args...)
	return c
}

func (f DeadLetterFilter) groupCondition() (c condition) {
	c.andIf(f.Group != "", "id = ?", stored.ParseID(f.Group))
	c.andIf(f.Endpoint != "", "endpoint = ?", f.Endpoint)
	c.andIf(f.Subscription != "", "subscription = ?", f.Subscription)
	return c
}

func (f DeadLetterFilter) letterCondition() (c condition) {
	c.andIf(len(f.IDs) > 0, idInList, idList(f.IDs))
	c.andIf(f.MessageID != "", "message_id = ?", f.MessageID)
	c.andIf(f.Error != "", "instr(error, ?) > 0", f.Error)
	c.andIf(!f.Since.IsZero(), "+time >= ?", stored.Nanos(f.Since)) // the + disables the index, so that SQLite reads in ID order
	c.andIf(!f.Until.IsZero(), "+time < ?", stored.Nanos(f.Until))
	return c
}

// condition is a SQL conjunction with its parameters.
type condition struct {
	terms []string
	args  []any
}

func (c *condition) andIf(applies bool, term string, args ...any) {
	if applies {
		c.terms, c.args = append(c.terms, term), append(c.args, args...)
	}
}

func (c *condition) String() string { return cmp.Or(strings.Join(c.terms, " AND "), "TRUE") }
