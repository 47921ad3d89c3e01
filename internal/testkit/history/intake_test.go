// SPDX-License-Identifier: Apache-2.0

package history

import (
	"testing"
	"time"
)

func TestCheckIntake(t *testing.T) {
	tests := []struct {
		name    string
		history string // the events, one second apart
		excused []Span
		want    string
	}{
		{"acked at the limit", "join: pub:a1 note: ack:a1", nil, ""},
		{"acked late", "join: pub:a1 note: note: ack:a1", nil, "unread a1"},
		{"stored in time", "join: pub:a1 store:a1 note: note: ack:a1", nil, ""},
		{"never taken", "join: pub:a1 note: note: note:", nil, "unread a1"},
		{"the handler fails meanwhile", "join: pub:a1 start:a1 fail:a1 ack:a1", nil, "unread a1"},
		{"the circuit is open", "join: pub:a1 open: note: note: close: note: ack:a1", nil, ""},
		{"the circuit has long closed", "join: pub:a1 open: close: note: note: ack:a1", nil, "unread a1"},
		{"the journal fails", "join: pub:a1 note: note: ack:a1", []Span{{0, 2 * time.Second}}, ""},
		{"the journal fails too late", "join: pub:a1 note: note: note: ack:a1", []Span{{4 * time.Second, time.Hour}}, "unread a1"},
	}
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			if got := summarize(CheckIntake(parseTimed(t, tt.history), 2*time.Second, tt.excused)); got != tt.want {
				t.Errorf("got %q, want %q", got, tt.want)
			}
		})
	}
}
