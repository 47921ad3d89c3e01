// SPDX-License-Identifier: Apache-2.0

package message

import (
	"cmp"
	"encoding/binary"
	"hash/crc32"
	"strconv"
	"time"

	lib "github.com/apache/pulsar-client-go/pulsar"

	"github.com/longshore-go/longshore/core"
)

const (
	// ClockSkew is the clock tolerance: a schema version may be registered this long after Reference.InUse.
	ClockSkew = time.Minute
	// maxClockLag is the extra tolerance for a producer with a slow clock. It is short, because an open ledger
	// can also hold messages of a deleted schema, if the topic was not unloaded.
	maxClockLag = 2 * time.Minute
	// LedgerInterval is the minimum time between requests for a partition's ledgers. It is well below ClockSkew.
	LedgerInterval = 20 * time.Second
)

// maxWriters limits the schema references that a Source caches. Evicting them only causes extra lookups.
const maxWriters = 1024

// writer identifies messages that share a schema, even if Pulsar has reused its version number. A new schema
// needs a new producer, and a recreated topic has new ledgers.
type writer struct {
	producer        string
	version, ledger int64
}

// schemaOf returns the value of [core.SchemaHeader] for m, or "".
//
// A retry copy, dead letter or forwarded message has its original's reference in a property. That reference
// takes precedence, because the "schema" option labels a payload without converting it. The property is
// ignored if another client has put it on a new payload, or if it is from another cluster.
func (s *Source) schemaOf(m lib.Message) string {
	properties := m.Properties()
	if inherited := properties[core.SchemaHeader]; inherited != "" && !m.IsReplicated() && properties[checksumProperty] == checksum(m.Payload()) {
		return inherited
	}
	const versionBytes = 8
	if len(m.SchemaVersion()) != versionBytes {
		return ""
	}
	w := writer{m.ProducerName(), int64(binary.BigEndian.Uint64(m.SchemaVersion())), m.ID().LedgerID()}
	if !s.forgetAt.IsZero() && time.Now().After(s.forgetAt) {
		s.forgetAt = time.Time{}
		clear(s.references)
	}
	if reference, ok := s.references[w]; ok || w.version < 0 {
		return reference
	}
	if len(s.references) >= maxWriters {
		clear(s.references)
	}
	r := Reference{SchemaVersion{schemaPath(s.Topic), w.version}, s.inUse(m)}
	s.references[w] = r.String()
	return s.references[w]
}

// inUse returns the time for m's reference: the latest time at which the broker can have stored m.
// The publish time alone is not enough, because a slow producer clock makes a message look older than
// its schema.
func (s *Source) inUse(m lib.Message) time.Time {
	published, latest := m.PublishTime(), time.Now()
	switch {
	case m.IsReplicated(): // this cluster registered the schema only when the message was replicated
		return latest
	case s.LedgerClosed == nil || latest.Sub(published) < ClockSkew-time.Second: // allow a second, because a reference is truncated to whole seconds
		return published
	}
	closed, known := s.LedgerClosed(m.ID().LedgerID())
	if !known {
		s.forgetAt = cmp.Or(s.forgetAt, latest.Add(LedgerInterval))
		return published
	}
	if !closed.IsZero() {
		latest = closed.Add(-ClockSkew) // the broker's own clock needs no tolerance
	}
	return published.Add(min(max(latest.Sub(published), 0), maxClockLag))
}

// setSchema adds a schema reference to out, with a checksum that ties it to the payload.
func setSchema(out *lib.ProducerMessage, reference string) {
	setProperty(out, core.SchemaHeader, reference)
	setProperty(out, checksumProperty, checksum(out.Payload))
}

func checksum(payload []byte) string {
	return strconv.FormatUint(uint64(crc32.ChecksumIEEE(payload)), 16)
}
