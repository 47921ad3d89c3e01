// SPDX-License-Identifier: Apache-2.0

package mqtt

import (
	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/pluginapi"
	"github.com/longshore-go/longshore/plugins/mqtt/settings"
)

// Name is the transport's name.
const Name = "mqtt"

const version = "0.1.0"

const (
	// MaxMessage limits the bytes of payload and headers. max_packet_size can lower it.
	MaxMessage = 64 << 20
	// MaxHeaders limits the number of headers.
	MaxHeaders = 1 << 16
	// packetRoom is reserved in each packet for the topic and framing.
	packetRoom = 512
	// headerRoom is the assumed size of a header in bytes, for deriving a header limit from max_packet_size.
	headerRoom = 64
)

// Transport is the MQTT 5 transport.
type Transport struct{}

// New returns the transport.
func New() *Transport { return &Transport{} }

// Describe returns the transport's schemas and its widest capabilities.
func (t *Transport) Describe() pluginapi.Spec {
	qos0 := core.Capabilities{Address: "the subscription's topic", Order: core.OrderTotal, Exclusive: true}
	return pluginapi.Spec{
		Name:         Name,
		Version:      version,
		Settings:     pluginapi.SchemaOf[settings.Settings](),
		Subscription: pluginapi.SchemaOf[settings.SubscribeOptions](),
		Publish:      pluginapi.SchemaOf[settings.PublishOptions](),
		Ceilings: []core.Capabilities{
			acknowledged(qos0, core.AckSingle, true),
			acknowledged(qos0, core.AckSingle, false),
			qos0,
			acknowledged(qos0, core.AckCumulative, true),
		},
		Publishing: core.Publishing{
			Confirms: core.ConfirmStored, Retains: core.RetainTransport, Headers: core.HeadersNativeText, Repeats: true, HeaderOrder: true,
			MaxBytes: MaxMessage, MaxHeaders: MaxHeaders, Drops: true, ForwardsCarry: true,
		},
		Requests:            true,
		LinkStates:          true,
		PrunesSubscriptions: true,
		CloudEventsPrefix:   new(""),
		Tools: &pluginapi.Tools{
			Identity:       []string{"client_id", "clean_start", "session_expiry", "will", "birth"},
			Settings:       `{"clean_start": true}`,
			Timeout:        "connect_timeout",
			Watches:        []pluginapi.Watch{{Names: "[+#]", Options: `{"filter": true}`}, {}},
			ImplicitTopics: true,
		},
	}
}

// acknowledged returns the capabilities of QoS 1 and 2 deliveries, given those of QoS 0.
func acknowledged(qos0 core.Capabilities, ack core.AckMode, persistent bool) core.Capabilities {
	c := qos0
	c.Ack = ack
	if persistent {
		c.Unsettled = core.UnsettledOnResume
	}
	return c
}

// Configure validates the settings without any I/O.
func (t *Transport) Configure(s pluginapi.Settings) (pluginapi.Endpoint, error) {
	var set settings.Settings
	if err := s.Bind(&set); err != nil {
		return nil, err
	}
	e := newEndpoint(s.Endpoint, set, s.Logger)
	e.lost = s.Lost
	if problems := e.check(); len(problems) > 0 {
		return nil, &core.Fault{Code: core.FaultInvalid, Message: "configure mqtt", Diagnostics: problems}
	}
	return e, nil
}
