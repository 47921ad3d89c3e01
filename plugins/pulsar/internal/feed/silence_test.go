// SPDX-License-Identifier: Apache-2.0

package feed

import (
	"context"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	lib "github.com/apache/pulsar-client-go/pulsar"
)

func TestSilenceIsDetectedOnlyWhileABacklogIsNotDelivered(t *testing.T) {
	backlog, older := lib.NewMessageID(1, 9, -1, 0), lib.NewMessageID(1, 8, -1, 0)
	// An event is a notice from the broker ("active", "inactive"), a "message", or the time of one "check".
	for name, tt := range map[string]struct {
		events      string
		last, tried lib.MessageID
		failures    int // the number of queries that the broker does not answer
		wantAfter   int // the number of checks until the silence is detected; 0 for never
		wantQueries int
	}{
		"silent":                    {events: "active", last: backlog, wantAfter: 2, wantQueries: 1},
		"message before the notice": {events: "message active", last: backlog, wantAfter: 2, wantQueries: 1},
		"delivering":                {events: "active message", last: backlog},
		"standby":                   {events: "active inactive", last: backlog},
		"no backlog":                {events: "active", wantQueries: 1},
		"late message":              {events: "active check message", last: backlog, wantQueries: 1},
		"second failover":           {events: "active check inactive active", last: backlog, wantAfter: 4, wantQueries: 2},
		"unanswered query":          {events: "active", last: backlog, failures: 1, wantAfter: 3, wantQueries: 2},
		"replacement did not help":  {events: "active", last: backlog, tried: backlog, wantQueries: 1},
		"replacement helped":        {events: "active message inactive active", last: backlog, tried: backlog, wantAfter: 2, wantQueries: 1},
		"backlog has grown":         {events: "active", last: backlog, tried: older, wantAfter: 2, wantQueries: 1},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				ctx, cancel := context.WithTimeout(t.Context(), time.Hour)
				defer cancel()
				var s silence
				go playEvents(&s, tt.events)
				began, queries, after := time.Now(), 0, 0
				last := s.await(ctx, tt.tried, func() (lib.MessageID, bool) {
					queries++
					return tt.last, queries > tt.failures
				})
				if last != nil {
					after = int(time.Since(began) / activationCheck)
				}
				if after != tt.wantAfter || queries != tt.wantQueries {
					t.Errorf("detected after %d checks and %d queries, want %d and %d", after, queries, tt.wantAfter, tt.wantQueries)
				}
			})
		})
	}
}

func playEvents(s *silence, events string) {
	for event := range strings.FieldsSeq(events) {
		switch event {
		case "check":
			time.Sleep(activationCheck + time.Millisecond)
		case "message":
			s.receive()
		default:
			s.notify(event == "active")
		}
	}
}
