// SPDX-License-Identifier: Apache-2.0

// Package zmq is the ZeroMQ transport. Messages travel directly between peers over
// ZMTP 3.0, by default as three frames: name, headers and payload.
//
// An endpoint has one pattern (queue, fan-out or rpc) and either binds or connects.
// It receives if it has a subscription, and sends otherwise.
//
// # Caveats
//
// There are no acks, so messages that a process has received and not handled are lost
// when it exits. Connections are neither encrypted nor authenticated.
package zmq

import (
	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/pluginapi"
	"github.com/longshore-go/longshore/plugins/zmq/internal/message"
	"github.com/longshore-go/longshore/plugins/zmq/settings"
)

// Name is the transport's name.
const Name = "zmq"

// version is the plugin's own.
const version = "0.1.0"

// The limits of one message.
const (
	// MaxMessage is the most bytes of payload and headers, the protocol's own
	// limit. An endpoint may have a lower one.
	MaxMessage = 64 << 20
	// MaxHeaders is the most headers.
	MaxHeaders = message.MaxHeaders
	// maxName is the most bytes of a name, in both directions.
	maxName = message.MaxName
	// frameRoom is what the frames of a message may have beyond its payload and
	// headers: the name, and what separates headers.
	frameRoom = 512 << 10
)

// Transport is the ZeroMQ transport.
type Transport struct{}

// New returns the transport.
func New() *Transport { return &Transport{} }

// Describe says what an endpoint can do at most.
func (t *Transport) Describe() pluginapi.Spec {
	return pluginapi.Spec{
		Name:     Name,
		Version:  version,
		Settings: pluginapi.SchemaOf[settings.Settings](),
		Ceilings: []core.Capabilities{{Address: "the subscription's name, where it binds", Order: core.OrderTotal}},
		Publishing: core.Publishing{
			Confirms: core.ConfirmHandedOver, Retains: core.RetainProcess, Headers: core.HeadersNativeText, Repeats: true,
			MaxBytes: MaxMessage, MaxHeaders: MaxHeaders,
		},
		Requests:   true,
		LinkStates: true,
	}
}

// Configure binds the settings and refuses those that cannot work, all at once.
func (t *Transport) Configure(s pluginapi.Settings) (pluginapi.Endpoint, error) {
	var set settings.Settings
	if err := s.Bind(&set); err != nil {
		return nil, err
	}
	e := newEndpoint(s.Endpoint, set, s.Logger)
	e.lost = s.Lost
	if wrong := e.check(); len(wrong) > 0 {
		return nil, &core.Fault{Code: core.FaultInvalid, Message: "configure zmq", Diagnostics: wrong}
	}
	return e, nil
}
