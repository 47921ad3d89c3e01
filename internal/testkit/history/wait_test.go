// SPDX-License-Identifier: Apache-2.0

package history

import (
	"slices"
	"testing"
	"time"
)

func TestCheckWaits(t *testing.T) {
	type setup struct {
		Promises
		Patience
	}
	explained := func(from, to time.Duration) setup {
		explain := func(Wait) []Span { return []Span{{from * time.Second, to * time.Second}} }
		return setup{Promises{Workers: 1}, Patience{Explain: explain}}
	}
	var (
		oneWorker  = setup{Promises: Promises{Workers: 1}}
		twoWorkers = setup{Promises: Promises{Workers: 2}}
		byKey      = setup{Promises: Promises{Workers: 2, ByKey: true}}
		keepOrder  = setup{Promises{Workers: 2, ByKey: true}, Patience{HoldsKeys: true}}
	)
	const long = "note: note: note: note: " // with the next event, one second more than the limit
	tests := []struct {
		name    string
		setup   setup
		history string // the events, one second apart
		want    string
	}{
		{"a wait at the limit", oneWorker, "join: pub:a1 note: note: note: a1", ""},
		{"every worker idles", oneWorker, "join: pub:a1 " + long + "a1", "waited a1"},
		{"a retry waits", oneWorker, "join: pub:a1 start:a1 fail:a1 " + long + "a1", "waited a1"},
		{"no process has started", oneWorker, "pub:a1 " + long + "join: a1", ""},
		{"the process is dead", oneWorker, "join: pub:a1 kill: " + long + "join: a1", ""},
		{"the process is frozen", oneWorker, "join: pub:a1 freeze: " + long + "thaw: a1", ""},

		{"the only worker is busy", oneWorker, "join: pub:a1 pub:b1 start:a1 " + long + "ok:a1 b1", ""},
		{"a second worker idles", twoWorkers, "join: pub:a1 pub:b1 start:a1 " + long + "ok:a1 b1", "waited b1"},
		{"a batch takes one worker", twoWorkers, "join: pub:a1 pub:a2 batch:a1 batch:a2 pub:b1 " + long + "batchok:a1 batchok:a2 b1", "waited b1"},
		{"a second replica idles", oneWorker, "join:@A join:@B pub:a1 start:a1@A pub:b1 " + long + "ok:a1@A b1@A", "waited b1"},

		{"the key is busy", byKey, "join: pub:a1 pub:a2 start:a1 " + long + "ok:a1 a2", ""},
		{"a retry does not hold its key", byKey, "join: pub:a1 pub:a2 start:a1 fail:a1 " + long + "a1 a2", "waited a1, waited a2"},
		{"a retry holds its key", keepOrder, "join: pub:a1 pub:a2 start:a1 fail:a1 " + long + "a1 a2", "waited a1"},

		{"the circuit is open", oneWorker, "join: pub:a1 open: " + long + "a1", ""},
		{"the probe is late", oneWorker, "join: pub:a1 open: " + long + long + "a1", "waited a1"},
		{"a probe hangs", twoWorkers, "join: pub:a1 pub:b1 open: start:a1 " + long + long + "ok:a1 close: b1", ""},
		{"another replica is healthy", oneWorker, "join:@A join:@B pub:a1 open:@A " + long + "a1@A", "waited a1"},

		{"a delay explains enough", explained(1, 2), "join: pub:a1 " + long + "a1", ""},
		{"a delay ends too early", explained(1, 2), "join: pub:a1 note: " + long + "a1", "waited a1"},
		{"a fault begins too late", explained(6, 7), "join: pub:a1 note: " + long + "a1", "waited a1"},
	}
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			tt.setup.Limit = 4 * time.Second
			_, violations := CheckWaits(parseTimed(t, tt.history), tt.setup.Promises, tt.setup.Patience)
			if got := summarize(violations); got != tt.want {
				t.Errorf("got %q, want %q", got, tt.want)
			}
		})
	}
}

func TestCheckWaitsDoesNotApplyToAMessageThatCouldHaveStartedLater(t *testing.T) {
	explain := func(w Wait) []Span {
		if w.Message == "a1" {
			return []Span{{0, time.Hour}}
		}
		return nil
	}
	got, _ := CheckWaits(parseTimed(t, "join: pub:a1 pub:b1 a1 b1"), Promises{Workers: 1}, Patience{Limit: time.Second, Explain: explain})
	if want := []string{"b1"}; !slices.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
}
