// SPDX-License-Identifier: Apache-2.0

package file

import (
	"time"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/pluginapi"
	"github.com/longshore-go/longshore/plugins/file/settings"
	"github.com/longshore-go/longshore/plugins/internal/envelope"
)

// Name is the transport's name.
const Name = "file"

// version is the plugin's version.
const version = "0.1.0"

// The limits of one message.
const (
	// MaxMessage is the protocol's limit on payload plus headers, in bytes.
	MaxMessage = 64 << 20
	// MaxHeaders is the maximum number of headers.
	MaxHeaders = envelope.MaxHeaders
	// MaxPublish and MaxPublishHeaders limit published messages. They leave room
	// for the sequence header that a reader adds.
	MaxPublish        = MaxMessage - (len(envelope.SequenceHeader) + envelope.MaxDigits)
	MaxPublishHeaders = MaxHeaders - 1
)

// Option configures a Transport.
type Option func(*Transport)

// Clock replaces time.Now as the source of file and record timestamps.
func Clock(now func() time.Time) Option {
	return func(t *Transport) { t.now = now }
}

// Transport is the stream file transport.
type Transport struct {
	now      func() time.Time
	noNotify bool // makes readers poll; set by tests, because waiting for notifications stops fake time
}

// New returns the transport.
func New(opts ...Option) *Transport {
	t := &Transport{now: time.Now}
	for _, o := range opts {
		o(t)
	}
	return t
}

// Describe returns the transport's capabilities and settings schema.
func (t *Transport) Describe() pluginapi.Spec {
	const anyKey = "the key"
	return pluginapi.Spec{
		Name:         Name,
		Version:      version,
		Settings:     pluginapi.SchemaOf[settings.Settings](),
		Subscription: pluginapi.SchemaOf[settings.Subscription](),
		Ceilings: []core.Capabilities{
			capabilities(anyKey, false),
			pluginapi.HeldCapabilities(capabilities(anyKey, true)),
		},
		Publishing:   publishCapabilities(settings.FsyncEach),
		Seeks:        true,
		OriginFormat: originFormat,
		Tools: &pluginapi.Tools{
			Identity:  []string{"end_with_eos"}, // CLI tools must not inherit this: an end mark would end the service's subscriptions
			Watches:   []pluginapi.Watch{{Options: `{"start": "auto"}`}},
			LocalFile: true,
		},
	}
}

// Configure validates the settings and returns an endpoint. The error lists
// every invalid setting.
func (t *Transport) Configure(s pluginapi.Settings) (pluginapi.Endpoint, error) {
	var set settings.Settings
	if err := s.Bind(&set); err != nil {
		return nil, err
	}
	if problems := validateSettings(&set); len(problems) > 0 {
		return nil, &core.Fault{Code: core.FaultInvalid, Message: "configure file", Diagnostics: problems}
	}
	e := newEndpoint(t, s.Endpoint, set, s.Logger)
	e.lost = s.Lost
	return e, nil
}
