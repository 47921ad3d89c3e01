// SPDX-License-Identifier: Apache-2.0

package file_test

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/internal/testkit/servicetest"
	"github.com/longshore-go/longshore/pluginapi"
	"github.com/longshore-go/longshore/plugins/file/settings"
)

// growth describes one replay: its handler runs, and the records that are in the file afterwards.
type growth struct {
	Runs [4]int // numbers of handler runs at attempts 1, 2, 3 and higher
	Held [3]int // numbers of original records, first retry copies and second retry copies
	Dead int    // number of dead letters
}

// With RetryTo, each failed record appends one retry copy, or a dead letter at the attempt limit. Otherwise it
// appends only a dead letter. Dead letters cause no further records.
func TestRepeatedReplaysAppendBoundedCopies(t *testing.T) {
	const n = 10
	for _, tt := range []struct {
		name  string
		sub   settings.Subscription
		rules []host.Rule
		want  []growth // the expected result of each successive replay
	}{
		{"local retries", settings.Subscription{Replay: true}, nil, []growth{
			{Runs: [4]int{n, n, n}, Held: [3]int{n}, Dead: n},
			{Runs: [4]int{n, n, n}, Held: [3]int{n}, Dead: 2 * n},
		}},
		{"copies", settings.Subscription{Replay: true}, []host.Rule{host.RetryTo(core.Destination{Name: "k"})}, []growth{
			{Runs: [4]int{n}, Held: [3]int{n, n}},
			{Runs: [4]int{n, n}, Held: [3]int{n, 2 * n, n}},
			{Runs: [4]int{n, 2 * n, n}, Held: [3]int{n, 3 * n, 3 * n}, Dead: n},
		}},
		{"group", settings.Subscription{Replay: true, Group: "g"}, nil, []growth{
			{Runs: [4]int{n, n, n}, Held: [3]int{n}, Dead: n},
			{Held: [3]int{n}, Dead: n},
		}},
	} {
		t.Run(tt.name, func(t *testing.T) {
			var records []string
			for i := range n {
				records = append(records, fmt.Sprintf("k %d", i+1))
			}
			path := fileWith(t, records...)
			s := newService(t, settings.Settings{Path: path})
			for run, want := range tt.want {
				var got growth
				s.Handle(s.prefetch("k", tt.sub), servicetest.Always(host.Retry(errors.New("no"))),
					append(tt.rules, host.MaxAttempts(3), servicetest.QuickBackoff(), host.DeadLetterTo(s.in.To("dlq")))...)
				s.Launch()
				if err := s.Wait(); err != nil {
					t.Fatalf("run %d ended with %v\n%s", run+1, err, s.Log)
				}
				for _, r := range s.Runs() {
					var attempt int
					if _, err := fmt.Sscanf(r, "k %d", &attempt); err != nil {
						t.Fatal(err)
					}
					got.Runs[min(attempt, 4)-1]++
				}
				for _, r := range contents(t, path) {
					switch _, count, copied := strings.Cut(r, "x-ruststream-retry-count="); {
					case strings.HasPrefix(r, "dlq "):
						got.Dead++
					case !copied:
						got.Held[0]++
					case strings.HasPrefix(count, "1"):
						got.Held[1]++
					default:
						got.Held[2]++
					}
				}
				if diff := cmp.Diff(want, got); diff != "" {
					t.Errorf("run %d (-want +got):\n%s", run+1, diff)
				}
				s = s.successor()
			}
		})
	}
}

// Inspect warns if a replay appends retry copies that the next replay would read again.
func TestInspectWarnsOfReplaysThatGrowTheFile(t *testing.T) {
	for _, tt := range []struct {
		name  string
		r     pluginapi.Registration
		o     settings.Subscription
		grows bool
	}{
		{"attempt limit", pluginapi.Registration{Attempts: 3, DeadLetter: "dlq"}, settings.Subscription{Replay: true}, true},
		{"backoff", pluginapi.Registration{Backoff: time.Second}, settings.Subscription{Replay: true}, true},
		{"attempt limit of one", pluginapi.Registration{Attempts: 1}, settings.Subscription{Replay: true}, false},
		{"dead letter alone", pluginapi.Registration{DeadLetter: "dlq", Backoff: time.Second}, settings.Subscription{Replay: true}, false},
		{"nothing declared", pluginapi.Registration{}, settings.Subscription{Replay: true}, false},
		{"copies go to another key", pluginapi.Registration{Attempts: 3, RetryTo: "again"}, settings.Subscription{Replay: true}, false},
		{"group", pluginapi.Registration{Attempts: 3}, settings.Subscription{Replay: true, Group: "g"}, false},
		{"live", pluginapi.Registration{Attempts: 3}, fromEnd, false},
	} {
		t.Run(tt.name, func(t *testing.T) {
			tt.r.Name, tt.r.Options = "k", registration(t, 0, "k", tt.o).Options
			got := inspect(t, settings.Settings{}, pluginapi.Usage{Registrations: []pluginapi.Registration{tt.r}})
			fs := atStartup(got.Registrations[0].Findings)
			if grows := len(fs) == 1 && fs[0].Warning && fs[0].Option == "replay" && fs[0].Fix != ""; grows != tt.grows || len(fs) > 1 {
				t.Errorf("findings %+v", fs)
			}
		})
	}
}

func TestReplayReportsItsUnreadCopies(t *testing.T) {
	path := fileWith(t, "k 1", "other 1", "k 2", "k 3")
	// The second run reads the three copies too, and dead-letters them.
	for range 2 {
		s := newService(t, settings.Settings{Path: path})
		s.Handle(s.prefetch("k", settings.Subscription{Replay: true}), servicetest.Always(host.Retry(nil)),
			host.MaxAttempts(2), servicetest.QuickBackoff(), host.RetryTo(s.in.To("k")), host.DeadLetterTo(s.in.To("dead")))
		s.Handle(s.read("other", settings.Subscription{Replay: true}), servicetest.Always(nil))
		s.Launch()
		s.ExpectCleanExit()
		if len(s.Log.Lines("unread")) != 1 || len(s.Log.Lines("WARN", "retry copies unread", "subscription=k", "count=3")) != 1 {
			t.Errorf("want one warning about 3 unread copies:\n%s", s.Log)
		}
	}
}
