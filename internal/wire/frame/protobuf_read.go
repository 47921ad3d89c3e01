// SPDX-License-Identifier: Apache-2.0

package frame

import (
	"errors"
	"fmt"

	"google.golang.org/protobuf/encoding/protowire"

	"github.com/longshore-go/longshore/core"
)

// Decoding errors.
var (
	errTruncated       = errors.New("truncated field")
	errTag             = errors.New("field number out of range")
	errTooMany         = errors.New("too many entries in one frame")
	errControlTooLarge = fmt.Errorf("over the limit of %d bytes for control data", MaxControl)
)

// reader walks over the fields of one message.
type reader struct {
	b []byte
	i int
}

func (r *reader) more() bool { return r.i < len(r.b) }

// varint reads a varint. Most have one byte.
func (r *reader) varint() (uint64, error) {
	if i := r.i; i < len(r.b) && r.b[i] < 0x80 {
		r.i = i + 1
		return uint64(r.b[i]), nil
	}
	return r.longVarint()
}

func (r *reader) longVarint() (uint64, error) {
	v, n := protowire.ConsumeVarint(r.b[r.i:])
	if n < 0 {
		return 0, errTruncated
	}
	r.i += n
	return v, nil
}

// tag reads a field's number and wire type as one number: number << 3 | type.
func (r *reader) tag() (uint64, error) {
	if i := r.i; i < len(r.b) && r.b[i]-1<<3 < 0x80-1<<3 { // fast path: a one-byte tag with a valid field number
		r.i = i + 1
		return uint64(r.b[i]), nil
	}
	return r.longTag()
}

func (r *reader) longTag() (uint64, error) {
	t, err := r.varint()
	if err != nil {
		return 0, err
	}
	if n := t >> 3; n < uint64(protowire.MinValidNumber) || n > uint64(protowire.MaxValidNumber) {
		return 0, errTag
	}
	return t, nil
}

// bytes reads a length-delimited field without copying. It returns nil for an empty
// field.
func (r *reader) bytes() ([]byte, error) {
	n, err := r.varint()
	if err != nil {
		return nil, err
	}
	if n > uint64(len(r.b)-r.i) {
		return nil, errTruncated
	}
	if n == 0 {
		return nil, nil
	}
	end := r.i + int(n)
	v := r.b[r.i:end:end]
	r.i = end
	return v, nil
}

// internedString reads a length-delimited field as a string that does not reference the
// input.
func (r *reader) internedString(in *interner) (string, error) {
	v, err := r.bytes()
	return in.intern(v), err
}

func (r *reader) skip(tag uint64) error {
	n := protowire.ConsumeFieldValue(protowire.Number(tag>>3), protowire.Type(tag&7), r.b[r.i:])
	if n < 0 {
		return fmt.Errorf("skip field %d: %w", tag>>3, protowire.ParseError(n))
	}
	r.i += n
	return nil
}

// enum reads an enum whose highest known value is last. A higher value, such as one
// from a newer peer, becomes 0 (unspecified).
func (r *reader) enum(last uint8) (uint8, error) {
	v, err := r.varint()
	if n := uint32(v); n <= uint32(last) { // protobuf truncates enums to 32 bits
		return uint8(n), err
	}
	return 0, err
}

// header reads an embedded Header. Its value points into the input.
func (r *reader) header(h *core.Header, in *interner) error {
	b, err := r.bytes()
	if err != nil {
		return err
	}
	for m := (reader{b: b}); m.more(); {
		tag, err := m.tag()
		if err != nil {
			return err
		}
		switch tag {
		case 1<<3 | wireBytes:
			h.Name, err = m.internedString(in)
		case 2<<3 | wireBytes:
			h.Value, err = m.bytes()
		default:
			err = m.skip(tag)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// readEntries calls the function read to decode each embedded message in field 1, and appends the
// results to list. It fails if there are more than MaxEntries.
func readEntries[T any](b []byte, list []T, read func(b []byte, entry *T) error) ([]T, error) {
	for m := (reader{b: b}); m.more(); {
		tag, err := m.tag()
		if err != nil {
			return list, err
		}
		if tag != 1<<3|wireBytes {
			if err := m.skip(tag); err != nil {
				return list, err
			}
			continue
		}
		if len(list) == MaxEntries {
			return list, errTooMany
		}
		v, err := m.bytes()
		if err != nil {
			return list, err
		}
		var entry T
		list = append(list, entry)
		if err := read(v, &list[len(list)-1]); err != nil {
			return list, err
		}
	}
	return list, nil
}

// countField counts the occurrences of an embedded message field without decoding them.
// It stops at malformed input, which the decoder reports later.
func countField(b []byte, field uint64) int {
	n := 0
	for r := (reader{b: b}); r.more(); {
		tag, err := r.tag()
		if err != nil {
			return n
		}
		if tag != field<<3|wireBytes {
			if r.skip(tag) != nil {
				return n
			}
			continue
		}
		if _, err := r.bytes(); err != nil {
			return n
		}
		n++
	}
	return n
}
