// SPDX-License-Identifier: Apache-2.0

package host

import (
	"cmp"
	"encoding"
	"fmt"
	"reflect"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/internal/text/charset"
)

// isText reports whether a value of type t is read and written as text/*. t may be nil.
func isText(t reflect.Type) bool {
	return t != nil && (t.Kind() == reflect.String || t.Kind() == reflect.Pointer && t.Elem().Kind() == reflect.String)
}

func decodeText[T any](contentType string, m *core.Message, into *T) error {
	if !isText(reflect.TypeFor[T]()) {
		return fmt.Errorf("decode payload of content type %q: no codec for it and %T; add one with WithCodec, handle a string, or correct the producer's content type", contentType, *into)
	}
	if m.IsNull() {
		return errNull
	}
	text, err := charset.Decode(m.Payload, contentType)
	if err != nil {
		return fmt.Errorf("decode text payload of %d bytes: %w", len(m.Payload), err)
	}
	return fill(into, func(v any) error {
		if u, ok := v.(encoding.TextUnmarshaler); ok {
			return u.UnmarshalText(text)
		}
		reflect.ValueOf(v).Elem().SetString(string(text))
		return nil
	})
}

// encodeText encodes v as text. The type of v must satisfy isText.
func encodeText(v any, contentType string) (payload []byte, err error) {
	s := reflect.Indirect(reflect.ValueOf(v))
	if !s.IsValid() {
		return nil, fmt.Errorf("encode %T as %q: the pointer is nil; publish a string", v, contentType)
	}
	payload = []byte(s.String())
	if m, ok := v.(encoding.TextMarshaler); ok {
		payload, err = m.MarshalText()
	}
	if err = cmp.Or(err, charset.CheckUTF8(payload, contentType)); err != nil {
		return nil, fmt.Errorf("encode %T as %q: %w", v, contentType, err)
	}
	return payload, nil
}
