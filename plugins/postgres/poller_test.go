// SPDX-License-Identifier: Apache-2.0

package postgres

import (
	"testing"
	"time"
)

func TestNotificationCausesNoPollOnASchemaWhereEachReaderWouldClaim(t *testing.T) {
	for version, want := range map[int64]int{1: 0, 2: 1} {
		p := newPoller(nil, new(schema), time.Minute)
		p.schema.version.Store(version)
		p.notify("other")
		if got := len(p.notified); got != want {
			t.Errorf("version %d: got %d requests for a poll, want %d", version, got, want)
		}
	}
}
