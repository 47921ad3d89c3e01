// SPDX-License-Identifier: Apache-2.0

package host

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"reflect"
	"strings"

	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/proto"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host/internal/codec/cloudevent"
	"github.com/longshore-go/longshore/internal/text/charset"
)

// These constants are the content-type header's name, and the values that the built-in codecs write.
const (
	headerContentType = "content-type"
	typeProtobuf      = "application/protobuf"
	typeJSON          = "application/json"
)

// format identifies a built-in payload encoding.
type format uint8

const (
	formatDefault format = iota // no content type is given
	formatJSON
	formatProtobuf
	formatText
	formatUnknown
)

// formatOf returns the format of a content type, ignoring its parameters.
func formatOf(contentType string) format {
	if contentType == typeJSON { // fast path: the usual content type needs no parsing
		return formatJSON
	}
	switch t := cloudevent.MediaType(contentType); {
	case t == "":
		return formatDefault
	case t == typeJSON, t == "text/json", strings.HasSuffix(t, "+json"):
		return formatJSON
	case t == typeProtobuf, t == "application/x-protobuf", t == "application/vnd.google.protobuf":
		return formatProtobuf
	case strings.HasPrefix(t, "text/"):
		return formatText
	default:
		return formatUnknown
	}
}

func isJSONOrProtobuf(contentType string) bool {
	f := formatOf(contentType)
	return f == formatJSON || f == formatProtobuf
}

// isRaw reports whether T bypasses the codecs.
func isRaw[T any]() bool {
	var zero T
	switch any(zero).(type) {
	case []byte, core.Message:
		return true
	}
	return false
}

// decode decodes m into a zero T, as its content-type header says. Raw types need no codec and no allocation.
func decode[T any](ctx context.Context, cs *codecs, m *core.Message, into *T) error {
	switch p := any(into).(type) {
	case *[]byte:
		*p = m.Payload
		return nil
	case *core.Message:
		*p = *m
		return nil
	}
	return decodeAs(ctx, cs, contentTypeOf(m.Headers), m, into)
}

// decodeAs decodes m into a zero T that is not raw. A custom codec takes precedence over the built-in ones.
// If contentType is empty, protobuf messages are decoded as protobuf and other types as JSON.
func decodeAs[T any](ctx context.Context, cs *codecs, contentType string, m *core.Message, into *T) error {
	if c := cs.findFor(m, contentType); c != nil {
		return unmarshal(ctx, c, contentType, m, into)
	}
	f := formatOf(contentType)
	pm, isProtobuf := asProtobuf(into)
	if c, as := cs.replacement(f, isProtobuf); c != nil {
		if f == formatDefault {
			contentType = as
		}
		return unmarshal(ctx, c, contentType, m, into)
	}
	if isProtobuf {
		fresh := pm.ProtoReflect().Type().New().Interface()
		if err := decodeProto(f, contentType, m.Payload, fresh); err != nil {
			return err
		}
		*into = fresh.(T)
		return nil
	}
	switch f {
	case formatDefault, formatJSON:
		// Faster decoders accept different input. For example, goccy/go-json and segmentio/encoding
		// accept numbers that encoding/json rejects.
		if err := charset.Unmarshal(m.Payload, contentType, into, json.Unmarshal); err != nil {
			return fmt.Errorf("decode JSON payload of %d bytes: %w", len(m.Payload), err)
		}
		return nil
	case formatText:
		return decodeText(contentType, m, into)
	case formatProtobuf:
		return fmt.Errorf("decode payload of content type %q: %T is not a protobuf message; use a protobuf type or []byte", contentType, *into)
	default:
		return unknownContentType(contentType)
	}
}

// contentTypeOf returns the content-type header, or "". It avoids an allocation for the
// common JSON case.
func contentTypeOf(hs core.Headers) string {
	v, _ := lastHeader(hs, headerContentType)
	if string(v) == typeJSON {
		return typeJSON
	}
	return cloudevent.Unquote(string(v))
}

// asProtobuf returns *v if it is a protobuf message. It checks the type first, because
// converting *v to an interface would copy it.
func asProtobuf[T any](v *T) (proto.Message, bool) {
	switch t := reflect.TypeFor[T](); {
	case t.Kind() == reflect.Pointer, t.Kind() == reflect.Interface, t.NumMethod() > 0:
		m, ok := any(*v).(proto.Message)
		return m, ok
	default:
		return nil, false
	}
}

func decodeProto(f format, contentType string, payload []byte, m proto.Message) error {
	switch f {
	case formatDefault, formatProtobuf:
		if err := proto.Unmarshal(payload, m); err != nil {
			return fmt.Errorf("decode protobuf payload of %d bytes: %w", len(payload), err)
		}
	case formatJSON:
		text, err := charset.Decode(payload, contentType)
		if err == nil {
			err = protojson.Unmarshal(text, m)
		}
		if err != nil {
			return fmt.Errorf("decode JSON payload of %d bytes: %w", len(payload), err)
		}
	default:
		return unknownContentType(contentType)
	}
	return nil
}

func unknownContentType(contentType string) error {
	return fmt.Errorf("decode payload of content type %q: no codec for it; add one with WithCodec, or handle []byte or core.Message", contentType)
}

// encode encodes v for contentType. Raw types need no codec. Otherwise a custom codec
// takes precedence over the built-in ones. An empty contentType selects protobuf for
// protobuf messages and JSON for other types. headerValue is the content-type header to
// send, or "" for none.
func encode[T any](ctx context.Context, cs *codecs, topic string, v T, contentType string) (payload []byte, headers core.Headers, headerValue string, err error) {
	switch p := any(v).(type) {
	case []byte:
		return p, nil, contentType, nil
	case core.Message:
		return p.Payload, p.Headers, contentType, nil
	}
	pm, isProtobuf := any(v).(proto.Message)
	if isProtobuf && contentType == "" {
		contentType = typeProtobuf
	}
	f := formatOf(contentType)
	if f == formatJSON { // JSON encoders write UTF-8
		contentType = charset.ForUTF8(contentType)
	}
	c, as := cs.find(contentType), contentType
	if c == nil {
		c, as = cs.replacement(f, isProtobuf)
	}
	if c != nil {
		payload, err = marshal(ctx, c, topic, as, v)
		return payload, nil, contentType, err
	}
	if isProtobuf {
		return encodeProto(pm, contentType)
	}
	switch {
	case f == formatText && isText(reflect.TypeOf(v)):
		payload, err = encodeText(v, contentType)
		return payload, nil, contentType, err
	case f == formatDefault, f == formatJSON:
		payload, err = json.Marshal(v)
		if err != nil {
			return nil, nil, "", fmt.Errorf("encode %T as JSON: %w", v, err)
		}
		return payload, nil, contentType, nil
	default:
		return nil, nil, "", fmt.Errorf("encode %T as %q: no codec for it; add one with WithCodec, or publish []byte", v, contentType)
	}
}

func encodeProto(m proto.Message, contentType string) (payload []byte, headers core.Headers, headerValue string, err error) {
	switch formatOf(contentType) {
	case formatDefault, formatProtobuf:
		payload, err = proto.Marshal(m)
	case formatJSON:
		payload, err = protojson.Marshal(m)
	default:
		err = errors.New("no codec for it; add one with WithCodec, or publish []byte")
	}
	if err != nil {
		return nil, nil, "", fmt.Errorf("encode %T as %q: %w", m, contentType, err)
	}
	return payload, nil, contentType, nil
}

// lastHeader returns the last value of a header, ignoring case. The value is not
// copied.
func lastHeader(hs core.Headers, name string) ([]byte, bool) {
	for i := len(hs) - 1; i >= 0; i-- {
		if strings.EqualFold(hs[i].Name, name) {
			return hs[i].Value, true
		}
	}
	return nil, false
}

// lookupHeader is like lastHeader but returns a string.
func lookupHeader(hs core.Headers, name string) (string, bool) {
	v, ok := lastHeader(hs, name)
	return string(v), ok
}
