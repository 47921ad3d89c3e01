// SPDX-License-Identifier: Apache-2.0

package clock

import "time"

// Earliest returns the earlier of two times. A zero time means none, and is ignored.
func Earliest(a, b time.Time) time.Time {
	if a.IsZero() || !b.IsZero() && b.Before(a) {
		return b
	}
	return a
}
