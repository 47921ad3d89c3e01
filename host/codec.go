// SPDX-License-Identifier: Apache-2.0

package host

import (
	"context"
	"fmt"
	"reflect"
	"strings"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host/internal/codec/cloudevent"
	"github.com/longshore-go/longshore/host/internal/codec/schemacodec"
	"github.com/longshore-go/longshore/internal/base/guard"
	"github.com/longshore-go/longshore/internal/text/charset"
)

// Codec encodes and decodes payloads of certain content types. It must be safe for
// concurrent use. A panic while decoding a delivery is treated as a handler panic.
// A panic during Publish propagates to the caller.
type Codec interface {
	// ContentTypes returns the supported media types, such as "application/cbor",
	// without parameters. They are case-insensitive. [WithCodec] calls it once.
	ContentTypes() []string
	// Marshal encodes v. Later calls must not modify the returned bytes.
	Marshal(v any) ([]byte, error)
	// Unmarshal decodes data into v, a pointer to a zero value. v has type *T, or T
	// if T is already a pointer. Unmarshal must not modify or retain data, because
	// v may outlive the message.
	Unmarshal(data []byte, v any) error
}

// WithCodec registers a codec for its content types. The option may be repeated,
// with at most one codec per content type. A message's content-type header selects
// the codec; see [DefaultContentType] for messages without one.
//
// Three codecs are built in:
//   - JSON: application/json, text/json and types ending in +json
//   - protobuf: application/protobuf, application/x-protobuf and
//     application/vnd.google.protobuf
//   - text: any other text/* type, for strings and named string types
//
// A codec for application/json replaces encoding/json, in handlers, publishers and
// requests. It also gets the other JSON types that have no codec of their own, and
// messages without a content type, unless the value is a protobuf message. A codec
// for application/protobuf replaces the built-in one in the same way.
//
// JSON and text are converted to UTF-8 before a built-in codec or a JSON codec decodes them. A byte
// order mark selects the encoding, or else the charset in the content type does. Any charset that web
// browsers know is supported. Without either, the payload must be UTF-8. With an unknown charset, it
// must be UTF-8 without zero or escape bytes. An invalid byte makes the message undecodable, as does
// U+FFFD in any encoding but UTF-8.
//
// Values of type []byte and [core.Message] never pass through a codec.
//
// Some JSON always uses encoding/json: the envelope of a structured CloudEvent, the lookup of
// [TypeField], and a schema registry's messages. So do the functions [PublishTx], hosttest.JSON and
// hosttest.Encode, which have no host.
//
// Test another JSON implementation with your own types. For example, encoding/json/v2 matches field
// names in their exact case, and refuses duplicate names.
func WithCodec(c Codec) Option {
	at := caller()
	return Option{name: "WithCodec", location: at, repeatable: true, set: func(o *options) *problem {
		if c == nil {
			return &problem{"is nil", "pass a codec, or omit the option"}
		}
		invalid, duplicates := o.codecs.add(c, at)
		for _, d := range duplicates {
			o.findings = append(o.findings, Finding{
				Option: "WithCodec", Message: "content type " + d.contentType + " has two codecs",
				Fix: "keep one of them", Places: locationStrings(d.first, at),
			})
		}
		return invalid
	}}
}

// codecs holds the codecs registered with WithCodec. A nil *codecs is empty.
type codecs struct {
	byType    map[string]registeredCodec
	schemas   schemacodec.Codec          // the registered codec that uses a schema registry, if any
	transport schemacodec.TransportCodec // the registered codec that gets schemas from transports, if any
}

type registeredCodec struct {
	codec    Codec
	location location
}

type duplicateCodec struct {
	contentType string
	first       location
}

// add registers c. It returns the content types that already had a codec.
func (cs *codecs) add(c Codec, at location) (invalid *problem, duplicates []duplicateCodec) {
	var types []string
	if p := guard.Call(func() { types = c.ContentTypes() }); p != nil {
		return &problem{fmt.Sprintf("%T.ContentTypes panicked: %v", c, p.Value), "fix the method, or pass a non-nil codec"}, nil
	}
	if len(types) == 0 {
		return &problem{"names no content type", "return at least one from ContentTypes"}, nil
	}
	if schemas, ok := c.(schemacodec.Codec); ok {
		cs.schemas = schemas
	}
	if transport, ok := c.(schemacodec.TransportCodec); ok {
		cs.transport = transport
	}
	if cs.byType == nil {
		cs.byType = make(map[string]registeredCodec)
	}
	for _, t := range types {
		n := cloudevent.MediaType(t)
		if n == "" || !strings.EqualFold(n, t) {
			return &problem{
				fmt.Sprintf("invalid content type %q", t), "use a media type such as application/cbor, without parameters or spaces",
			}, nil
		}
		if former, ok := cs.byType[n]; ok {
			duplicates = append(duplicates, duplicateCodec{n, former.location})
			continue
		}
		cs.byType[n] = registeredCodec{c, at}
	}
	return nil, duplicates
}

func (cs *codecs) find(contentType string) Codec {
	if cs == nil || len(cs.byType) == 0 || contentType == "" {
		return nil
	}
	return cs.byType[cloudevent.MediaType(contentType)].codec
}

// findFor is like find, but returns the schema registry's codec if that recognizes the message.
func (cs *codecs) findFor(m *core.Message, contentType string) Codec {
	c := cs.find(contentType)
	// Plain JSON and protobuf codecs cannot read a payload with the registry's schema ID prefix.
	// Do not take messages from other codecs: their payloads may start with that prefix by chance.
	if cs != nil && cs.schemas != nil && (c == nil || isJSONOrProtobuf(contentType)) && cs.schemas.Recognizes(*m) {
		return cs.schemas.(Codec)
	}
	return c
}

// replacement returns the codec that replaces the built-in one for a format and a kind of value,
// or nil. It also returns the content type under which that codec is registered.
func (cs *codecs) replacement(f format, isProtobuf bool) (Codec, string) {
	own, contentType := formatJSON, typeJSON
	if isProtobuf {
		own, contentType = formatProtobuf, typeProtobuf
	}
	if f != formatDefault && f != own {
		return nil, ""
	}
	return cs.find(contentType), contentType
}

func (cs *codecs) empty() bool { return cs == nil || len(cs.byType) == 0 }

// fetchSchemas reports whether a codec depends on a registry or a transport for its schemas.
func (cs *codecs) fetchSchemas() bool { return cs.schemas != nil || cs.transport != nil }

// unmarshal decodes m, which has the given content type, with c.
func unmarshal[T any](ctx context.Context, c Codec, contentType string, m *core.Message, into *T) error {
	return fill(into, func(v any) (err error) {
		if schemas, ok := c.(schemacodec.Codec); ok {
			return schemas.Decode(ctx, *m, v)
		}
		if formatOf(contentType) == formatJSON {
			err = charset.Unmarshal(m.Payload, contentType, v, c.Unmarshal)
		} else {
			err = c.Unmarshal(m.Payload, v)
		}
		if err != nil {
			return fmt.Errorf("decode payload of %d bytes as %q: %w", len(m.Payload), contentType, err)
		}
		return nil
	})
}

// fill passes its callback the pointer that a codec expects. If T is a pointer type, it allocates the value.
func fill[T any](into *T, decode func(v any) error) error {
	t := reflect.TypeFor[T]()
	if t.Kind() != reflect.Pointer {
		return decode(into)
	}
	fresh := reflect.New(t.Elem()).Interface()
	if err := decode(fresh); err != nil {
		return err
	}
	*into = fresh.(T)
	return nil
}

func marshal(ctx context.Context, c Codec, topic, contentType string, v any) (payload []byte, err error) {
	if schemas, ok := c.(schemacodec.Codec); ok {
		payload, err = schemas.Encode(ctx, topic, cloudevent.MediaType(contentType), v)
	} else {
		payload, err = c.Marshal(v)
	}
	if err != nil {
		return nil, fmt.Errorf("encode %T as %q: %w", v, contentType, err)
	}
	return payload, nil
}
