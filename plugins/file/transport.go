// SPDX-License-Identifier: Apache-2.0

// Package file is the transport for stream files (.ss), which RustStream can also read
// and write. Each record has a stream key, a sequence number, a timestamp, a payload
// and optional headers.
//
// A subscription reads one key, a key prefix ("orders.*") or all keys ("*"). A live
// subscription waits for new records; a replay stops at the end of the file. Without a
// group there are no acks and no redelivery. A group saves its position on disk and
// redelivers unacked records.
//
// # Design
//
// [Transport.Configure] returns an endpoint, which connects to give a conn. A published
// message passes through the conn's output to internal/writer, which appends it to the
// file. Each subscription or group reads records with a cursor from internal/reader,
// and its batcher turns them into deliveries. A group tracks acks with
// internal/position. The file format and its terms are described in internal/format.
//
// # Caveats
//
// Only one process can write to a path at a time. Without a group, retries append
// copies to the file, and the next replay reads them too.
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
	now func() time.Time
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
