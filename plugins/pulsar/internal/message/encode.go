// SPDX-License-Identifier: Apache-2.0

// Package message converts between longshore and Pulsar messages. Headers become
// properties, except for those that stand for a field of the Pulsar message.
package message

import (
	"cmp"
	"encoding/base64"
	"strconv"
	"strings"
	"time"
	"unicode/utf8"

	lib "github.com/apache/pulsar-client-go/pulsar"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/pluginapi"
	"github.com/longshore-go/longshore/plugins/internal/fault"
	"github.com/longshore-go/longshore/plugins/pulsar/settings"
)

// Headers that stand for message fields.
const (
	KeyHeader               = "partition-key"
	OrderingKeyHeader       = "pulsar-ordering-key"
	BinaryOrderingKeyHeader = "pulsar-ordering-key-base64" // for a key that is not UTF-8
	EventTimeHeader         = "pulsar-event-time"          // Unix milliseconds
	NullHeader              = "pulsar-null-value"          // means the same as core.NullHeader
)

// Properties that Pulsar's clients add to dead letters.
const (
	RealTopic       = "REAL_TOPIC"
	OriginMessageID = "ORIGIN_MESSAGE_ID"
)

// Properties that handlers never see.
const (
	emptyProperty = "x-longshore-empty" // added to empty messages, which the library discards unless they have a property
	sizeProperty  = "x-longshore-size"  // holds the payload's size, and marks longshore's chunks for Entry.Repair

	checksumProperty = "x-longshore-schema-crc" // a checksum of the payload that core.SchemaHeader describes
)

// Overhead is the part of the size limit that is reserved for Pulsar's metadata, in bytes.
const Overhead = 512

// propertyOverhead is the encoded size of a property without its name and value.
const propertyOverhead = 16

// Encode converts an outgoing message. The result shares no memory with m, because
// the library may still read it after a publish has timed out.
func Encode(m *pluginapi.Outgoing, o *settings.PublishOptions, s *settings.Settings) (*lib.ProducerMessage, error) {
	out := &lib.ProducerMessage{Payload: append([]byte{}, m.Message.Payload...), SequenceID: o.SequenceID}
	for i, h := range m.Message.Headers {
		if m.Message.Headers[:i].Has(h.Name) {
			return nil, badHeader(h, "appears twice", "remove one; Pulsar keeps one value per name")
		}
		if err := setHeader(out, h); err != nil {
			return nil, err
		}
	}
	restoreCarry(out, m.Carry)
	out.Key, out.OrderingKey = cmp.Or(o.Key, out.Key), cmp.Or(o.OrderingKey, out.OrderingKey)
	if !o.EventTime.IsZero() {
		out.EventTime = o.EventTime
	}
	switch empty := out.Payload != nil && len(out.Payload) == 0; {
	case empty && s.Compression != settings.CompressionNone:
		// Send null instead, because the library would deliver the compressor's framing as the payload.
		out.Payload = nil
		setProperty(out, emptyProperty, "")
	case empty && len(out.Properties) == 0:
		setProperty(out, emptyProperty, "")
	case s.Chunking:
		setProperty(out, sizeProperty, strconv.Itoa(len(out.Payload)))
	}
	return out, nil
}

func setHeader(out *lib.ProducerMessage, h core.Header) error {
	value := string(h.Value)
	switch {
	case !utf8.ValidString(h.Name) || !utf8.ValidString(value):
		return badHeader(h, "is not UTF-8", "remove it, or encode it as base64")
	case is(h.Name, KeyHeader):
		out.Key = value
	case is(h.Name, OrderingKeyHeader):
		out.OrderingKey = value
	case is(h.Name, BinaryOrderingKeyHeader):
		key, err := base64.StdEncoding.DecodeString(value)
		if err != nil {
			return badHeader(h, "is not base64", "use standard base64 with padding")
		}
		out.OrderingKey = string(key)
	case is(h.Name, EventTimeHeader):
		ms, err := strconv.ParseInt(value, 10, 64)
		if err != nil || ms <= 0 {
			return badHeader(h, "is not a time", "use a positive number of Unix milliseconds")
		}
		out.EventTime = time.UnixMilli(ms)
	case is(h.Name, NullHeader), is(h.Name, core.NullHeader) && value == "true" && len(out.Payload) == 0:
		if value == "true" && len(out.Payload) == 0 {
			out.Payload = nil
		}
	case is(h.Name, core.SchemaHeader):
		setSchema(out, value)
	default:
		setProperty(out, h.Name, value)
	}
	return nil
}

// is reports whether two header names are equal, ignoring ASCII case.
func is(name, ours string) bool { return len(name) == len(ours) && strings.EqualFold(name, ours) }

func setProperty(out *lib.ProducerMessage, name, value string) {
	if out.Properties == nil {
		out.Properties = map[string]string{}
	}
	out.Properties[name] = value
}

func badHeader(h core.Header, reason, fix string) error {
	f := fault.Permanent(core.FaultInvalid, "header %.80q %s", h.Name, reason)
	f.Diagnostics = []core.Diagnostic{{Fix: fix}}
	return f
}

// DropSchema removes the schema reference from m, and reports whether m had one.
func DropSchema(m *lib.ProducerMessage) bool {
	_, ok := m.Properties[core.SchemaHeader]
	delete(m.Properties, core.SchemaHeader)
	delete(m.Properties, checksumProperty)
	return ok
}

// CheckSize returns an error if m and its metadata exceed limit bytes.
func CheckSize(m *lib.ProducerMessage, limit int) error {
	n := len(m.Payload) + len(m.Key) + len(m.OrderingKey)
	for name, value := range m.Properties {
		if name != sizeProperty { // Overhead already allows for this property
			n += len(name) + len(value) + propertyOverhead
		}
	}
	if n <= limit-Overhead {
		return nil
	}
	f := fault.Permanent(core.FaultTooLarge, "payload and headers have %d bytes; the limit is %d (%d minus %d for metadata)", n, limit-Overhead, limit, Overhead)
	f.Diagnostics = []core.Diagnostic{{Fix: "raise max_message_size, and either enable chunking or raise the broker's maxMessageSize"}}
	return f
}
