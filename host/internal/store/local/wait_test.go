// SPDX-License-Identifier: Apache-2.0

package local

import (
	"testing"
	"time"
)

// Another replica may have had all the entries that failed, so this one has seen only successes.
func TestOutageBeginsWithOneProbeEvenIfNoEntryHasFailedHere(t *testing.T) {
	g := &waitGroup{limit: 8}
	g.due(30*time.Second, false, time.Now())
	if got := g.room(1, maxBytes, 0).entries; got != 1 {
		t.Errorf("got room for %d entries, want 1", got)
	}
}
