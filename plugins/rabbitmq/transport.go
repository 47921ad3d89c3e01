// SPDX-License-Identifier: Apache-2.0

package rabbitmq

import (
	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/pluginapi"
	"github.com/longshore-go/longshore/pluginapi/driver"
	"github.com/longshore-go/longshore/plugins/rabbitmq/settings"
)

// Name is the transport's name.
const Name = "rabbitmq"

// New returns the transport.
func New() pluginapi.Transport {
	return driver.Driver[settings.Settings]{
		Name: Name, Version: "0.1.0",
		Capabilities: core.Capabilities{
			Ack: core.AckSingle, Requeue: core.RequeueNow, Reject: core.RejectDeadLetters, Counts: core.CountNative,
			Address: "queue", Unsettled: core.UnsettledOnDisconnect, Durable: true,
		},
		Publishing: core.Publishing{
			Confirms: core.ConfirmStored, Retains: core.RetainTransport, Headers: core.HeadersNativeBytes, MaxHeaders: maxHeaders,
			ForwardsCarry: true,
		},
		Tools: &pluginapi.Tools{
			// Only exchange/key names can be watched. A plain name is a queue, and reading it would take its messages.
			Watches:  []pluginapi.Watch{{Names: "^[^/]+/", Options: `{"temporary": true}`}},
			WatchFix: "name EXCHANGE/KEY to watch through a temporary queue",
		},
		CloudEventsPrefix:   new("cloudEvents:"),
		SubscriptionOptions: pluginapi.SchemaOf[settings.SubscribeOptions](),
		PublishOptions:      pluginapi.SchemaOf[settings.PublishOptions](),
		RetriesReads:        true,
		Dial:                new(dialer).dial,
		CheckSettings:       checkSettings,
		CheckSource:         checkSource,
		CheckDestination: func(set *settings.Settings, name string, p *core.Publishing) error {
			p.MaxBytes = set.MaxMessageSize
			return checkName("name", name)
		},
	}.Transport()
}
