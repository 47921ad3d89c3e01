// SPDX-License-Identifier: Apache-2.0

package copies

import "time"

// Unclaimed returns the earliest due time of a stored record, if the store has claimed none.
// Otherwise it returns zero.
func (s *Scheduler) Unclaimed() time.Time {
	b, ok := s.o.Store.(*BatchStore)
	if !ok {
		return time.Time{}
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	if len(b.claims.records) > 0 {
		return time.Time{}
	}
	return b.status.NextDue
}
