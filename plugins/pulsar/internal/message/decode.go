// SPDX-License-Identifier: Apache-2.0

package message

import (
	"encoding/base64"
	"slices"
	"strconv"
	"strings"
	"time"
	"unicode/utf8"

	lib "github.com/apache/pulsar-client-go/pulsar"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/pluginapi"
	"github.com/longshore-go/longshore/plugins/pulsar/internal/topic"
)

// Source decodes the messages of one partition. Calls to Decode must not overlap.
type Source struct {
	Topic topic.Name
	Scope string // the partition's full name
	name  string // the name that handlers see
	base  string // the topic's full name

	// LedgerClosed returns when a ledger was closed, or the zero time if it is open. It may be nil.
	LedgerClosed func(ledger int64) (_ time.Time, known bool)

	references map[writer]string
	forgetAt   time.Time // when to clear the references cache; set if a reference lacks its ledger's closing time
}

// NewSource returns the source for partition n, whose messages are delivered under name.
func NewSource(n topic.Name, name string) *Source {
	return &Source{Topic: n, Scope: n.String(), name: name, base: n.Base().String(), references: map[writer]string{}}
}

// Decode converts a received message. Headers for message fields come first, and
// hide properties of the same name. Properties follow, sorted by name, and then the schema.
func (s *Source) Decode(m lib.Message) pluginapi.Delivery {
	var headers core.Headers
	add := func(name, value string) { headers = append(headers, core.Header{Name: name, Value: []byte(value)}) }
	if m.Key() != "" {
		add(KeyHeader, m.Key())
	}
	if key := m.OrderingKey(); !utf8.ValidString(key) {
		add(BinaryOrderingKeyHeader, base64.StdEncoding.EncodeToString([]byte(key)))
	} else if key != "" {
		add(OrderingKeyHeader, key)
	}
	if ms := m.EventTime().UnixMilli(); ms > 0 {
		add(EventTimeHeader, strconv.FormatInt(ms, 10))
	}
	if _, empty := m.Properties()[emptyProperty]; m.IsNullValue() && !empty {
		add(core.NullHeader, "true")
		add(NullHeader, "true")
	}
	fields := len(headers)
	for name, value := range m.Properties() {
		if !hidden(name) && !headers[:fields].Has(name) {
			add(name, value)
		}
	}
	slices.SortFunc(headers[fields:], func(a, b core.Header) int { return strings.Compare(a.Name, b.Name) })
	if reference := s.schemaOf(m); reference != "" && len(headers) < maxHeaders &&
		len(m.Payload())+headers.Size()+len(core.SchemaHeader)+len(reference) <= MaxSize {
		add(core.SchemaHeader, reference)
	}

	const numbers = 32 // typical bytes for the numbers in a position and a carry
	id := ID(m.ID(), s.Topic.Partition)
	position := topic.AppendPosition(make([]byte, 0, numbers+len(s.base)+len(s.name)), s.base, id)
	d := pluginapi.Delivery{
		Message: core.Message{Name: s.name, Headers: headers, Payload: m.Payload()},
		Scope:   s.Scope, PublishedAt: m.PublishTime(),
		Carry: appendCarry(position[len(position):], m, s.name, id),
	}
	if !s.Topic.NonPersistent { // non-persistent messages have no IDs
		d.Position, d.Identity = slices.Clip(position), slices.Clip(position)
	}
	return d
}

// hidden reports whether a property is for the plugin's own use, and is not copied to a header.
func hidden(name string) bool {
	return name == emptyProperty || name == sizeProperty || name == checksumProperty || is(name, core.SchemaHeader)
}

// ID converts a library message id. A chunked message gets the id of its first
// chunk, so that a seek finds all of it.
func ID(id lib.MessageID, partition int) topic.ID {
	out := topic.ID{Ledger: id.LedgerID(), Entry: id.EntryID(), Partition: int32(partition), Batch: topic.NoBatch}
	if id.BatchSize() > 1 {
		out.Batch = id.BatchIdx()
	} else if chunked(id) {
		text, _, _ := strings.Cut(id.String(), ";")
		if first, err := topic.ParseID(text); err == nil {
			out.Ledger, out.Entry = first.Ledger, first.Entry
		}
	}
	return out
}

// chunked reports whether id has the form "first;last".
func chunked(id lib.MessageID) bool { return id.BatchIdx() < 0 && strings.Contains(id.String(), ";") }

// MaxSize is the largest message that a host accepts, in bytes.
const MaxSize = 64 << 20

// maxHeaders is the maximum number of headers that a host accepts in a message.
const maxHeaders = 64 << 10

// Unreadable returns the reason why m must not reach a handler, or "" if m is readable.
func Unreadable(m lib.Message) string {
	switch {
	case m.GetEncryptionContext() != nil:
		return "it is encrypted; consume it with a client that has the key"
	case len(m.Payload()) > MaxSize:
		return "it is larger than 64 MiB; consume it with another client"
	}
	return ""
}
