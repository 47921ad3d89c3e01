// SPDX-License-Identifier: Apache-2.0

package copies

import "time"

// Unclaimed returns the earliest due time of a stored record, if the store has claimed none.
// Otherwise it returns zero.
func (s *Scheduler) Unclaimed() time.Time {
	b := s.o.Store
	if b == nil {
		return time.Time{}
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	if len(b.claims.records) > 0 {
		return time.Time{}
	}
	return b.status.NextDue
}

// Publishing reports whether the store has claimed records for an endpoint, or is about to.
func (s *Scheduler) Publishing(endpoint string) bool {
	b := s.o.Store
	if b == nil {
		return false
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.claiming == endpoint || b.claims.used[endpoint].messages > 0
}
