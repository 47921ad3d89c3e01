// SPDX-License-Identifier: Apache-2.0

// Package interop checks stream files against the SeaStreamer file client.
//
// The client is a small program around the sea-streamer-file crate, built by
// tools/seastreamer.sh. The functions that run it need the integration build tag.
package interop

import (
	"bytes"
	"encoding/hex"
)

// Record is a stream file record, as the client reads and prints it.
type Record struct {
	Key      string `json:"key"`
	Shard    uint64 `json:"shard"`
	Sequence uint64 `json:"sequence"`
	Time     int64  `json:"time"` // ms since the epoch
	Payload  Bytes  `json:"payload"`
}

// Bytes is a byte slice that the client prints in hex.
type Bytes []byte

// UnmarshalText decodes hex digits.
func (b *Bytes) UnmarshalText(text []byte) error {
	*b = make([]byte, hex.DecodedLen(len(text)))
	_, err := hex.Decode(*b, text)
	return err
}

// Equal lets cmp treat nil and empty as equal.
func (b Bytes) Equal(other Bytes) bool { return bytes.Equal(b, other) }

// Header is the header of a file.
type Header struct {
	Name     string `json:"name"`
	Created  int64  `json:"created"` // ms since the epoch
	Interval uint32 `json:"interval"`
}

// Beacon is an index block that a file has at every multiple of Header.Interval.
type Beacon struct {
	Number    uint32   `json:"beacon"` // the beacon's file offset is Number × Header.Interval
	Remaining uint32   `json:"remaining"`
	Markers   []Marker `json:"markers"`
}

// Marker is an entry of a beacon.
type Marker struct {
	Key      string `json:"key"`
	Shard    uint64 `json:"shard"`
	Sequence uint64 `json:"sequence"`
	Time     int64  `json:"time"`
	Checksum uint16 `json:"checksum"`
}

// Content is a whole file, as the client parses it.
type Content struct {
	Header  Header
	Records []Record // all records, including end-of-stream marks and any records after them
	Beacons []Beacon
	End     End
}

// End is the reason why the client stopped reading.
type End struct {
	Why   string `json:"end"`   // "eos" (end-of-stream mark), "eof", "seek" (a seek was refused) or "error"
	Error string `json:"error"` // the client's error message
}
