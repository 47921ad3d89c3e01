// SPDX-License-Identifier: Apache-2.0

package feed

import (
	"fmt"
	"strings"
	"testing"

	lib "github.com/apache/pulsar-client-go/pulsar"
)

func TestActivationDropsOrDoubtsMessagesBeforeTheRewind(t *testing.T) {
	// An event is a notice from the broker ("active", "inactive") or the arrival of a message ("entry.index").
	// In the expected output, "?" marks a first message that may have overtaken older ones.
	for name, tt := range map[string]struct {
		events, want string
		wantDropping bool
	}{
		"quiet failover":              {events: "active 1.0 1.1 2.0", want: "1.0? 1.1 2.0"},
		"read before the notice":      {events: "8.0 active 1.0 2.0", want: "1.0? 2.0"},
		"read after the notice":       {events: "active 8.0 1.0 2.0", want: "1.0 2.0"},
		"reads on both sides":         {events: "8.0 active 9.0 9.1 1.0", want: "1.0"},
		"no older messages":           {events: "8.0 active 8.0 9.0", want: "8.0? 9.0"},
		"another consumer in between": {events: "1.0 inactive active 8.0", want: "8.0?"},
		"no notice":                   {events: "1.0 2.0", wantDropping: true},
		"no rewind":                   {events: "8.0 active 9.0 9.1", want: "9.0? 9.1"},
		"notice after the rewind":     {events: "8.0 1.0 active", wantDropping: true},
	} {
		var a activation
		var kept []string
		for event := range strings.FieldsSeq(tt.events) {
			var entry int64
			var index int32
			if _, err := fmt.Sscanf(event, "%d.%d", &entry, &index); err != nil {
				a.notify(event == "active")
				continue
			}
			keep, rewound := a.admit(lib.NewMessageID(1, entry, index, 0))
			if rewound {
				kept = nil
			}
			if keep {
				kept = append(kept, event)
			}
		}
		if a.unverified() != nil {
			kept[0] += "?"
		}
		if got := strings.Join(kept, " "); got != tt.want || a.isDropping() != tt.wantDropping {
			t.Errorf("%s: kept %q and dropping is %t, want %q and %t", name, got, a.isDropping(), tt.want, tt.wantDropping)
		}
	}
}
