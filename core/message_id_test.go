// SPDX-License-Identifier: Apache-2.0

package core_test

import (
	"strings"
	"testing"

	"github.com/longshore-go/longshore/core"
)

func TestMessageID(t *testing.T) {
	message := func(payload string, headers ...string) core.Message {
		m := core.Message{Payload: []byte(payload)}
		for _, h := range headers {
			name, value, _ := strings.Cut(h, "=")
			m.Headers = append(m.Headers, core.Header{Name: name, Value: []byte(value)})
		}
		return m
	}
	original := message("bread", "a=1", "b=2")
	// Stored dead letters hold IDs, so the hash must not change.
	if got, want := original.ID(), "2c3a6f39f674b62c"; got != want {
		t.Errorf("got ID %s, want %s", got, want)
	}
	dead := original
	dead.Name = "dead"
	dead.Headers = dead.Headers.ForDeadLetter(3, &core.DeadLetter{Reason: "stale"}, core.Publishing{Headers: core.HeadersNativeText}, 5)
	for name, tt := range map[string]struct {
		m    core.Message
		same bool
	}{
		"dead letter":        {dead, true},
		"reordered headers":  {message("bread", "B=2", "a=1"), true},
		"transport headers":  {message("bread", "a=1", "b=2", "stream-sequence=9", "reply-to=peer"), true},
		"MQTT redelivery":    {message("bread", "a=1", "b=2", "mqtt-redelivered=true"), true},
		"MQTT retained":      {message("bread", "a=1", "b=2", "mqtt-retained=true"), true},
		"Pulsar dead letter": {message("bread", "ORIGIN_MESSAGE_ID=1:2:-1", "REAL_TOPIC=orders", "a=1", "b=2"), true},
		"NATS dead letter":   {message("bread", "Nats-Msg-Id=x", "a=1", "b=2"), true},
		"other key":          {message("bread", "a=1", "b=2", "partition-key=k"), false},
		"other payload":      {message("milk", "a=1", "b=2"), false},
		"other header":       {message("bread", "a=1", "b=3"), false},
		"merged headers":     {message("bread", "a=1b:2"), false},
	} {
		if same := tt.m.ID() == original.ID(); same != tt.same {
			t.Errorf("%s: same ID = %v, want %v", name, same, tt.same)
		}
	}
	for id, used := range map[string]bool{"order-7": true, "": false, "a\x1b[2J": false, strings.Repeat("x", 129): false} {
		if got := message("bread", "Message-ID="+id).ID(); (got == id) != used {
			t.Errorf("ID with the header %q is %q", id, got)
		}
	}
}
