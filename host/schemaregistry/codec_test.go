// SPDX-License-Identifier: Apache-2.0

package schemaregistry

import (
	"reflect"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/sr"
	"google.golang.org/protobuf/types/descriptorpb"
	"google.golang.org/protobuf/types/known/apipb"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/longshore-go/longshore/core"
)

// wantRecord checks a payload's record name and decoded value. The argument want must be a pointer.
func wantRecord(t *testing.T, r *Registry, payload []byte, name string, want any) {
	t.Helper()
	got := reflect.New(reflect.TypeOf(want).Elem()).Interface()
	check(t, r.Codec().Unmarshal(payload, got))
	equal(t, got, want)
	gotName, err := r.RecordName(t.Context(), core.Message{Payload: payload})
	check(t, err)
	equal(t, gotName, name)
}

func TestDecodesOtherVersionsOfASchema(t *testing.T) {
	s := newServer(t)
	older := s.avro(avroText("shop.Placed", idField), cancelled{"a"})
	newer := s.avro(avroText("shop.Placed", `{"name":"note","type":"string"}`, `{"name":"cents","type":"int"}`, idField),
		map[string]any{"id": "a", "cents": 7, "note": "x"})
	reader := WithSchema[*placed](Avro, placedAvro)
	renamed := WithSchema[placed](Avro, `{"type":"record","name":"v2.Order","aliases":["shop.Placed"],"fields":[`+idField+`]}`)
	for name, c := range map[string]struct {
		option  Option
		payload []byte
		record  string
		want    any
	}{
		"older Avro":               {nil, older, "shop.Placed", &placed{"a", 0}},
		"newer Avro":               {nil, newer, "shop.Placed", &placed{"a", 7}},
		"older Avro with a reader": {reader, older, "shop.Placed", &placed{"a", 100}},
		"newer Avro with a reader": {reader, newer, "shop.Placed", &placed{"a", 7}},
		"alias":                    {renamed, older, "shop.Placed", &placed{"a", 0}},
		"Avro into a map":          {nil, older, "shop.Placed", &map[string]any{"id": "a"}},
		"Avro string":              {nil, s.avro(`"string"`, "a"), "", new("a")},
		"JSON":                     {nil, s.payload(sr.TypeJSON, placedJSON, `{"id":"a","note":1}`), "shop.Placed", &placed{"a", 0}},
		"JSON into protobuf":       {nil, s.payload(sr.TypeJSON, `true`, `{"requestTypeUrl":"a","note":1}`), "", &apipb.Method{RequestTypeUrl: "a"}},
		"first protobuf message":   {nil, s.payload(sr.TypeProtobuf, protoText, "\x00\x08\x07"), "google.protobuf.Int64Value", wrapperspb.Int64(7)},
		"invalid default": {
			nil, s.payload(sr.TypeAvro, avroText("Placed", `{"name":"id","type":"string","default":null}`), "\x02a"), "Placed", &placed{"a", 0},
		},
		"nested protobuf message": {
			nil, s.payload(sr.TypeProtobuf, protoText, "\x04\x04\x00\x08\x07"),
			"google.protobuf.DescriptorProto.ReservedRange", &descriptorpb.DescriptorProto_ReservedRange{Start: new(int32(7))},
		},
	} {
		t.Run(name, func(t *testing.T) { wantRecord(t, s.client(c.option), c.payload, c.record, c.want) })
	}
}

func TestBadMessagesNameTheirCause(t *testing.T) {
	s := newServer(t)
	good := s.avro(placedAvro, placed{"a", 7})
	for name, c := range map[string]struct {
		option  Option
		payload []byte
		into    any
		want    string
	}{
		"no frame":       {nil, []byte(`{"id":"a"}`), &placed{}, "does not start with a schema ID"},
		"impossible ID":  {nil, []byte{0, 0x80, 0, 0, 0}, &placed{}, "out of range"},
		"truncated":      {nil, good[:6], &placed{}, "short buffer"},
		"trailing bytes": {nil, append(good, 1, 2), &placed{}, "2 bytes follow"},
		"another record": {nil, good, &cancelled{}, `the record is "shop.Placed"`},
		"another namespace": {
			WithSchema[placed](Avro, avroText("billing.Placed", idField)), good, &placed{}, `"shop.Placed", not "billing.Placed"`,
		},
		"another title": {
			WithSchema[cancelled](JSON, `{"title":"shop.Cancelled"}`), s.payload(sr.TypeJSON, placedJSON, `{}`), &cancelled{}, `not "shop.Cancelled"`,
		},
		"no tags":          {nil, good, &struct{ ID string }{}, "`avro:\"id\"`"},
		"no such branch":   {nil, s.payload(sr.TypeAvro, "["+placedAvro+"]", "\x02"), &placed{}, "no branch"},
		"null branch":      {nil, s.payload(sr.TypeAvro, `["null",`+placedAvro+"]", "\x00"), &placed{}, `the record is "null"`},
		"invalid Avro":     {nil, s.payload(sr.TypeAvro, `"nothing"`, ""), &placed{}, "parse the Avro schema"},
		"invalid protobuf": {nil, s.payload(sr.TypeProtobuf, "message {", "\x00"), &placed{}, "parse the protobuf schema"},
		"another message":  {nil, s.payload(sr.TypeProtobuf, protoText, "\x00"), &wrapperspb.Int32Value{}, `not "google.protobuf.Int32Value"`},
		"not a message":    {nil, s.payload(sr.TypeProtobuf, protoText, "\x00"), &placed{}, "not a protobuf message"},
		"negative index":   {nil, s.payload(sr.TypeProtobuf, protoText, "\x02\x01"), &placed{}, "message index"},
		"index too high":   {nil, s.payload(sr.TypeProtobuf, protoText, "\x02\x06"), &placed{}, "message index"},
	} {
		t.Run(name, func(t *testing.T) { wantPermanent(t, s.client(c.option).Codec().Unmarshal(c.payload, c.into), c.want) })
	}
}

func TestNewRefusesMistakesWithoutShowingSecrets(t *testing.T) {
	for _, url := range []string{"", "secret:8081", "ftp://secret", "http://key:1/secret@host", "http://host?key=secret", "http://a,secret"} {
		if _, err := New(url); err == nil || strings.Contains(err.Error(), "secret") {
			t.Errorf("New(%q): %v", url, err)
		}
	}
	for want, opts := range map[string][]Option{
		"no user":            {WithBasicAuth("", "secret")},
		"white space":        {WithBearerToken("secret\n")},
		"two logins":         {WithBasicAuth("a", "secret"), WithBearerToken("secret")},
		"is nil":             {WithHTTPClient(nil)},
		"invalid template":   {WithSubject("{name}")},
		"content type":       {WithSchema[placed](Protobuf, protoText)},
		"parse the Avro":     {WithSchema[placed](Avro, placedJSON)},
		"compile the JSON":   {WithSchema[placed](JSON, placedAvro)},
		"128 levels":         {WithSchema[placed](JSON, strings.Repeat(`{"items":`, 128)+"{}"+strings.Repeat("}", 128))},
		"is a union":         {WithSchema[placed](Avro, "["+placedAvro+"]")},
		"none of the fields": {WithSchema[struct{ ID string }](Avro, placedAvro)},
		"two schemas":        {WithSchema[placed](Avro, placedAvro), WithSchema[*placed](Avro, placedAvro)},
	} {
		_, err := New("http://registry.invalid", opts...)
		wantPermanent(t, err, want)
	}
}

func FuzzDecode(f *testing.F) {
	f.Add(uint8(sr.TypeAvro), "["+placedAvro+","+cancelledAvro+"]", []byte("\x00\x02a\x0e"))
	f.Add(uint8(sr.TypeAvro), treeAvro, []byte("\x02\x00\x00"))
	f.Add(uint8(sr.TypeAvro), withAvro(eventUnion), []byte("\x02\x02a"))
	f.Add(uint8(sr.TypeAvro), withAvro(arrayOf(mapOf(eventUnion))), []byte("\x02\x02\x02k\x00\x02a\x00\x00"))
	f.Add(uint8(sr.TypeProtobuf), protoText, []byte("\x04\x04\x00\x08\x07"))
	f.Add(uint8(sr.TypeJSON), placedJSON, []byte(`{"id":"a"}`))
	f.Fuzz(func(_ *testing.T, format uint8, text string, body []byte) {
		s, _, err := parse(source{format: sr.SchemaType(format % 3), text: text}, newLocalSchemas())
		if err != nil {
			return
		}
		record, data, err := s.record(body)
		if err != nil {
			return
		}
		for _, v := range []any{new(any), &placed{}, &with[choice]{}, &with[[]map[string]opened]{}, &wrapperspb.Int64Value{}} {
			record.decode(data, v)
		}
	})
}
