// SPDX-License-Identifier: Apache-2.0

package format

import (
	"encoding/binary"
	"fmt"
	"unicode/utf8"
)

const (
	// HeaderSize is the length of a file's header. The first record follows it.
	HeaderSize = 128
	// MaxName is the longest file name a header holds.
	MaxName = HeaderSize - len(magic) - 1 - 1 - 8 - 4 - 1
	// IntervalUnit is the number of bytes of which Header.Interval must be a multiple.
	IntervalUnit = 1024

	magic   = "Ss"
	version = 1
)

// Header is the fixed-size block at the start of a stream file.
type Header struct {
	Name     string // the file's base name when it was created
	Created  int64  // the file's creation time, in ms since the epoch
	Interval uint32 // bytes from one [Beacon] to the next; a positive multiple of IntervalUnit
}

// HeaderError reports an invalid stream file header.
type HeaderError struct {
	Offset int // offset of the invalid field
	Reason string
}

// Error implements error.
func (e *HeaderError) Error() string {
	return fmt.Sprintf("not a stream file: header, offset %d: %s", e.Offset, e.Reason)
}

// Append appends the encoded header. The name is only informative, so a long one is
// truncated to at most MaxName bytes, at a character boundary.
func (h Header) Append(dst []byte) []byte {
	name := h.Name
	if len(name) > MaxName {
		cut := MaxName
		for cut > MaxName-utf8.UTFMax+1 && !utf8.RuneStart(name[cut]) {
			cut--
		}
		name = name[:cut]
	}
	begin := len(dst)
	dst = append(dst, magic...)
	dst = append(dst, version, byte(len(name)))
	dst = append(dst, name...)
	dst = binary.BigEndian.AppendUint64(dst, uint64(h.Created))
	dst = binary.BigEndian.AppendUint32(dst, h.Interval)
	dst = append(dst, make([]byte, HeaderSize-1-(len(dst)-begin))...)
	return append(dst, delimiter)
}

// ParseHeader decodes the header at the start of b, ignoring its padding. The error is
// a *HeaderError.
func ParseHeader(b []byte) (Header, error) {
	invalid := func(at int, format string, args ...any) (Header, error) {
		return Header{}, &HeaderError{Offset: at, Reason: fmt.Sprintf(format, args...)}
	}
	if n := min(len(b), len(magic)); string(b[:n]) != magic[:n] {
		return invalid(0, "it begins with %q, not with %q", b[:n], magic)
	}
	if len(b) < HeaderSize {
		return invalid(len(b), "unexpected end of file, a header has %d bytes", HeaderSize)
	}
	at := len(magic)
	if b[at] != version {
		return invalid(at, "version %d, only %d is supported", b[at], version)
	}
	at++
	name := int(b[at])
	if name > MaxName {
		return invalid(at, "a name of %d bytes, at most %d fit", name, MaxName)
	}
	at++
	h := Header{Name: string(b[at : at+name])}
	at += name
	h.Created = int64(binary.BigEndian.Uint64(b[at:]))
	at += 8
	h.Interval = binary.BigEndian.Uint32(b[at:])
	if h.Interval == 0 || h.Interval%IntervalUnit != 0 {
		return invalid(at, "beacon interval %d is not a positive multiple of %d", h.Interval, IntervalUnit)
	}
	if end := b[HeaderSize-1]; end != delimiter {
		return invalid(HeaderSize-1, "it closes with %02x, not with %02x", end, delimiter)
	}
	return h, nil
}
