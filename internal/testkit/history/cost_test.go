// SPDX-License-Identifier: Apache-2.0

package history

import (
	"strings"
	"testing"
	"time"
)

// parseTimed is like parse, and puts the events one second apart.
func parseTimed(t *testing.T, text string) []Event {
	t.Helper()
	events := parse(t, text)
	for i := range events {
		events[i].At = time.Duration(i) * time.Second
	}
	return events
}

func TestCheckCosts(t *testing.T) {
	limits := Costs{Repeats: 2, Recovery: 2 * time.Second}
	const two = "pub:a1 pub:a2 "
	tests := []struct {
		name      string
		keyOrder  bool
		history   string // the events, one second apart
		wantCosts Costs
		want      string
	}{
		{"repeats at the limit", false, two + "a1 a2 a1 a2", Costs{Repeats: 2}, ""},
		{"too many repeats", false, two + "a1 a2 a1 a2 a2", Costs{Repeats: 3}, "repeated a2"},
		{"a retry is a repeat", false, "pub:a1 start:a1 fail:a1 a1", Costs{Repeats: 1}, ""},

		{"recovery at the limit", false, two + "heal: ok:a1 ok:a2", Costs{Recovery: 2 * time.Second}, ""},
		{"one key idles", false, two + "pub:b1 heal: ok:a1 ok:a2 ok:b1", Costs{Recovery: 3 * time.Second}, "late b1"},
		{"a failure is no recovery", false, "pub:a1 heal: fail:a1 note: ok:a1", Costs{Recovery: 3 * time.Second}, "late a1"},
		{"the last fault counts", false, two + "heal: a1 heal: ok:a2", Costs{Recovery: time.Second}, ""},
		{"later messages do not count", false, "heal: pub:a1 a1", Costs{}, ""},

		{"probes take turns", false, two + "probe:a1 probe:a2 probe:a1", Costs{}, ""},
		{"a probe goes out of turn", false, two + "probe:a1 probe:a1 probe:a2", Costs{}, "probed again a1"},
		{"no other message waits", false, two + "a1 probe:a2 probe:a2 pub:a3", Costs{}, ""},
		{"a held message cannot be a probe", true, two + "probe:a1 probe:a1", Costs{}, ""},
		{"a message of another key can be a probe", true, two + "pub:b1 probe:a1 probe:a1", Costs{}, "probed again a1"},
	}
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			costs, violations := CheckCosts(parseTimed(t, tt.history), Promises{KeyOrder: tt.keyOrder}, limits)
			if got := summarize(violations); got != tt.want || costs != tt.wantCosts {
				t.Errorf("got %q and %+v, want %q and %+v", got, costs, tt.want, tt.wantCosts)
			}
		})
	}
}

func TestCheckCostsOfEachMessage(t *testing.T) {
	var (
		oneRepeat = Promises{MaxRepeats: func(string) int { return 1 }}
		retries   = Promises{RetriesProbe: true}
		onlyAtB   = Promises{CouldProbe: func(process, _ string, _ time.Duration) bool { return process == "B" }}
	)
	const two = "pub:a1 pub:a2 "
	tests := []struct {
		name     string
		promises Promises
		history  string
		want     string
	}{
		{"retries are not repeats", oneRepeat, "pub:a1 start:a1 fail:a1 start:a1 fail:a1 a1 a1", ""},
		{"too many repeats", oneRepeat, "pub:a1 a1 a1 a1", "repeated a1"},
		{"a cancelled run is repeated", oneRepeat, "pub:a1 start:a1 cancel:a1 a1 a1", "repeated a1"},

		{"a retry probes a few times", retries, two + strings.Repeat("probe:a1 ", 4), ""},
		{"a retry takes every probe", retries, two + strings.Repeat("probe:a1 ", 5), "probed again a1"},
		{"a probe uses a last attempt", retries, two + "lastprobe:a1", "probed last a1"},
		{"every other message has run", retries, two + "start:a2 fail:a2 lastprobe:a1", ""},
		{"the other message came during the pause", retries, "pub:a1 open: pub:a2 lastprobe:a1", ""},
		{"each replica has its own probes", Promises{}, two + "probe:a1@A probe:a1@B", ""},
		{"each outage has its own probes", Promises{}, two + "probe:a1 close: probe:a1", ""},
		{"only one replica could have had the other message", onlyAtB, "pub:a1 pub:b1 pub:c1 lastprobe:a1@A lastprobe:b1@B", "probed last b1"},
	}
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			_, violations := CheckCosts(parseTimed(t, tt.history), tt.promises, Costs{Repeats: 10})
			if got := summarize(violations); got != tt.want {
				t.Errorf("got %q, want %q", got, tt.want)
			}
		})
	}
}
