// SPDX-License-Identifier: Apache-2.0

// Package zmq is the ZeroMQ transport. Messages travel directly between peers over ZMTP
// 3.0, by default as three frames: name, headers and payload.
//
// An endpoint has one pattern (queue, fan-out or rpc) and either binds or connects. It
// receives if it has a subscription, and sends otherwise.
//
// # Structure
//
// A connected endpoint owns one socket, which is built from internal packages:
//
//   - peering listens, dials, reconnects and sends heartbeats.
//   - zmtp implements the handshake and the wire format.
//   - message converts between frames and messages.
//   - intake merges incoming messages into batches for the subscription.
//   - sending chooses the peers for an outgoing message.
//   - sendqueue queues and writes the messages for one peer.
//
// An incoming message passes through zmtp, intake and message to Receive. Publish picks
// a route: through sending and sendqueue to peers, or into intake's loopback queue if the
// message is for the endpoint's own subscription.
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
