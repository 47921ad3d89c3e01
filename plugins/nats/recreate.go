// SPDX-License-Identifier: Apache-2.0

package nats

import (
	"sync"
	"time"

	"github.com/nats-io/nats.go/jetstream"

	"github.com/longshore-go/longshore/pluginapi/driver"
)

// openings remembers the consumer that each subscription has opened, so that a deleted one can be
// recreated with its configuration. The record is kept across sessions.
type openings struct {
	mu             sync.Mutex
	bySubscription map[subscriptionID]opening
}

type subscriptionID struct {
	instance     string
	registration uint32
}

type opening struct {
	at     time.Time // when the subscription first opened the stream, by the clock that stamps its messages
	stream string
	config jetstream.ConsumerConfig // as last read
}

// wasIn reports whether the consumer belonged to stream, and not to one that stream has replaced.
func (o opening) wasIn(stream *jetstream.StreamInfo) bool {
	return stream.Config.Name == o.stream && !stream.Created.After(o.at)
}

func (s *session) subscriptionID(sub *driver.Subscription) subscriptionID {
	return subscriptionID{s.instanceID, sub.ID}
}

// record notes that a subscription has opened a consumer. stream was looked up just before.
func (o *openings) record(id subscriptionID, stream *jetstream.StreamInfo, config *jetstream.ConsumerConfig) {
	o.mu.Lock()
	defer o.mu.Unlock()
	at := stream.TimeStamp
	if earlier, ok := o.bySubscription[id]; ok && earlier.wasIn(stream) {
		at = earlier.at
	}
	o.bySubscription[id] = opening{at, stream.Config.Name, *config}
}

// replacement returns the configuration for a subscription's deleted consumer. If its stream was replaced too, the
// recorded sequence numbers and limits no longer apply, so it is based on the subscription's options.
func (o *openings) replacement(id subscriptionID, stream *jetstream.StreamInfo, fromOptions jetstream.ConsumerConfig) jetstream.ConsumerConfig {
	o.mu.Lock()
	defer o.mu.Unlock()
	opened := o.bySubscription[id]
	config := opened.config
	if !opened.wasIn(stream) {
		config = fromOptions
	}
	config.PauseUntil = nil // the consumer may have been resumed since
	switch config.DeliverPolicy {
	case jetstream.DeliverNewPolicy, jetstream.DeliverLastPolicy, jetstream.DeliverLastPerSubjectPolicy:
		// These start from the current end of the stream, which would skip unread messages.
		config.DeliverPolicy, config.OptStartTime = jetstream.DeliverByStartTimePolicy, &opened.at
	default:
	}
	return config
}
