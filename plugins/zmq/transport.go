// SPDX-License-Identifier: Apache-2.0

package zmq

import (
	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/pluginapi"
	"github.com/longshore-go/longshore/plugins/zmq/internal/message"
	"github.com/longshore-go/longshore/plugins/zmq/settings"
)

// Name is the transport's name.
const Name = "zmq"

const version = "0.1.0"

// The limits of one message.
const (
	// MaxMessage is the protocol's limit on payload plus headers, in bytes. An endpoint
	// may set a lower one.
	MaxMessage = 64 << 20
	// MaxHeaders is the maximum number of headers.
	MaxHeaders = message.MaxHeaders
	// maxName limits the bytes in a sent or received name.
	maxName = message.MaxName
	// frameOverhead is the space allowed in a message's frames for the name and the
	// header separators.
	frameOverhead = 512 << 10
)

// Transport is the ZeroMQ transport.
type Transport struct{}

// New returns the transport.
func New() *Transport { return &Transport{} }

// Describe returns the transport's capabilities and settings schema.
func (t *Transport) Describe() pluginapi.Spec {
	return pluginapi.Spec{
		Name:     Name,
		Version:  version,
		Settings: pluginapi.SchemaOf[settings.Settings](),
		Ceilings: []core.Capabilities{{Address: "the subscription's name, where it binds", Order: core.OrderTotal}},
		Publishing: core.Publishing{
			Confirms: core.ConfirmHandedOver, Retains: core.RetainProcess, Headers: core.HeadersNativeText, Repeats: true, HeaderOrder: true,
			MaxBytes: MaxMessage, MaxHeaders: MaxHeaders,
		},
		Requests:   true,
		LinkStates: true,
		Lingers:    true,
		Tools:      &pluginapi.Tools{Watches: []pluginapi.Watch{{}}, Sockets: true},
	}
}

// Configure validates the settings and returns an endpoint. It reports all invalid
// settings together.
func (t *Transport) Configure(s pluginapi.Settings) (pluginapi.Endpoint, error) {
	var set settings.Settings
	if err := s.Bind(&set); err != nil {
		return nil, err
	}
	e := newEndpoint(s.Endpoint, set, s.Logger)
	e.lost = s.Lost
	if problems := e.check(); len(problems) > 0 {
		return nil, &core.Fault{Code: core.FaultInvalid, Message: "configure zmq", Diagnostics: problems}
	}
	return e, nil
}
