// SPDX-License-Identifier: Apache-2.0

package core

import (
	"encoding/base64"
	"encoding/binary"
	"fmt"
	"strings"
	"unicode"
	"unicode/utf8"
)

// Carries reports whether every transport with header mode m can send x. A
// particular transport may accept more.
func (m HeaderMode) Carries(x Header) bool {
	switch m {
	case HeadersEnveloped:
		return true
	case HeadersNativeBytes:
		return isValidHeaderName(x.Name)
	case HeadersNativeText:
		return isValidHeaderName(x.Name) && isTextValue(x.Value)
	default:
		return false
	}
}

// isValidHeaderName reports whether name is valid in a "name: value" text header.
func isValidHeaderName(name string) bool {
	return name != "" && !strings.Contains(name, ":") && isSingleLineText(name)
}

func isTextValue(v []byte) bool { return isSingleLineText(string(v)) }

// isSingleLineText reports whether s is UTF-8 with no control characters and no leading
// or trailing space.
func isSingleLineText(s string) bool {
	if !utf8.ValidString(s) || strings.TrimSpace(s) != s {
		return false
	}
	return strings.IndexFunc(s, unicode.IsControl) < 0
}

// adaptTo returns h in a form that the destination can send. A header moves into
// EncodedHeader if its name or value is not allowed, if it repeats a name and repeats
// are not allowed, or if there are too many headers.
func (h Headers) adaptTo(to Publishing) Headers {
	if to.Headers == HeadersNone {
		return nil
	}
	out := make(Headers, 0, len(h)+1)
	var encoded Headers
	for i, x := range h {
		if to.Headers.Carries(x) && (to.Repeats || !h[i+1:].Has(x.Name)) {
			out = append(out, x)
		} else {
			encoded = append(encoded, x)
		}
	}
	// While there are too many headers, move more into EncodedHeader.
	for to.MaxHeaders > 0 && len(out) > 0 {
		n := len(out)
		if len(encoded) > 0 && !out.Has(EncodedHeader) {
			n++
		}
		if n <= to.MaxHeaders {
			break
		}
		i := nextToEncode(out)
		encoded = append(encoded, out[i])
		out = append(out[:i], out[i+1:]...)
	}
	if len(encoded) == 0 {
		return out
	}
	// Keep the headers that an earlier service encoded.
	if old, ok := out.Get(EncodedHeader); ok {
		if before, err := DecodeHeaders(string(old)); err == nil {
			encoded = append(before, encoded...)
		}
		out = out.Without(EncodedHeader)
	}
	return append(out, Header{Name: EncodedHeader, Value: []byte(encoded.Encode())})
}

// nextToEncode returns the index of the next header to move into EncodedHeader when
// there are too many. Application headers move first, starting with the last. Then come
// longshore's own headers, and finally the retry count.
func nextToEncode(h Headers) int {
	at, rank := 0, -1
	for i, x := range h {
		r := 3
		switch {
		case sameName(x.Name, EncodedHeader):
			r = 0
		case sameName(x.Name, CountHeader):
			r = 1
		case isReservedName(x.Name):
			r = 2
		}
		if r >= rank {
			at, rank = i, r
		}
	}
	return at
}

// lengthBytes is the size of the length prefix of each name and value.
const lengthBytes = 4

// Encode returns the headers in the format of [EncodedHeader]: alternating names
// and values, each prefixed with its length as a big-endian uint32, in padded
// standard base64.
func (h Headers) Encode() string {
	block := make([]byte, 0, h.Size()+2*lengthBytes*len(h))
	for _, x := range h {
		block = binary.BigEndian.AppendUint32(block, uint32(len(x.Name)))
		block = append(block, x.Name...)
		block = binary.BigEndian.AppendUint32(block, uint32(len(x.Value)))
		block = append(block, x.Value...)
	}
	return base64.StdEncoding.EncodeToString(block)
}

// A HeadersError reports that a string is not a valid header encoding.
type HeadersError struct {
	At     int // byte offset after base64 decoding
	Reason string
}

// Error returns the offset and the reason.
func (e *HeadersError) Error() string {
	return fmt.Sprintf("decode headers: byte %d: %s", e.At, e.Reason)
}

// DecodeHeaders parses the output of [Headers.Encode]. Any error is a
// [*HeadersError].
func DecodeHeaders(text string) (Headers, error) {
	block, err := base64.StdEncoding.Strict().DecodeString(text)
	if err != nil {
		return nil, &HeadersError{Reason: "it is not standard base64 with padding"}
	}
	var h Headers
	at := 0
	next := func() ([]byte, bool) {
		if len(block)-at < lengthBytes {
			return nil, false
		}
		n := uint64(binary.BigEndian.Uint32(block[at:]))
		if n > uint64(len(block)-at-lengthBytes) {
			return nil, false
		}
		at += lengthBytes
		b := block[at : at+int(n) : at+int(n)]
		at += int(n)
		return b, true
	}
	for at < len(block) {
		name, ok := next()
		if !ok {
			return nil, &HeadersError{At: at, Reason: "a name is truncated"}
		}
		value, ok := next()
		if !ok {
			return nil, &HeadersError{At: at, Reason: "a value is truncated"}
		}
		h = append(h, Header{Name: string(name), Value: value})
	}
	return h, nil
}
