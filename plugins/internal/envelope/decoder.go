// SPDX-License-Identifier: Apache-2.0

package envelope

import (
	"encoding/binary"
	"strconv"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/plugins/internal/poison"
)

// A Decoder works like [Decode] but allocates memory for many messages at once. Callers
// may keep the results, unless the memory is reused through [Decoder.Use]. One retained
// message can keep up to 512 KiB alive.
//
// The zero value is ready to use. A Decoder is not safe for concurrent use.
type Decoder struct {
	expectedCount, expectedBytes int // number and total size of the payloads still to decode; see Expect

	byteSlab   slab[byte]
	headerSlab slab[core.Header]
	names      nameCache
}

// Expect gives the number and total size of the next payloads, so that the decoder can
// allocate for them at once. It is only a hint.
func (d *Decoder) Expect(payloads, size int) { d.expectedCount, d.expectedBytes = payloads, size }

// Memory is reusable storage for decoded messages. The zero value is empty. It grows to
// fit the payloads announced by one call of [Decoder.Expect], up to 512 KiB.
type Memory struct {
	bytes   []byte
	headers []core.Header
}

// Invalidate declares that the messages decoded into m are no longer in use. In builds
// with the race detector or the poison tag, it overwrites them with garbage, so that
// tests notice a later use. Otherwise it does nothing.
func (m *Memory) Invalidate() {
	if !poison.On {
		return
	}
	poison.Bytes(m.bytes)
	for i := range m.headers {
		m.headers[i] = core.Header{Name: "spent", Value: []byte{poison.Byte}}
	}
}

// Use makes the decoder store later results in m, overwriting its contents. Messages
// decoded into m earlier must no longer be in use.
func (d *Decoder) Use(m *Memory) {
	d.byteSlab = slab[byte]{free: m.bytes, reusable: &m.bytes}
	d.headerSlab = slab[core.Header]{free: m.headers, reusable: &m.headers}
}

// Decode works like the function [Decode]. The returned list has spare capacity, so appending one header
// does not allocate.
func (d *Decoder) Decode(data []byte) (core.Headers, []byte, error) {
	d.expectedCount, d.expectedBytes = max(d.expectedCount-1, 0), max(d.expectedBytes-len(data), 0)
	if hasPrefix(data) {
		block, payload, ok := d.splitEnvelope(data)
		if ok {
			headers, ok, err := d.parseHeaders(data, block)
			if err != nil {
				return nil, data, err
			}
			if ok {
				return headers, payload, nil
			}
		}
	}
	d.reserveHeaders(0)
	return d.headerSlab.commit(1)[:0], data, nil
}

// DecodeWithSequence is like Decode, and also sets SequenceHeader to the given number.
func (d *Decoder) DecodeWithSequence(data []byte, number uint64) (core.Headers, []byte, error) {
	headers, payload, err := d.Decode(data)
	if err != nil {
		return headers, payload, err
	}
	var text [MaxDigits]byte
	value := strconv.AppendUint(text[:0], number, 10)
	copy(d.byteSlab.reserve(len(value), (d.expectedCount+1)*len(value)), value)
	return SetSequence(headers, d.byteSlab.commit(len(value))), payload, nil
}

// Decode splits an envelope into headers and payload. If data is not an envelope or is
// malformed, Decode returns it unchanged, without headers. The only error is a
// *TooManyError.
func Decode(data []byte) (core.Headers, []byte, error) {
	if !hasPrefix(data) {
		return nil, data, nil
	}
	var d Decoder
	headers, payload, err := d.Decode(data)
	if len(headers) == 0 {
		headers = nil
	}
	return headers, payload, err
}

// splitEnvelope decodes an envelope's base64 and splits it into header block and payload. It
// reports false if the envelope is malformed.
func (d *Decoder) splitEnvelope(data []byte) (block, payload []byte, ok bool) {
	text := data[prefixLen:]
	n, ok := decodedLen(text)
	if !ok || n < lengthSize {
		return nil, nil, false
	}
	total := (d.expectedBytes+len(data))/4*3 + d.expectedCount*MaxDigits
	raw := d.byteSlab.reserve(n+decodeSlack, total)
	if !decode(raw, text) {
		return nil, nil, false
	}
	length := binary.BigEndian.Uint32(raw)
	if uint64(length) > uint64(n-lengthSize) {
		return nil, nil, false
	}
	raw = d.byteSlab.commit(n)[lengthSize:]
	return raw[:length:length], raw[length:], true
}

// reserveHeaders returns an empty list with capacity for n+1 headers.
func (d *Decoder) reserveHeaders(n int) core.Headers {
	return d.headerSlab.reserve(n+1, (d.expectedCount+1)*(n+1))[:0]
}
