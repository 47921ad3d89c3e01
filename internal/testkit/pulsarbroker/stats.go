// SPDX-License-Identifier: Apache-2.0

package pulsarbroker

import (
	"fmt"
	"net/http"
	"time"

	"github.com/longshore-go/longshore/internal/testkit/waittest"
)

// statsInterval is the pause between polls of the statistics. Each request costs the
// broker milliseconds of CPU.
const statsInterval = 50 * time.Millisecond

// Stats holds a topic's statistics from the admin API.
type Stats struct {
	Owner         string                  `json:"ownerBroker"`
	MsgInCounter  int64                   `json:"msgInCounter"`
	BytesIn       int64                   `json:"bytesInCounter"`
	Publishers    []Publisher             `json:"publishers"`
	Subscriptions map[string]Subscription `json:"subscriptions"`
}

// Publisher is a producer of a topic.
type Publisher struct {
	Name    string `json:"producerName"`
	Address string `json:"address"`
}

// Subscription holds a subscription's statistics.
type Subscription struct {
	Type      string     `json:"type"` // "Shared", "Exclusive", "Failover", "Key_Shared"
	Backlog   int64      `json:"msgBacklog"`
	Unacked   int64      `json:"unackedMessages"`
	Durable   bool       `json:"durable"`
	Active    string     `json:"activeConsumerName"`
	Consumers []Consumer `json:"consumers"`
	Delayed   int64      `json:"msgDelayed"`
	Redeliver float64    `json:"msgRateRedeliver"`
}

// Consumer holds a consumer's statistics.
type Consumer struct {
	Name    string `json:"consumerName"`
	Address string `json:"address"`
	Permits int64  `json:"availablePermits"`
	Unacked int64  `json:"unackedMessages"`
	Sent    int64  `json:"msgOutCounter"`
	Acked   int64  `json:"messageAckCounter"`
}

// Stats returns the statistics of a non-partitioned topic or of one partition.
func (b *Broker) Stats(topic string) Stats {
	b.tb.Helper()
	stats, err := b.TryStats(topic)
	if err != nil {
		b.tb.Fatal(err)
	}
	return stats
}

// TryStats is like Stats, but returns an error, for example if the topic does not
// exist.
func (b *Broker) TryStats(topic string) (Stats, error) {
	var s Stats
	err := b.TryAdmin(http.MethodGet, topicPath(topic)+"/stats?getPreciseBacklog=true", nil, &s)
	return s, err
}

// Backlog returns how many messages of a topic a subscription has not acked.
func (b *Broker) Backlog(topic, subscription string) int64 {
	b.tb.Helper()
	s, ok := b.Stats(topic).Subscriptions[subscription]
	if !ok {
		b.tb.Fatalf("%s has no subscription %s", topic, subscription)
	}
	return s.Backlog
}

// Await polls a topic's statistics until the callback returns true, and returns them. The topic
// need not exist yet.
func (b *Broker) Await(topic, what string, ok func(Stats) bool) Stats {
	b.tb.Helper()
	var s Stats
	var err error
	if !waittest.Within(waittest.Timeout, func() bool {
		if s, err = b.TryStats(topic); err == nil && ok(s) {
			return true
		}
		time.Sleep(statsInterval)
		return false
	}) {
		b.tb.Fatalf("timed out waiting until: %s: got %+v, %v", what, s, err)
	}
	return s
}

// AwaitBacklog waits until a subscription has n messages that are not acked.
func (b *Broker) AwaitBacklog(topic, subscription string, n int64) {
	b.tb.Helper()
	b.Await(topic, fmt.Sprint("the backlog is ", n), func(s Stats) bool {
		sub, ok := s.Subscriptions[subscription]
		return ok && sub.Backlog == n
	})
}

// AwaitConsumers waits until a subscription has n consumers.
func (b *Broker) AwaitConsumers(topic, subscription string, n int) {
	b.tb.Helper()
	b.Await(topic, fmt.Sprint("the number of consumers is ", n), func(s Stats) bool { return len(s.Subscriptions[subscription].Consumers) == n })
}
