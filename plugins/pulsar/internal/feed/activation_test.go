// SPDX-License-Identifier: Apache-2.0

package feed

import (
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	lib "github.com/apache/pulsar-client-go/pulsar"
)

func TestActivationKeepsOnlyTheMessagesAfterTheRewind(t *testing.T) {
	// An event is a notice, or the arrival of entry.index.
	for name, tt := range map[string]struct {
		events, want string
		wantDropping bool
	}{
		"quiet failover":              {events: "active 1.0 1.1 2.0", want: "1.0 1.1 2.0"},
		"read before the notice":      {events: "8.0 active 1.0 2.0", want: "1.0 2.0"},
		"read after the notice":       {events: "active 8.0 1.0 2.0", want: "1.0 2.0"},
		"reads on both sides":         {events: "8.0 active 9.0 9.1 1.0", want: "1.0"},
		"no older messages":           {events: "8.0 active 8.0 9.0", want: "8.0 9.0"},
		"another consumer in between": {events: "1.0 inactive active 8.0", want: "8.0"},
		"no notice":                   {events: "1.0 2.0", wantDropping: true},
		"no rewind":                   {events: "8.0 active 9.0 9.1", wantDropping: true},
		"notice after the rewind":     {events: "8.0 1.0 active 2.0", wantDropping: true},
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
		if got := strings.Join(kept, " "); got != tt.want || a.isDropping() != tt.wantDropping {
			t.Errorf("%s: kept %q and dropping is %t, want %q and %t", name, got, a.isDropping(), tt.want, tt.wantDropping)
		}
	}
}

func TestFirstMessagesWaitOnlyWhileOlderOnesMayFollow(t *testing.T) {
	for name, tt := range map[string]struct {
		standby  bool
		from, to int64 // the entries that arrive a second after entry 8
		want     time.Duration
	}{
		"new consumer": {want: joinHold},
		"one read":     {standby: true, from: 9, to: 8 + maxRead, want: takeoverHold},
		"second read":  {standby: true, from: 9, to: 9 + maxRead, want: time.Second},
		"rewind":       {standby: true, from: 1, to: 2, want: time.Second},
	} {
		synctest.Test(t, func(t *testing.T) {
			c := consumer{ctx: t.Context()}
			if tt.standby {
				c.activation.notify(false)
			}
			c.activation.notify(true)
			c.activation.admit(lib.NewMessageID(1, 8, 0, 0))
			time.AfterFunc(time.Second-time.Millisecond, func() {
				for entry := tt.from; entry < tt.to; entry++ {
					c.activation.admit(lib.NewMessageID(1, entry, 0, 0))
				}
			})
			began := time.Now()
			if ok := c.awaitRewind(); !ok || time.Since(began) != tt.want {
				t.Errorf("%s: got %t after %v, want true after %v", name, ok, time.Since(began), tt.want)
			}
		})
	}
}
