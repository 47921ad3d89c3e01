// SPDX-License-Identifier: Apache-2.0

package host

import (
	"context"
	"encoding/json"
	"errors"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/longshore-go/longshore/core"
)

type order struct {
	ID int `json:"id"`
}

// typed returns a message with a content-type header, or without one if contentType is empty.
func typed(contentType string, payload []byte) core.Message {
	m := core.Message{Name: "orders", Payload: payload}
	if contentType != "" {
		m.Headers = core.Headers{{Name: "Content-Type", Value: []byte(contentType)}}
	}
	return m
}

// read decodes a message as T.
func read[T any](m core.Message) (T, error) {
	var v T
	err := decode(context.Background(), nil, &m, &v)
	return v, err
}

// codecError is a codec that always fails. Its value is both its content type and its error.
type codecError string

func (c codecError) ContentTypes() []string      { return []string{string(c)} }
func (c codecError) Marshal(any) ([]byte, error) { return nil, c }
func (c codecError) Unmarshal([]byte, any) error { return c }
func (c codecError) Error() string               { return string(c) }

// expectCodec checks which codec encodes and decodes v. If want is "", no codec in cs may be used.
func expectCodec[T any](t *testing.T, cs *codecs, contentType string, v T, want codecError) {
	t.Helper()
	_, _, _, err := encode(t.Context(), cs, "orders", v, contentType)
	if got, _ := errors.AsType[codecError](err); got != want {
		t.Errorf("encoding %T as %q used the codec %q, want %q", v, contentType, got, want)
	}
	err = decode(t.Context(), cs, new(typed(contentType, nil)), new(T))
	if got, _ := errors.AsType[codecError](err); got != want {
		t.Errorf("decoding %T as %q used the codec %q, want %q", v, contentType, got, want)
	}
}

func TestCodecReplacesABuiltInOneForItsWholeFormat(t *testing.T) {
	const special = "application/special+json"
	var cs codecs
	for _, c := range []codecError{typeJSON, typeProtobuf, special} {
		cs.add(c, caller())
	}
	for contentType, want := range map[string]struct{ plain, protobuf codecError }{
		"":                         {typeJSON, typeProtobuf},
		"text/json; charset=utf-8": {typeJSON, ""},
		"application/order+json":   {typeJSON, ""},
		"application/x-protobuf":   {"", typeProtobuf},
		special:                    {special, special},
		"text/csv":                 {"", ""},
	} {
		expectCodec(t, &cs, contentType, order{}, want.plain)
		expectCodec(t, &cs, contentType, wrapperspb.String("a"), want.protobuf)
		expectCodec(t, &cs, contentType, []byte("raw"), "")
	}
}

func TestDecodeJSON(t *testing.T) {
	for name, c := range map[string]struct {
		contentType, payload string
		wrong                string // text expected in the error; empty if decoding succeeds
	}{
		"by default":                   {"", `{"id":7}`, ""},
		"as the header says":           {"application/json; charset=utf-8", `{"id":7}`, ""},
		"a +json subtype":              {"application/vnd.shop+json", `{"id":7}`, ""},
		"not finished":                 {"", `{`, "decode JSON"},
		"empty":                        {"", ``, "decode JSON"},
		"of another type":              {"", `{"id":"x"}`, "decode JSON"},
		"trailing data":                {"", `{"id":7} x`, "decode JSON"},
		"protobuf for a plain struct":  {"application/protobuf", "\x08\x07", "not a protobuf message"},
		"a content type without codec": {"text/csv", `7`, "no codec"},
	} {
		t.Run(name, func(t *testing.T) {
			got, err := read[order](typed(c.contentType, []byte(c.payload)))
			if c.wrong != "" {
				if err == nil || !strings.Contains(err.Error(), c.wrong) {
					t.Fatalf("got error %v, want one with %q", err, c.wrong)
				}
				return
			}
			if err != nil {
				t.Fatal(err)
			}
			if diff := cmp.Diff(order{7}, got); diff != "" {
				t.Errorf("value (-want +got):\n%s", diff)
			}
		})
	}
}

func TestDecodeProtobuf(t *testing.T) {
	want := wrapperspb.String("seven")
	binary, err := proto.Marshal(want)
	if err != nil {
		t.Fatal(err)
	}
	text, err := protojson.Marshal(want)
	if err != nil {
		t.Fatal(err)
	}
	for name, m := range map[string]core.Message{
		"by default":           typed("", binary),
		"declared as protobuf": typed("application/x-protobuf", binary),
		"declared as JSON":     typed("application/json", text),
	} {
		t.Run(name, func(t *testing.T) {
			got, err := read[*wrapperspb.StringValue](m)
			if err != nil {
				t.Fatal(err)
			}
			if !proto.Equal(want, got) {
				t.Errorf("got %v, want %v", got, want)
			}
		})
	}
	if _, err := read[*wrapperspb.StringValue](typed("text/plain", binary)); err == nil {
		t.Error("a content type without codec was decoded")
	}
	if _, err := read[*wrapperspb.StringValue](typed("", []byte{0xff})); err == nil {
		t.Error("rubbish was decoded")
	}
}

func TestDecodeRaw(t *testing.T) {
	m := typed("image/png", []byte("\x89PNG"))
	if got, err := read[[]byte](m); err != nil || string(got) != "\x89PNG" {
		t.Errorf("got %q, %v", got, err)
	}
	got, err := read[core.Message](m)
	if err != nil {
		t.Fatal(err)
	}
	if diff := cmp.Diff(m, got); diff != "" {
		t.Errorf("message (-want +got):\n%s", diff)
	}
}

func TestEncode(t *testing.T) {
	value := wrapperspb.String("seven")
	binary, err := proto.Marshal(value)
	if err != nil {
		t.Fatal(err)
	}
	check := func(name string, payload []byte, contentType string, err error, wantPayload, wantType string) {
		t.Helper()
		if err != nil || string(payload) != wantPayload || contentType != wantType {
			t.Errorf("%s: got %q, %q, %v; want %q, %q", name, payload, contentType, err, wantPayload, wantType)
		}
	}
	p, _, ct, err := encode(t.Context(), nil, "", order{7}, "")
	check("JSON adds no header", p, ct, err, `{"id":7}`, "")
	p, _, ct, err = encode(t.Context(), nil, "", order{7}, "application/json")
	check("JSON on request", p, ct, err, `{"id":7}`, "application/json")
	p, _, ct, err = encode(t.Context(), nil, "", value, "")
	check("protobuf adds a header", p, ct, err, string(binary), typeProtobuf)
	p, _, ct, err = encode(t.Context(), nil, "", value, "application/json")
	check("protobuf as JSON", p, ct, err, `"seven"`, "application/json")
	p, _, ct, err = encode(t.Context(), nil, "", []byte("x"), "")
	check("raw", p, ct, err, "x", "")
	if _, _, _, err := encode(t.Context(), nil, "", order{7}, "text/csv"); err == nil {
		t.Error("a struct was encoded as CSV")
	}
	if _, _, _, err := encode(t.Context(), nil, "", value, "text/csv"); err == nil {
		t.Error("a protobuf message was encoded as CSV")
	}
	if _, _, _, err := encode(t.Context(), nil, "", func() {}, ""); err == nil {
		t.Error("a function was encoded")
	}
}

func FuzzDecode(f *testing.F) {
	f.Add("application/json", []byte(`{"id":7}`))
	f.Add("application/protobuf; x=y", []byte{0x0a, 0x01, 'x'})
	f.Add(" ;+json", []byte{0xff})
	f.Fuzz(func(t *testing.T, contentType string, payload []byte) {
		m := typed(contentType, payload)
		_, _ = read[order](m)
		_, _ = read[*wrapperspb.StringValue](m)
		if raw, err := read[[]byte](m); err != nil || string(raw) != string(payload) {
			t.Errorf("raw: got %q, %v", raw, err)
		}
	})
}

func TestForwardedHeaders(t *testing.T) {
	for name, c := range map[string]struct{ in, want core.Headers }{
		"nothing": {nil, nil},
		"kept": {
			core.Headers{{Name: "X-Tenant", Value: []byte("a")}, {Name: "x-tenant", Value: []byte("b")}},
			core.Headers{{Name: "X-Tenant", Value: []byte("a")}, {Name: "x-tenant", Value: []byte("b")}},
		},
		"runtime headers are dropped": {
			core.Headers{
				{Name: "a"}, {Name: "X-RustStream-Retry-Count", Value: []byte("2")}, {Name: "b"},
				{Name: "X-Longshore-Error"}, {Name: "x-longshore-"}, {Name: "x-longshor"}, {Name: "sns-message-id"}, {Name: "sns-topic-arn"},
			},
			core.Headers{{Name: "a"}, {Name: "b"}, {Name: "x-longshor"}},
		},
	} {
		t.Run(name, func(t *testing.T) {
			before := append(core.Headers(nil), c.in...)
			if diff := cmp.Diff(c.want, withoutRuntimeHeaders(c.in)); diff != "" {
				t.Errorf("headers (-want +got):\n%s", diff)
			}
			if diff := cmp.Diff(before, c.in); diff != "" {
				t.Errorf("the delivery's own headers changed (-want +got):\n%s", diff)
			}
		})
	}
}

func TestPanicErrorUnwraps(t *testing.T) {
	cause := errors.New("why")
	if !errors.Is(&PanicError{Value: cause}, cause) {
		t.Error("PanicError does not unwrap to its error value")
	}
	if (&PanicError{Value: 7}).Unwrap() != nil {
		t.Error("7 unwraps to an error")
	}
}

// jsonCodec replaces the built-in JSON codec.
type jsonCodec struct{}

func (jsonCodec) ContentTypes() []string             { return []string{typeJSON} }
func (jsonCodec) Marshal(v any) ([]byte, error)      { return json.Marshal(v) }
func (jsonCodec) Unmarshal(data []byte, v any) error { return json.Unmarshal(data, v) }

func TestEveryJSONDecoderGetsUTF8(t *testing.T) {
	var replaced codecs
	replaced.add(jsonCodec{}, caller())
	for _, m := range []core.Message{
		typed(typeJSON, []byte("\ufeff\"é\"")),
		typed("text/json; charset=iso-8859-1", []byte("\"\xe9\"")),
	} {
		for _, cs := range []*codecs{nil, &replaced} {
			var got string
			if err := decode(t.Context(), cs, &m, &got); err != nil || got != "é" {
				t.Errorf("%q with the codecs %v: got %q, %v", m.Payload, cs, got, err)
			}
		}
		if got, err := read[*wrapperspb.StringValue](m); err != nil || got.GetValue() != "é" {
			t.Errorf("%q as protobuf: got %v, %v", m.Payload, got, err)
		}
	}
}
