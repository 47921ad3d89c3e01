// SPDX-License-Identifier: Apache-2.0

//go:build integration && unix

package e2e

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/longshore-go/longshore/internal/testkit/hivemq"
	"github.com/longshore-go/longshore/internal/testkit/mosquitto/bulk"
	"github.com/longshore-go/longshore/internal/testkit/mosquitto/proxy"
	"github.com/longshore-go/longshore/internal/testkit/waittest"
)

// overflow is a message count above what a default Mosquitto keeps for a subscriber: 1,000 in flight and 1,000 queued.
const overflow = 2200

func TestGatewayForwardsEverythingThroughCutsASlowLinkAndAKill(t *testing.T) {
	t.Parallel()
	s := newSite(t)

	t.Log("boot offline")
	s.uplink.Refuse()
	s.startGateway()
	s.send(overflow)

	t.Log("kill the gateway while it is offline")
	s.localLink.Await(proxy.ToServer, proxy.Puback, s.sent)
	s.localLink.Stall(proxy.ToServer) // block the acks, so that the broker will resend messages that are already in the journal
	s.ledger.allowRepeats(s.sent, s.sent+sensors)
	s.send(sensors)
	s.awaitStored(s.sent)
	s.gateway.kill()
	s.localLink.Cut()
	s.localLink.Resume()
	s.send(sensors / 2)
	s.startGateway()

	t.Log("cut the uplink in the middle of the drain")
	s.cutAfter(overflow / 2)
	s.uplink.Resume()
	s.checkDrain()

	t.Log("send at twice the uplink's rate")
	s.uplink.Pace(proxy.ToServer, 2*sendInterval)
	s.send(2 * overflow)
	s.uplink.Pace(proxy.ToServer, 0)
	s.checkDrain()

	t.Log("cut the uplink, and keep sending through the reconnect")
	s.uplink.Refuse()
	s.cutAfter(sensors)
	s.send(overflow)
	s.uplink.Resume()
	waittest.Until(t, "the gateway reconnects", func() bool {
		s.send(1)
		return s.uplink.Open() > 0
	})
	s.send(sensors)
	s.checkDrain()
	s.checkRetained()
	s.gateway.terminate()
}

func TestGatewayUsesNoAttemptsOnAFlappingLink(t *testing.T) {
	t.Parallel()
	const flaps = 6 // after this many disconnects, the plugin could wrongly conclude that a message causes them
	s := newSite(t)
	s.allowOneAttempt()
	s.startGateway()
	for flap := range flaps {
		s.uplink.Await(proxy.ToClient, proxy.Connack, flap+1)
		s.cutAfter(2 * bulk.Window)
		s.send(2 * sensors)
	}
	s.checkDrain()
}

func TestGatewayDrainsABacklogBehindABadTopic(t *testing.T) {
	t.Parallel()
	for name, topic := range map[string]string{
		"forbidden": "sensors/forbidden",
		// Mosquitto disconnects a client whose topic has over 200 slashes. The gateway adds the last one.
		"breaks the connection": "sensors" + strings.Repeat("/x", 200),
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := newSite(t)
			s.allowOneAttempt()
			s.uplink.Refuse()
			s.startGateway()
			s.devices.Publish(topic, []byte("bad"), false)
			s.send(4 * sensors)
			s.awaitStored(s.sent + 1)
			s.uplink.Resume()
			s.checkDrain(topic)
		})
	}
}

// HiveMQ disconnects the gateway each time that it refuses a message.
func TestGatewayDrainsABacklogToHiveMQDespiteAForbiddenTopic(t *testing.T) {
	t.Parallel()
	const topics, perTopic, forbidden = 20, 20, "sensors/7"
	central := hivemq.Start(t, "site1/"+forbidden)
	var mu sync.Mutex
	got := map[string][]string{}
	distinct := 0
	bulk.Listen(t, "mqtt://"+central.Address, "site1/sensors/#", func(topic string, payload []byte) {
		mu.Lock()
		defer mu.Unlock()
		if !slices.Contains(got[topic], string(payload)) { // a message in flight at a disconnect may repeat
			got[topic] = append(got[topic], string(payload))
			distinct++
		}
	})

	s := newSiteWithUplink(t, central.Address)
	s.startGateway()
	s.uplink.Await(proxy.ToClient, proxy.Connack, 1) // booting offline would take seconds longer
	s.uplink.Refuse()
	s.uplink.Cut()
	want := map[string][]string{}
	for ; s.sent < topics*perTopic; s.sent++ {
		topic, payload := fmt.Sprint("sensors/", s.sent%topics), strconv.Itoa(s.sent)
		s.devices.Publish(topic, []byte(payload), false)
		if topic != forbidden {
			want["site1/"+topic] = append(want["site1/"+topic], payload)
		}
	}
	s.devices.Flush()
	s.awaitStored(s.sent)
	s.uplink.Resume()

	waittest.Until(t, "the allowed messages arrive", func() bool {
		mu.Lock()
		defer mu.Unlock()
		return distinct >= (topics-1)*perTopic
	})
	s.gateway.terminate()
	for _, topic := range s.deadTopics() {
		if topic != forbidden {
			t.Errorf("a message on %s was dead-lettered", topic)
		}
	}
	mu.Lock()
	defer mu.Unlock()
	if diff := cmp.Diff(got, want); diff != "" {
		t.Errorf("messages by topic (-got +want):\n%s", diff)
	}
}
