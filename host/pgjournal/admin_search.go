// SPDX-License-Identifier: Apache-2.0

package pgjournal

import (
	"context"
	"slices"
	"strconv"

	"github.com/longshore-go/longshore/host/journal"
	"github.com/longshore-go/longshore/internal/journal/stored"
)

// lettersInRange adds a condition on the letters table to c, and returns the sort order. The condition has only
// the part of the filter that one index covers, so it also matches other services' letters.
func lettersInRange(f journal.DeadLetterFilter, c *condition, low, high int64, descending bool) (order string) {
	order = idSortKey(len(f.IDs) == 0 && f.MessageID+f.Group != "")
	c.andIf(true, order+" >= ?", low).andIf(true, order+" <= ?", high).
		andIf(len(f.IDs) > 0, "id = ANY(?)", stored.ParseIDs(f.IDs)).
		andIf(len(f.IDs) == 0 && f.MessageID != "", "sha256(message_id) = sha256(?)", []byte(f.MessageID)).
		andIf(len(f.IDs) == 0 && f.MessageID == "" && f.Group != "", "group_id = ?", stored.ParseID(f.Group))
	if descending {
		return order + " DESC"
	}
	return order
}

// matchQuery returns the query for [stored.LetterSearch].Match. Each "+ 0" keeps the planner from using
// another index.
func (a admin) matchQuery(f journal.DeadLetterFilter, low, high int64, descending bool) (string, *condition) {
	c := a.d.newCondition("service = $1")
	order := lettersInRange(f, c, low, high, descending)
	c.andIf(f.Group != "", "group_id + 0 = ?", stored.ParseID(f.Group)).
		andIf(f.MessageID != "", "message_id = ?", []byte(f.MessageID)).
		andIf(f.Error != "", "position(? IN error) > 0", []byte(f.Error)).
		andIf(f.Text != "", "(position(? IN error) > 0 OR position(? IN message) > 0 OR position(? IN original) > 0)", []byte(f.Text)).
		andIf(!f.Since.IsZero(), letterTime+" >= ?", a.d.toDBNanos(f.Since)).
		andIf(!f.Until.IsZero(), letterTime+" < ?", a.d.toDBNanos(f.Until))
	if f.Endpoint != "" || f.Subscription != "" {
		c.terms = append(c.terms, "0 + "+queueCondition(c, f.Endpoint, f.Subscription))
	}
	ifText := "CASE WHEN " + c.arg(f.Text != "") + " THEN "
	return "SELECT id, group_id, " + letterTime + ", error, " + ifText + "message END, " + ifText + "original END FROM longshore.letters WHERE " + c.String() + " ORDER BY " + order, c
}

// search starts a search of the dead letters, ignoring those stored later. Admin queries share one
// connection, so the search releases it after each step.
func (a admin) search(ctx context.Context, f journal.DeadLetterFilter, descending bool) (*stored.LetterSearch, error) {
	s := &stored.LetterSearch{Low: 1, Descending: descending, Text: f.Text}
	s.Span = func(n int) (low, high, size int64, err error) {
		c := new(condition)
		order := lettersInRange(f, c, s.Low, s.High, descending)
		err = a.eachRow(ctx, "SELECT coalesce(min(id), 0), coalesce(max(id), 0), coalesce(sum(size), 0)::bigint FROM (SELECT id, size FROM longshore.letters WHERE "+
			c.String()+" ORDER BY "+order+" LIMIT "+strconv.Itoa(n)+") l", c, []any{&low, &high, &size}, func() {})
		return low, high, size, err
	}
	s.Match = func(low, high int64, visit func(*stored.Hit)) error {
		var h stored.Hit
		query, c := a.matchQuery(f, low, high, descending)
		return a.eachRow(ctx, query, c, []any{&h.ID, &h.Group, a.d.scanTime(&h.Time), scanText(&h.Error), &h.Message, &h.Original}, func() { visit(&h) })
	}
	if len(f.IDs) > 0 {
		s.High = slices.Max(stored.ParseIDs(f.IDs))
		return s, nil
	}
	// Take the ID range from the service's groups, to skip other services' letters outside that range.
	const end = "((SELECT id FROM longshore.letters WHERE group_id = g.id ORDER BY id + 0 "
	c := a.d.newCondition()
	return s, a.eachRow(ctx, "SELECT coalesce(min"+end+"LIMIT 1)), 1), coalesce(max"+end+"DESC LIMIT 1)), 0) FROM longshore.letter_groups g WHERE "+
		queueCondition(c, f.Endpoint, f.Subscription), c, []any{&s.Low, &s.High}, func() {})
}
