// SPDX-License-Identifier: Apache-2.0

package journal

import (
	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/internal/journal/stored"
)

// isPublishing is the SQL condition for a claimed copy. Its parameter is whether a host
// is running.
const isPublishing = "(lease IS NOT NULL AND ?)"

// idCondition returns the SQL condition for s.IDs, limited to the range (after, last].
func idCondition(s stored.Selection, after, last int64) (c condition) {
	c.andIf(true, "id > ? AND id <= ?", after, last)
	c.andIf(len(s.IDs) > 0, idInList, idList(s.IDs))
	return c
}

// copyCondition returns s as a SQL condition on the entries table. An entry
// counts as claimed only while a host is running.
func copyCondition(s stored.Selection, after, last int64, running bool) condition {
	c, state := idCondition(s, after, last), s.State
	c.andIf(!s.Retries, isUnnamed)
	c.andIf(!s.Unnamed || state == StateWaiting, "NOT "+isUnnamed)
	c.andIf(s.Endpoint != "", "+endpoint = ?", s.Endpoint) // the + disables the index, so that SQLite reads in ID order
	c.andIf(s.Subscription != "", "subscription = ?", s.Subscription)
	c.andIf(state == StateWaiting, "failures <= 0 AND NOT "+isPublishing, running)
	c.andIf(state == StateParked, "failures > 0 AND NOT "+isPublishing, running)
	c.andIf(state == StatePublishing, isPublishing, running)
	c.andIf(state == StateHeld || state == StateRunning || s.OrderKey != "", "FALSE")
	return c
}

// localCondition is like copyCondition, for the local_entries table.
func localCondition(s stored.Selection, after, last int64, running bool) condition {
	f := Filter{Endpoint: s.Endpoint, Subscription: s.Subscription, OrderKey: s.OrderKey}
	c, queues, lines := idCondition(s, after, last), queueCondition(f), lineCondition(f)
	c.andIf(len(queues.terms) > 0, "+queue IN (SELECT id FROM local_queues WHERE "+queues.String()+")", queues.args...)
	c.andIf(s.OrderKey != "", "line IN (SELECT id FROM local_lines WHERE "+lines.String()+")", lines.args...)
	c.andIf(s.State != "", localState+" = ?", running, string(s.State))
	c.andIf(!s.Retries || s.State == StatePublishing, "FALSE")
	return c
}

func queueCondition(f Filter) (c condition) {
	c.andIf(f.Endpoint != "", "endpoint = ?", f.Endpoint)
	c.andIf(f.Subscription != "", "subscription = ?", f.Subscription)
	return c
}

func lineCondition(f Filter) (c condition) {
	queues := queueCondition(f)
	c.andIf(len(queues.terms) > 0 || f.OrderKey != "", "queue IN (SELECT id FROM local_queues WHERE "+queues.String()+")", queues.args...)
	c.andIf(f.OrderKey != "", "key = ?", f.OrderKey)
	return c
}

func stateOf(e *host.JournalEntry, claimed bool) State {
	switch {
	case claimed:
		return StatePublishing
	case stored.IsScheduled(e):
		return StateScheduled
	case e.Failures > 0:
		return StateParked
	}
	return StateWaiting
}
