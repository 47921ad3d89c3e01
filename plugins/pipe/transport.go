// SPDX-License-Identifier: Apache-2.0

package pipe

import (
	"encoding/base64"
	"time"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/pluginapi"
	"github.com/longshore-go/longshore/plugins/internal/envelope"
	"github.com/longshore-go/longshore/plugins/pipe/settings"
)

// Name is the transport's name.
const Name = "pipe"

// The limits of one message and one line.
const (
	// MaxMessage is the protocol's limit on payload plus headers, in bytes.
	MaxMessage = 64 << 20
	// MaxHeaders is the maximum number of headers.
	MaxHeaders = envelope.MaxHeaders
	// MaxPublish and MaxPublishHeaders limit published messages. They leave room
	// for the sequence header that a reader adds.
	MaxPublish        = MaxMessage - (len(envelope.SequenceHeader) + envelope.MaxDigits)
	MaxPublishHeaders = MaxHeaders - 1
	// maxLinePrefix is the space allowed before the payload, for the brackets, time,
	// key, two numbers and whitespace.
	maxLinePrefix = 1 << 10
)

// MaxLine returns the maximum input line length in bytes: the size of the
// largest message after base64 encoding. Longer lines are undecodable.
func MaxLine() int {
	return maxLinePrefix + len("rs1:") + base64.StdEncoding.EncodedLen(MaxMessage+8*MaxHeaders+4)
}

const version = "0.1.0"

// Option configures a Transport.
type Option func(*Transport)

// Clock replaces time.Now as the source of output timestamps.
func Clock(now func() time.Time) Option {
	return func(t *Transport) { t.now = now }
}

// Transport is the pipe transport.
type Transport struct {
	now     func() time.Time
	maxLine int
}

// New returns the transport.
func New(opts ...Option) *Transport {
	t := &Transport{now: time.Now, maxLine: MaxLine()}
	for _, o := range opts {
		o(t)
	}
	return t
}

// Describe returns the transport's capabilities and settings schema.
func (t *Transport) Describe() pluginapi.Spec {
	return pluginapi.Spec{
		Name:         Name,
		Version:      version,
		NeverRestart: true,
		WantsStdio:   true,
		OriginFormat: "line {text}",
		Settings:     pluginapi.SchemaOf[settings.Settings](),
		Ceilings:     []core.Capabilities{{Address: "the key, with loopback", Order: core.OrderTotal}},
		Publishing: core.Publishing{
			Confirms: core.ConfirmHandedOver, Retains: core.RetainProcess, Headers: core.HeadersEnveloped,
			Repeats: true, HeaderOrder: true, MaxBytes: int64(MaxPublish), MaxHeaders: MaxPublishHeaders,
		},
		LinkStates: true,
	}
}

// Configure validates the settings and returns an endpoint. It fails if the
// host has not attached its standard input and output.
func (t *Transport) Configure(s pluginapi.Settings) (pluginapi.Endpoint, error) {
	var set settings.Settings
	if err := s.Bind(&set); err != nil {
		return nil, err
	}
	if s.Stdio == nil {
		return nil, &core.Fault{
			Code:    core.FaultInvalid,
			Message: "configure pipe",
			Diagnostics: []core.Diagnostic{{
				Message: "the endpoint has no standard input and output",
				Fix:     "set stdio: true; only one endpoint per host can use it",
			}},
		}
	}
	return &endpoint{transport: t, settings: set, stdio: s.Stdio, log: s.Logger, losses: s.Lost}, nil
}
