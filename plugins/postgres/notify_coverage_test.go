// SPDX-License-Identifier: Apache-2.0

package postgres

import "testing"

func TestReaderReliesOnNotificationsOnlyWhileEachMessageHasOne(t *testing.T) {
	// claim has the notifications before and during a claim, and the messages that it found.
	type claim struct{ before, during, found int }
	notified := claim{1, 0, 1}
	for name, tt := range map[string]struct {
		claims []claim
		want   bool
	}{
		"notified messages":                  {nil, true},
		"another replica took the message":   {[]claim{{1, 0, 0}}, true},
		"a late notification":                {[]claim{{0, 1, 1}}, true},
		"a publish during a claim":           {[]claim{{1, 1, 1}, {0, 0, 1}}, true},
		"a message without a notification":   {[]claim{{0, 0, 1}}, false},
		"concurrent publishers":              {[]claim{{1, 0, 2}}, false},
		"a delayed message":                  {[]claim{{1, 0, 0}, {0, 0, 1}}, false},
		"too few notified messages after it": {[]claim{{0, 0, 1}, notified}, false},
	} {
		t.Run(name, func(t *testing.T) {
			var c coverage
			run := func(cl claim) {
				for range cl.before {
					c.notify()
				}
				c.beginClaim()
				for range cl.during {
					c.notify()
				}
				c.endClaim(cl.found)
			}
			for range minCovered {
				run(notified)
			}
			for _, cl := range tt.claims {
				run(cl)
			}
			if got := c.isComplete(); got != tt.want {
				t.Errorf("got %t, want %t", got, tt.want)
			}
		})
	}
}
