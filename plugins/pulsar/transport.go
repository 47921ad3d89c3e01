// SPDX-License-Identifier: Apache-2.0

package pulsar

import (
	"cmp"
	"log/slog"
	"time"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/pluginapi"
	"github.com/longshore-go/longshore/plugins/internal/secret"
	"github.com/longshore-go/longshore/plugins/pulsar/internal/message"
	"github.com/longshore-go/longshore/plugins/pulsar/internal/topic"
	"github.com/longshore-go/longshore/plugins/pulsar/settings"
)

// Name is the transport's name.
const Name = "pulsar"

// version is the plugin's version.
const version = "0.1.0"

// The limits of one message.
const (
	// MaxMessage is the largest payload plus headers, in bytes. The setting max_message_size
	// lowers it.
	MaxMessage = 64 << 20
	// MaxHeaders is the maximum number of headers.
	MaxHeaders = 4096
	// MaxDelay is the exclusive limit on deliver_after and on the delay of a copy.
	MaxDelay = 365 * 24 * time.Hour
	// maxAckTimeout is the longest ack_timeout.
	maxAckTimeout = 24 * time.Hour
)

// Transport is the Pulsar transport.
type Transport struct{}

// New returns the transport.
func New() *Transport { return &Transport{} }

// Describe returns the transport's schemas and widest capabilities.
func (t *Transport) Describe() pluginapi.Spec {
	spec := pluginapi.Spec{
		Name:         Name,
		Version:      version,
		Settings:     pluginapi.SchemaOf[settings.Settings](),
		Subscription: pluginapi.SchemaOf[settings.SubscribeOptions](),
		Publish:      pluginapi.SchemaOf[settings.PublishOptions](),
		Publishing:   publishing(MaxMessage + message.Overhead),
		Seeks:        true,
		OriginFormat: topic.OriginFormat,
		LinkStates:   true,
		Tools: &pluginapi.Tools{
			Identity: []string{"producer_name"},
			Timeout:  "connect_timeout",
			Groups:   []string{"subscription", "default_subscription"},
			Watches: []pluginapi.Watch{{
				// The receiver queue is small, because it never shrinks for a temporary subscription.
				Options: `{"subscription": "longshore-sub-{random}", "temporary": true, "type": "exclusive", "receiver_queue": 100}`,
			}},
		},
	}
	for _, kind := range []string{settings.TypeKeyShared, settings.TypeFailover} { // the capabilities of these two types cover all the other types
		for _, timeout := range []time.Duration{0, maxAckTimeout} {
			spec.Ceilings = append(spec.Ceilings, pluginapi.HeldCapabilities(source(kind, timeout)))
		}
	}
	spec.Ceilings = append(spec.Ceilings, core.Capabilities{Order: core.OrderPerScope}) // the capabilities of non-persistent topics
	return spec
}

// source returns a persistent subscription's capabilities, before [pluginapi.Held] adds
// delays.
func source(kind string, timeout time.Duration) core.Capabilities {
	c := core.Capabilities{
		Ack: core.AckSingle, Requeue: core.RequeueNow, MaxHold: timeout,
		Unsettled: core.UnsettledOnDisconnect, Durable: true, Order: core.OrderPerScope,
	}
	if counts(kind) {
		c.Counts, c.Recounts = core.CountNative, true
	} else {
		c.Rewinds = true
	}
	if kind == settings.TypeShared {
		c.Order = core.OrderNone
	}
	if timeout > 0 {
		c.Unsettled = core.UnsettledOnTimeout
	}
	return c
}

// counts reports whether the broker counts deliveries of a subscription's type.
func counts(kind string) bool { return kind == settings.TypeShared || kind == settings.TypeKeyShared }

// publishing returns a persistent topic's capabilities under a message size limit.
func publishing(size int64) core.Publishing {
	return core.Publishing{
		Confirms: core.ConfirmStored, Retains: core.RetainTransport, MaxDelay: MaxDelay,
		Headers: core.HeadersNativeText, MaxBytes: size - message.Overhead, MaxHeaders: MaxHeaders,
	}
}

// Configure validates the settings and reports all errors at once.
func (t *Transport) Configure(s pluginapi.Settings) (pluginapi.Endpoint, error) {
	var set settings.Settings
	if err := s.Bind(&set); err != nil {
		return nil, err
	}
	set.Token = secret.Trim(set.Token)
	e := &endpoint{name: s.Endpoint, settings: set, lost: s.Lost, log: cmp.Or(s.Logger, slog.New(slog.DiscardHandler))}
	if wrong := e.check(); len(wrong) > 0 {
		return nil, &core.Fault{Code: core.FaultInvalid, Message: "configure pulsar", Diagnostics: wrong}
	}
	return e, nil
}
