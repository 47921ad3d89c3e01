// SPDX-License-Identifier: Apache-2.0

package local

import (
	"log/slog"
	"testing"
	"time"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host/dlq"
	"github.com/longshore-go/longshore/host/internal/pluginio/stream"
	"github.com/longshore-go/longshore/host/localretry"
)

// After a dead letter or a drop, the key's next entry must not run right away. That entry's removal could
// commit while the dead letter's write fails, and after a crash the older entry would then run last.
func TestLineContinuesOnlyAfterASuccess(t *testing.T) {
	for name, tt := range map[string]struct {
		verdict core.VerdictKind
		letter  *dlq.Letter
		stops   bool
	}{
		"success":     {core.VerdictAck, nil, false},
		"dead letter": {core.VerdictAck, new(dlq.Letter), true},
		"drop":        {core.VerdictReject, nil, true},
	} {
		t.Run(name, func(t *testing.T) {
			q := NewFeeder(nil, nil, slog.New(slog.DiscardHandler)).Queue(core.Destination{Endpoint: "bus", Name: "orders"}, true, false, nil)
			l := &stream.Local{Line: &stream.Line{Key: "a"}, Letter: tt.letter}
			l.Verdict.Kind = tt.verdict
			q.claimed["1"] = time.Now()
			q.settle(&localretry.Entry{ID: "1", OrderKey: "a"}, l, nil)
			if l.Line.Stopped != tt.stops {
				t.Errorf("got Stopped %t, want %t", l.Line.Stopped, tt.stops)
			}
		})
	}
}

// Every claimed entry is repeated if the database restarts, and shutdown waits for all of them.
func TestEntriesThatWereStoredInFlightDoNotRaiseTheLimitOfClaims(t *testing.T) {
	g := &waitGroup{awaits: core.Destination{Endpoint: "uplink"}, limit: 1}
	entries, locals := make([]localretry.Entry, 100), make([]stream.Local, 100)
	for i := range entries {
		locals[i] = stream.Local{JustAdded: true, Past: new(stream.Past)}
		g.noteClaim(&entries[i], &locals[i])
	}
	for i := range entries {
		g.noteResult(&entries[i], &locals[i], &write{op: opRemove}, false, time.Now())
	}
	if g.limit != 1 {
		t.Errorf("got a limit of %d, want 1", g.limit)
	}
}
