// SPDX-License-Identifier: Apache-2.0

package local

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/longshore-go/longshore/host/internal/pluginio/stream"
	"github.com/longshore-go/longshore/host/localretry"
)

// Another replica may have had all the entries that failed, so this one has seen only successes.
func TestOutageBeginsWithOneProbeEvenIfNoEntryHasFailedHere(t *testing.T) {
	g := &waitGroup{limit: 8}
	g.due(30*time.Second, false, time.Now())
	if got := g.room(1, maxBytes, 0).entries; got != 1 {
		t.Errorf("got room for %d entries, want 1", got)
	}
}

// A claim can already be under way when a full quota refuses an earlier entry.
func TestEntryIsAProbeOnlyIfTheQuotaHadTimeToFree(t *testing.T) {
	for since, want := range map[time.Duration]bool{0: false, quotaDelay: true} {
		g, l := &waitGroup{}, &stream.Local{Past: &stream.Past{}}
		synctest.Test(t, func(*testing.T) {
			g.restart(quotaDelay, time.Now().Add(-since))
			g.noteClaim(&localretry.Entry{}, l)
		})
		if l.Probe != want {
			t.Errorf("%v after the refusal: got Probe = %t, want %t", since, l.Probe, want)
		}
	}
}
