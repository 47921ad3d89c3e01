// SPDX-License-Identifier: Apache-2.0

//go:build integration

package mosquitto_test

import (
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/longshore-go/longshore/internal/testkit/mosquitto"
)

func expect(t *testing.T, what string, got []string, want ...string) {
	t.Helper()
	if diff := cmp.Diff(want, got); diff != "" {
		t.Errorf("%s (-want +got):\n%s", what, diff)
	}
}

// The payload and every property survive the trip from mosquitto_pub to mosquitto_sub.
func TestMessages(t *testing.T) {
	b := shared.For(t)
	s := b.Subscribe(2, []string{"a/#"})
	sent := mosquitto.Message{
		Topic: "a/b", Payload: []byte("x\ty\n\xff\x00"), QoS: 2, ContentType: "text/plain", ResponseTopic: "re/ply", Correlation: "c0",
		Properties: []mosquitto.Property{{Name: "B", Value: "1"}, {Name: "a", Value: "x: y z"}, {Name: "B", Value: "2"}}, Expiry: 3600,
	}
	empty := mosquitto.Message{Topic: "a", Payload: []byte{}, QoS: 2}
	b.Publish(sent, empty, mosquitto.Message{Topic: "b", Payload: []byte("x"), Retain: true})
	got := s.Messages(2)
	// The broker lowers the expiry whenever its clock reaches a new second.
	if got[0].Expiry > 0 && got[0].Expiry < sent.Expiry {
		sent.Expiry = got[0].Expiry
	}
	if diff := cmp.Diff([]mosquitto.Message{sent, empty}, got); diff != "" {
		t.Errorf("the messages (-want +got):\n%s", diff)
	}
	expect(t, "the rest", s.Drain())
	if m := b.Subscribe(1, []string{"b"}).Messages(1)[0]; !m.Retain {
		t.Errorf("got %+v, want a retained message", m)
	}
}

func TestSharedBrokerIsolatesTests(t *testing.T) {
	one, other := shared.For(t), shared.For(t)
	reads, idle := one.Subscribe(1, []string{"$share/g/t"}, "-i", "c"), other.Subscribe(1, []string{"#"}, "-i", "c")
	one.PublishAll(mosquitto.Message{Topic: "t", QoS: 1}, "1", "2")
	expect(t, "messages", reads.Drain(), "t 1", "t 2")
	expect(t, "the other test's messages", idle.Drain())
	one.Await(2, "Sending PUBLISH to c ", "'t'")
	expect(t, "the other test's log", other.Lines("'t'"))
}
