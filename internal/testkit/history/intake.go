// SPDX-License-Identifier: Apache-2.0

package history

import (
	"cmp"
	"fmt"
	"slices"
	"time"
)

// CheckIntake applies to a subscription with a journal, whose source drops its overflow. It returns a violation
// for each message that stayed in the source for longer than limit.
//
// Only an open circuit may stop the intake, or one of the excused periods, in which the journal fails or the host
// is not running. A failing destination or a worker that cannot start is no excuse, because the journal can
// take the messages.
//
// CheckIntake needs the times of the Published events, and an Acked or Stored event for each message.
func CheckIntake(events []Event, limit time.Duration, excused []Span) []Violation {
	c := &waitChecker{checker: newChecker(events, Promises{})}
	for i, e := range events {
		if e.Kind == Joined {
			c.followProcess(i)
		}
	}
	excused = slices.Clone(excused)
	for _, circuit := range c.outages {
		excused = append(excused, circuit.Span)
	}
	slices.SortFunc(excused, func(a, b Span) int { return cmp.Compare(a.From, b.From) })

	for _, m := range c.messages {
		if m.published == nil || m.published.Outcome == Failed {
			continue
		}
		due := m.published.At + limit
		for _, s := range excused {
			if s.From <= due {
				due = max(due, s.To+limit)
			}
		}
		taken := min(c.first(m, Acked), c.first(m, Stored), len(events)-1)
		if events[taken].At > due {
			c.report(Unread, m, fmt.Sprintf("was still in a source that drops its overflow at %v", due))
		}
	}
	return c.violations
}
