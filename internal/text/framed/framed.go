// SPDX-License-Identifier: Apache-2.0

// Package framed makes payloads in Confluent's schema registry format readable without a registry.
// Such a payload starts with a frame: a zero byte and a big-endian schema ID of four bytes. Other
// binary data can look the same, so do not rely on a frame unless its body confirms it.
package framed

import (
	"bytes"
	"encoding/binary"
	"strings"
	"unicode"
	"unicode/utf8"

	"google.golang.org/protobuf/encoding/prototext"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/emptypb"
)

const (
	// Size is the length of a frame in bytes.
	Size = 5
	// maxDecoded limits the bytes of a binary body that are turned into text.
	maxDecoded = 64 << 10
)

// Format is what a body appears to be.
type Format string

// The formats of a body.
const (
	Text     Format = "text" // JSON, which in a dead letter may well be malformed
	Protobuf Format = "protobuf"
	Binary   Format = "binary" // usually Avro, which cannot be parsed without its schema
)

// Payload is a payload that has a frame.
type Payload struct {
	SchemaID int32
	Body     []byte
}

// Parse splits data, and reports whether it has a frame.
func Parse(data []byte) (Payload, bool) {
	if len(data) < Size || data[0] != 0 {
		return Payload{}, false
	}
	id := int32(binary.BigEndian.Uint32(data[1:]))
	if id <= 0 {
		return Payload{}, false
	}
	return Payload{SchemaID: id, Body: data[Size:]}, true
}

// HoldsJSON reports whether the body was probably meant as JSON, even if in the wrong character set.
func (p Payload) HoldsJSON() bool { return isText(p.Body) || bytes.HasPrefix(p.Body, []byte("{")) }

// Readable returns the body as text. A Text body is unchanged, a Protobuf body lists its fields by
// number, and a Binary body has a dot for each unprintable byte.
func (p Payload) Readable() (Format, []byte) {
	if isText(p.Body) {
		return Text, p.Body
	}
	if len(p.Body) > maxDecoded {
		return Binary, []byte(printable(p.Body[:maxDecoded]) + "…")
	}
	if fields := protobufFields(p.Body); len(fields) > 0 {
		return Protobuf, fields
	}
	return Binary, []byte(printable(p.Body))
}

func isText(data []byte) bool {
	isControl := func(r rune) bool { return unicode.IsControl(r) && r != '\n' && r != '\r' && r != '\t' }
	return utf8.Valid(data) && !bytes.ContainsFunc(data, isControl)
}

func printable(data []byte) string {
	return strings.Map(func(r rune) rune {
		if r == utf8.RuneError || !unicode.IsPrint(r) {
			return '.'
		}
		return r
	}, string(data))
}

// protobufFields returns nil unless body is a list of message indexes followed by a protobuf message.
func protobufFields(body []byte) []byte {
	r := bytes.NewBuffer(body)
	indexes, err := binary.ReadVarint(r)
	if err != nil || indexes < 0 {
		return nil
	}
	for range indexes {
		if index, err := binary.ReadVarint(r); err != nil || index < 0 {
			return nil
		}
	}
	var unknown emptypb.Empty
	if proto.Unmarshal(r.Bytes(), &unknown) != nil {
		return nil
	}
	fields, _ := prototext.MarshalOptions{EmitUnknown: true}.Marshal(&unknown) // cannot fail, because all fields are unknown
	return fields
}
