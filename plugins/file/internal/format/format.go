// SPDX-License-Identifier: Apache-2.0

// Package format encodes and decodes SeaStreamer stream files (.ss). It does no I/O.
//
// A file is a 128-byte [Header] followed by records. A [Record] has a head (key, shard,
// sequence, time and payload length), a payload and a tail (checksum and delimiter).
// Integers are big endian. Writers build records with [AppendRecord], and readers
// decode them with [Parser.Next].
//
// The packages of the file transport share these terms:
//
//   - A [Beacon] is an index entry at every multiple of the header's beacon interval.
//     If that offset falls inside a record, the beacon splits the record. Each [Marker]
//     in a beacon describes the latest record of one key.
//   - A record boundary is an offset between two records, where parsing can start.
//   - The priming record is the first record of a file. Its key is [PrimeKey].
//   - An end mark, or end-of-stream record, ends the stream. Its key is [EndKey].
//   - A torn record is an incomplete last record, left by an interrupted write.
//
// # Caveats
//
// A record's checksum covers only its payload. The head is checked only for
// plausibility and against the delimiter and the beacons.
package format

import (
	"github.com/longshore-go/longshore/plugins/internal/envelope"
	"github.com/longshore-go/longshore/plugins/internal/streamkey"
)

const (
	// MaxKey is the maximum key length.
	MaxKey = streamkey.MaxLen
	// DefaultInterval is the default beacon interval, in bytes.
	DefaultInterval = 1 << 20
	// RecordOverhead is the length of a record without its key and payload.
	RecordOverhead = headFixedLen + 1 + TailLen
	// TailLen is the length of the checksum and delimiter after the payload.
	TailLen = 2 + 1
	// MaxPayload is the maximum payload length. It fits a 64 MiB message with the
	// maximum number of headers, as package envelope encodes it. A record that declares
	// a longer payload is corrupt.
	MaxPayload = len("rs1:") + (maxMessage+8*envelope.MaxHeaders+4+2)/3*4

	maxMessage = 64 << 20
	// headFixedLen is the length of the fields after a record's key: shard, sequence,
	// time and payload length.
	headFixedLen = 8 + 8 + 8 + 4
	// delimiter ends each header, record and beacon. It also starts each beacon.
	delimiter = 0x0d
)

// These keys and payloads belong to the format's own records, which are not delivered
// as messages.
const (
	// PrimeKey is the key of the priming record, which RustStream expects at the start
	// of every file.
	PrimeKey = "ruststream-internal"
	// EndKey is the key of the record that ends a stream. Its sequence is 0.
	EndKey = "SEA_STREAMER_INTERNAL"
	// EndPayload is the payload of the record that ends a stream.
	EndPayload = "EOS"
)

// Head holds a record's metadata.
type Head struct {
	Key      string
	Shard    uint64
	Sequence uint64
	Time     int64 // the record's timestamp, in ms since the epoch
}

// ValidKey reports whether k can be a stream key: 1 to MaxKey letters, digits,
// dots, underscores and hyphens.
func ValidKey[T string | []byte](k T) bool {
	return streamkey.Valid(k)
}
