// SPDX-License-Identifier: Apache-2.0

//go:build integration && unix

package e2e

import (
	"crypto/rand"
	"strconv"
	"testing"

	lib "github.com/apache/pulsar-client-go/pulsar"

	"github.com/longshore-go/longshore/plugins/pulsar/settings"
)

// A message that kills the process does not block the others. A crash is not a counted
// attempt, so without a journal the message never reaches the attempt limit.
func TestHostCrashOverPulsarIsNotAnAttempt(t *testing.T) {
	t.Parallel()
	const (
		good        = 20
		least, most = 3, 100 // bounds on the number of host starts that it takes to handle the good messages
	)
	b := pulsarShared.Broker(t)
	peer := newPulsarPeer(t, b)
	topic, dead := rand.Text(), rand.Text()
	b.CreateSubscription(topic, pulsarSub)
	var ms []*lib.ProducerMessage
	for i := range good + 1 {
		script := "ack"
		if i == good/2 {
			script = "exit 100ms"
		}
		ms = append(ms, &lib.ProducerMessage{Payload: []byte(strconv.Itoa(i)), Properties: map[string]string{scriptHeader: script}})
	}
	peer.put(lib.ProducerOptions{Topic: topic, DisableBatching: true}, ms...)
	handled, crashes := map[string]int{}, 0
	starts := 0
	for ; starts < least || b.Backlog(topic, pulsarSub) > 1 && starts < most; starts++ {
		p := startChild(t, childConfig{
			NoJournal: true,
			Endpoints: []childEndpoint{pulsarEndpoint(t, b)},
			Subscriptions: []childSubscription{{
				From: "in", Name: topic, MaxAttempts: 3, Dead: dead, Workers: 4, Options: fromEarliest(settings.TypeShared),
			}},
		}, nil)
		for e := range p.events {
			switch {
			case e.Kind != "run":
			case e.Payload == strconv.Itoa(good/2):
				crashes++
				if e.Attempt != 1 {
					t.Errorf("got attempt %d after a crash, want 1", e.Attempt)
				}
			default:
				handled[e.Payload]++
			}
		}
		if status := p.status(); status != 3 {
			t.Fatalf("got exit status %d, want the handler's 3", status)
		}
		b.AwaitConsumers(topic, pulsarSub, 0)
	}
	if len(handled) != good || crashes != starts {
		t.Errorf("%d messages were handled, want %d; %d crashes, want %d", len(handled), good, crashes, starts)
	}
	b.AwaitBacklog(topic, pulsarSub, 1)
	if letters := peer.read(dead); len(letters) > 0 {
		t.Errorf("dead letters: %v", letters)
	}
}
