// SPDX-License-Identifier: Apache-2.0

//go:build integration

package mqtt_test

import (
	"slices"
	"testing"

	"github.com/longshore-go/longshore/internal/testkit/mosquitto"
	"github.com/longshore-go/longshore/internal/testkit/servicetest"
)

// Mosquitto 2.0.11 sends the whole backlog after a few acks, and runs out of packet
// identifiers. The PUBACK for a publish arrives only after that backlog.
func TestBacklogBeyondThePacketIdentifiersDrainsWithoutReconnects(t *testing.T) {
	t.Parallel()
	const n, batch = 68_000, 100
	b := mosquitto.Start(t, mosquitto.Config{DefaultLimits: true, Quiet: true, Lines: []string{"max_queued_messages 100000"}})
	u, set := topics(t, "t"), persistent(settingsFor(b.URL(), clientID))
	d := opened(t, set, u)
	d.subscribe(u.Registrations[0])
	d.close()
	backlog := numbers(n)
	for part := range slices.Chunk(backlog, n/2) { // mosquitto_pub would run out of packet identifiers in a single run
		b.PublishAll(mosquitto.Message{Topic: "t", QoS: 1}, part...)
	}

	d = opened(t, set, u)
	s, states := d.subscribe(u.Registrations[0]), d.states()
	for seen := 0; seen < n; {
		ds, voids := d.receive(s, min(batch, n-seen))
		for i := range ds {
			if got, want := string(ds[i].Message.Payload), backlog[seen+i]; got != want || len(voids) > 0 {
				t.Fatalf("got message %s and %d voids, want %s\n%s", got, len(voids), want, d.log)
			}
		}
		d.ack(s, ds...)
		if seen == 0 {
			d.mustPublish(servicetest.Message("out", "x"))
		}
		seen += len(ds)
	}
	if all := states.all(); len(all) != 1 {
		t.Errorf("the connection changed: %+v", all)
	}
	// This PUBACK shows that the broker has read all acks, which can take longer than Close waits.
	d.mustPublish(servicetest.Message("out", "y"))
	d.close()

	d = opened(t, set, u)
	s = d.subscribe(u.Registrations[0])
	d.mustPublish(servicetest.Message("t", "last"))
	if got := d.receiveOne(s).Message.Payload; string(got) != "last" {
		t.Errorf("message %s was not acked", got)
	}
}
