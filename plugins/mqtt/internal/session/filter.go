// SPDX-License-Identifier: Apache-2.0

package session

import (
	"github.com/eclipse/paho.golang/paho"

	"github.com/longshore-go/longshore/plugins/mqtt/internal/topic"
)

// Filter is a topic filter with its subscription options.
type Filter struct {
	Name  string
	Group string
	QoS   byte

	NoLocal           bool
	RetainAsPublished bool
	RetainHandling    byte // when to send retained messages: 0 always, 1 for a new subscription, 2 never
}

// RetainNever is the retain handling that skips retained messages (section 3.8.3.1).
const RetainNever = 2

// Wire returns the filter as sent in SUBSCRIBE.
func (f *Filter) Wire() string { return topic.Wire(f.Name, f.Group) }

func (f *Filter) request(qos byte, withIdentifier bool) *paho.Subscribe {
	s := &paho.Subscribe{Subscriptions: []paho.SubscribeOptions{{
		Topic: f.Wire(), QoS: qos, NoLocal: f.NoLocal, RetainAsPublished: f.RetainAsPublished, RetainHandling: f.RetainHandling,
	}}}
	if withIdentifier {
		s.Properties = &paho.SubscribeProperties{SubscriptionIdentifier: new(int(topic.Identifier(f.Wire())))}
	}
	return s
}
