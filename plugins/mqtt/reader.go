// SPDX-License-Identifier: Apache-2.0

package mqtt

import (
	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/pluginapi"
	"github.com/longshore-go/longshore/plugins/mqtt/internal/session"
	"github.com/longshore-go/longshore/plugins/mqtt/internal/topic"
	"github.com/longshore-go/longshore/plugins/mqtt/settings"
)

// reader is a parsed subscription.
type reader struct {
	id      uint32
	name    string
	options settings.SubscribeOptions
	wire    string // the filter as sent in SUBSCRIBE, such as "$share/workers/jobs"
}

func newReader(r *pluginapi.Registration, o *settings.SubscribeOptions) reader {
	return reader{id: r.ID, name: r.Name, options: *o, wire: topic.Wire(r.Name, o.Group)}
}

func (r *reader) filter() session.Filter {
	o := &r.options
	handling := map[string]byte{settings.RetainHandlingAlways: 0, settings.RetainHandlingNew: 1, settings.RetainHandlingNever: 2}
	return session.Filter{
		Name: r.name, Group: o.Group, QoS: byte(*o.QoS), NoLocal: o.NoLocal,
		RetainAsPublished: o.RetainAsPublished, RetainHandling: handling[o.RetainHandling],
	}
}

// address returns the topic that retry copies go to. It returns "" for a filter, which cannot be published
// to. It also returns "" with no_local, because the subscription would not receive its own copies.
func (r *reader) address() string {
	if r.options.Filter || r.options.NoLocal {
		return ""
	}
	return r.name
}

// reads reports whether r receives the messages that the named connection publishes to the given topic.
func (r *reader) reads(name, connection string) bool {
	if r.options.NoLocal && r.options.Connection == connection {
		return false
	}
	return topic.Matches(r.name, name)
}

// profiles returns the capabilities of r's deliveries. A QoS 1 or 2 subscription also
// receives QoS 0 messages. MQTT guarantees order only within a topic.
func (r *reader) profiles(ack core.AckMode, qos int, persistent bool) []core.Capabilities {
	order := core.OrderTotal
	if r.options.Filter {
		order = core.OrderNone
	}
	qos0 := core.Capabilities{Address: r.address(), Order: order, Exclusive: r.options.Group == ""}
	if qos == 0 {
		return []core.Capabilities{qos0}
	}
	return []core.Capabilities{acknowledged(qos0, ack, persistent), qos0}
}

// sameOptions reports whether two readers can share one broker subscription.
func (r *reader) sameOptions(o *reader) bool {
	a, b := &r.options, &o.options
	return *a.QoS == *b.QoS && a.RetainHandling == b.RetainHandling && a.NoLocal == b.NoLocal && a.RetainAsPublished == b.RetainAsPublished
}
