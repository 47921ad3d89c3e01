// SPDX-License-Identifier: Apache-2.0

package journal

import (
	"cmp"
	"strings"

	"github.com/longshore-go/longshore/internal/journal/stored"
)

func groupCondition(f DeadLetterFilter) (c condition) {
	c.andIf(f.Group != "", "id = ?", stored.ParseID(f.Group))
	c.andIf(f.Endpoint != "", "endpoint = ?", f.Endpoint)
	c.andIf(f.Subscription != "", "subscription = ?", f.Subscription)
	return c
}

// indexCondition returns the part of the filter that one index covers, as a condition on the
// letters table.
func indexCondition(f DeadLetterFilter) (c condition) {
	g := groupCondition(f)
	c.andIf(len(f.IDs) > 0, idInList, idList(f.IDs))
	c.andIf(len(c.terms) == 0 && f.MessageID != "", "message_id = ?", f.MessageID)
	c.andIf(len(c.terms) == 0 && len(g.terms) > 0, "group_id IN (SELECT id FROM letter_groups WHERE "+g.String()+")", g.args...)
	return c
}

// fullCondition adds the rest of the filter to indexCondition. A unary + before a column stops SQLite from
// choosing that column's index.
func fullCondition(f DeadLetterFilter) condition {
	c, g := indexCondition(f), groupCondition(f)
	text := []byte(f.Text)
	c.andIf(len(g.terms) > 0, "+group_id IN (SELECT id FROM letter_groups WHERE "+g.String()+")", g.args...)
	c.andIf(f.MessageID != "", "+message_id = ?", f.MessageID)
	c.andIf(f.Error != "", "instr(error, ?) > 0", f.Error)
	c.andIf(f.Text != "", "(instr(CAST(error AS BLOB), ?) OR instr(message, ?) OR instr(original, ?))", text, text, text)
	c.andIf(!f.Since.IsZero(), letterTime+" >= ?", stored.Nanos(f.Since))
	c.andIf(!f.Until.IsZero(), letterTime+" < ?", stored.Nanos(f.Until))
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
