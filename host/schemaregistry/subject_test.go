// SPDX-License-Identifier: Apache-2.0

package schemaregistry

import (
	"fmt"
	"os"
	"path/filepath"
	"testing"

	"github.com/twmb/franz-go/pkg/sr"
	"google.golang.org/protobuf/types/known/wrapperspb"
)

func wantPayload(t *testing.T, r *Registry, contentType string, v any, id int, body string) {
	t.Helper()
	m, err := r.Encode(t.Context(), "orders", contentType, v)
	check(t, err)
	equal(t, m.Payload, append([]byte{0, 0, 0, 0, byte(id)}, body...))
	equal(t, m.Headers.Value("content-type"), contentType)
}

func TestPublishesUnderItsOwnSchemaOrTheNewestWithItsRecord(t *testing.T) {
	s := newServer(t)
	firstAvro := avroText("shop.Placed", idField)
	first := s.add("orders-value", sr.TypeAvro, firstAvro)
	second := s.add("orders-value", sr.TypeAvro, placedAvro)
	s.add("orders-value", sr.TypeAvro, cancelledAvro)
	file := s.add("orders-value", sr.TypeProtobuf, protoText)

	wantPayload(t, s.client(WithSchema[placed](Avro, firstAvro)), Avro, &placed{"a", 7}, first, "\x02a")
	wantPayload(t, s.client(), Avro, placed{"a", 7}, second, "\x02a\x0e")
	wantPayload(t, s.client(), Protobuf, wrapperspb.Int64(7), file, "\x00\x08\x07")
	wantPayload(t, s.client(), Protobuf, wrapperspb.String("a"), file, "\x02\x02\x0a\x01a")
}

func TestTypesShareASubjectThroughAUnionOfReferences(t *testing.T) {
	s := newServer(t)
	const idType = `{"type":"fixed","name":"shop.ID","size":1}`
	s.add("shop.ID", sr.TypeAvro, idType)
	s.add("shop.Placed", sr.TypeAvro, avroText("shop.Placed", `{"name":"id","type":"ID"}`, centsField), "shop.ID")
	s.add("shop.Cancelled", sr.TypeAvro, avroText("shop.Cancelled", `{"name":"id","type":"ID"}`), "shop.ID")
	id := s.add("orders-value", sr.TypeAvro, `["shop.Placed","shop.Cancelled"]`, "shop.Placed", "shop.Cancelled")
	r := s.client(WithSchema[cancelled](Avro, avroText("shop.Cancelled", `{"name":"id","type":`+idType+`}`)))

	wantPayload(t, r, Avro, placed{"a", 7}, id, "\x00a\x0e")
	wantPayload(t, r, Avro, cancelled{"a"}, id, "\x02a")
	wantRecord(t, r, append(frame(id, nil), "\x02a"...), "shop.Cancelled", &cancelled{"a"})
	_, err := r.Encode(t.Context(), "orders", Avro, map[string]any{"id": "a"})
	wantPermanent(t, err, "several records")
}

func TestRegistersUnderTheSubjectOnlyWhenAsked(t *testing.T) {
	for subject, c := range map[string]struct {
		strategy    Option
		contentType string
		value       any
	}{
		"orders-value":               {nil, Avro, placed{}},
		"shop.Placed":                {WithSubject("{record}"), Avro, placed{}},
		"orders-shop.Placed":         {WithSubject("{topic}-{record}"), JSON, placed{}},
		"google.protobuf.Int64Value": {WithSubject("{record}"), Protobuf, wrapperspb.Int64(7)},
	} {
		t.Run(subject, func(t *testing.T) {
			s := newServer(t)
			opts := []Option{c.strategy, WithSchema[placed](Avro, placedAvro), WithSchema[placed](JSON, placedJSON)}
			_, err := s.client(opts...).Encode(t.Context(), "orders", c.contentType, c.value)
			wantPermanent(t, err, "AutoRegister")
			equal(t, s.SubjectExists(subject), false)

			for _, register := range []Option{AutoRegister(), nil} {
				_, err = s.client(append(opts, register)...).Encode(t.Context(), "orders", c.contentType, c.value)
				check(t, err)
			}
			equal(t, s.SubjectExists(subject), true)
		})
	}
}

func TestPublishErrorsNameTheirCause(t *testing.T) {
	s := newServer(t)
	s.add("orders-value", sr.TypeAvro, avroText("shop.Placed", idField))
	own := WithSchema[placed](Avro, placedAvro)
	for want, c := range map[string]struct {
		option      Option
		contentType string
		value       any
	}{
		"no AVRO schema for schemaregistry.placed":    {own, Avro, placed{}},
		"no AVRO schema for schemaregistry.cancelled": {nil, Avro, cancelled{}},
		"no JSON schema":         {nil, JSON, placed{}},
		"needs a record name":    {WithSubject("{record}"), Avro, placed{}},
		"not a protobuf message": {nil, Protobuf, placed{}},
		"invalid content type":   {nil, "application/json", placed{}},
		"the value is nil":       {nil, Avro, nil},
	} {
		_, err := s.client(c.option).Encode(t.Context(), "orders", c.contentType, c.value)
		wantPermanent(t, err, want)
	}
}

// Confluent's registry reports an incompatible schema with error code 409 in older versions, and 40901 in
// newer ones (see its Errors.java).
func TestRefusedRegistrationHasTheRegistrysExplanation(t *testing.T) {
	for code, status := range map[int]int{409: 409, 40901: 409, 42201: 422, 42205: 422, 42208: 422, 42209: 422} {
		s := newServer(t)
		s.fail(answer(status, fmt.Sprintf(`{"error_code":%d,"message":"incompatible\nwith version 1"}`, code)))
		_, err := s.client(WithSchema[placed](Avro, placedAvro), AutoRegister()).Encode(t.Context(), "orders", Avro, placed{})
		wantPermanent(t, err, "incompatible with version 1")
	}
}

func TestJSONSchemaIsFoundWhateverItsLayout(t *testing.T) {
	s := newServer(t)
	id := s.add("orders-value", sr.TypeJSON, "{\r\n\t\"type\": \"object\",\r\n\t\"title\": \"shop.Placed\"\r\n}")
	s.add("orders-value", sr.TypeJSON, placedJSON)
	wantPayload(t, s.client(WithSchema[placed](JSON, `{"title":"shop.Placed","type":"object"}`)), JSON, placed{"a", 7}, id, `{"id":"a","cents":7}`)
}

func TestPublishedJSONIsValidatedWithRegisteredReferencesOnly(t *testing.T) {
	s := newServer(t)
	s.add("placed.json", sr.TypeJSON, placedJSON)
	id := s.add("orders-value", sr.TypeJSON,
		`{"$id":"shop:///v1/orders.json","oneOf":[{"$ref":"placed.json"}],"properties":{"id":{"pattern":"^(?!b)"}}}`, "placed.json")
	wantPayload(t, s.client(), JSON, placed{"a", 7}, id, `{"id":"a","cents":7}`)
	_, err := s.client().Encode(t.Context(), "orders", JSON, placed{"a", -1})
	wantPermanent(t, err, "/cents")

	file := filepath.Join(t.TempDir(), "schema.json")
	check(t, os.WriteFile(file, []byte("{}"), 0o600))
	s.add("orders-value", sr.TypeJSON, `{"$ref":"file://`+file+`"}`)
	_, err = s.client().Encode(t.Context(), "orders", JSON, placed{})
	wantPermanent(t, err, "not among the schema's references")
}
