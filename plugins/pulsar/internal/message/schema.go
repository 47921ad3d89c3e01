// SPDX-License-Identifier: Apache-2.0

package message

import (
	"encoding/binary"
	"hash/crc32"
	"strconv"
	"time"

	lib "github.com/apache/pulsar-client-go/pulsar"

	"github.com/longshore-go/longshore/core"
)

// maxWriters limits the writers that a Source remembers. Forgetting them only costs lookups.
const maxWriters = 1024

// writer identifies messages that share a schema, even if Pulsar has reused its version. Another
// schema comes with another producer, and a recreated topic has other ledgers.
type writer struct {
	producer        string
	version, ledger int64
}

// schemaOf returns the value of [core.SchemaHeader] for m, or "".
//
// A copy, dead letter or forward has the reference of its original in a property. That takes
// precedence, because the "schema" option labels a payload without converting it. The property does
// not count if another client has put it on a new payload, or if it is from another cluster.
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
	if reference, ok := s.references[w]; ok || w.version < 0 {
		return reference
	}
	if len(s.references) >= maxWriters {
		clear(s.references)
	}
	r := Reference{SchemaVersion{schemaPath(s.Topic), w.version}, m.PublishTime()}
	if m.IsReplicated() { // this cluster got the schema only with the message
		r.InUse = time.Now()
	}
	s.references[w] = r.String()
	return s.references[w]
}

// setSchema ties a reference to the message's payload.
func setSchema(out *lib.ProducerMessage, reference string) {
	setProperty(out, core.SchemaHeader, reference)
	setProperty(out, checksumProperty, checksum(out.Payload))
}

func checksum(payload []byte) string {
	return strconv.FormatUint(uint64(crc32.ChecksumIEEE(payload)), 16)
}
