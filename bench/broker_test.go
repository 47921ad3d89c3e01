// SPDX-License-Identifier: Apache-2.0

//go:build integration && unix

package bench

import (
	"crypto/rand"
	"testing"

	"github.com/longshore-go/longshore/host"
)

// brokerCase compares a transport with watermill and with its bare client, on a real broker.
type brokerCase struct {
	transport  string
	addressKey string // the name of the setting for the broker's address
	address    string
	isQueue    bool // the broker removes messages as they are read, and has no consumer groups

	consumed, published int // how many messages a consume sample and a publish sample process

	client                       string // the name of the broker's client library
	clientConsume, clientPublish func(s *sample, address, topic string)
}

func (c brokerCase) run(b *testing.B) {
	filled := map[int]string{} // filled topics, keyed by their number of messages
	reused := func(s *sample, n int) string {
		if filled[n] == "" {
			filled[n] = c.fill(s, n)
		}
		return filled[n]
	}
	backlog := reused
	if c.isQueue {
		backlog = c.fill
	}
	compare(b, "consume", c.consumed,
		variant{"default", func(s *sample) { c.service(s).consume(backlog(s, s.n), c.newGroup()).report() }},
		variant{"watermill", func(s *sample) { c.watermill(s, backlog(s, s.n)) }},
		variant{c.client, func(s *sample) { c.clientConsume(s, c.address, backlog(s, s.n)) }})
	compare(b, "publish", c.published,
		variant{"default", func(s *sample) { c.service(s).publish(c.fill(s, 1)) }},
		variant{"watermill", func(s *sample) { c.watermill(s, c.fill(s, 1), "-publish") }},
		variant{c.client, func(s *sample) { c.clientPublish(s, c.address, c.fill(s, 1)) }})
	// A slow handler consumes so few messages that the backlog can be reused, even in a queue.
	slow := func(times int) func(*sample) {
		return func(s *sample) { c.service(s).consumeSlowly(reused(s, times*s.n), c.newGroup())() }
	}
	compareOnce(b, "slow-handler", min(c.consumed, 100_000), variant{"default", slow(1)}, variant{"ten-times-the-backlog", slow(10)})
}

func (c brokerCase) settings() map[string]any {
	return map[string]any{c.addressKey: c.address, "auto_create": true}
}

func (c brokerCase) service(s *sample) *service {
	return s.service(s.plugin(c.transport), c.settings())
}

func (c brokerCase) newGroup() host.SubscriptionOption {
	if c.isQueue {
		return host.Options(map[string]any{})
	}
	return host.Options(map[string]any{"group": rand.Text()})
}

// fill creates a topic with n messages and returns its name.
func (c brokerCase) fill(s *sample, n int) string {
	topic := rand.Text()
	s.runPeer(peer{Transport: c.transport, Settings: c.settings(), Name: topic, Publish: n})
	return topic
}

func (c brokerCase) watermill(s *sample, topic string, args ...string) {
	s.watermill(append(args, "-broker", c.transport, "-url", c.address, "-topic", topic)...)
}
