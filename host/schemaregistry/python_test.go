// SPDX-License-Identifier: Apache-2.0

//go:build integration

package schemaregistry

import (
	"bytes"
	"encoding/json"
	"net/http"
	"os/exec"
	"path/filepath"
	"reflect"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/sr"
	"github.com/twmb/franz-go/pkg/sr/srfake"
	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protodesc"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/types/descriptorpb"
	"google.golang.org/protobuf/types/dynamicpb"
	"google.golang.org/protobuf/types/known/anypb"
	"google.golang.org/protobuf/types/known/durationpb"
	"google.golang.org/protobuf/types/known/emptypb"
	"google.golang.org/protobuf/types/known/fieldmaskpb"
	"google.golang.org/protobuf/types/known/structpb"
	"google.golang.org/protobuf/types/known/timestamppb"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/internal/testkit/programtest"
)

// patientClient has a long timeout, because a Java registry that has just started can take many seconds to
// answer the first request of each kind.
var patientClient = &http.Client{Timeout: time.Minute}

// shopFiles describes .proto files that cover the hard cases: a public import, a file imported twice, a map
// field before a nested message, and the well-known types.
const shopFiles = `{"file": [
	{"name": "shop/money.proto", "package": "shop", "syntax": "proto3", "messageType": [
		{"name": "Money", "field": [{"name": "cents", "number": 1, "type": "TYPE_INT32"}]}]},
	{"name": "shop/all.proto", "package": "shop", "syntax": "proto3", "dependency": ["shop/money.proto"], "publicDependency": [0]},
	{"name": "shop/tax.proto", "package": "shop", "syntax": "proto3", "dependency": ["shop/money.proto"], "messageType": [
		{"name": "Tax", "field": [{"name": "due", "number": 1, "type": "TYPE_MESSAGE", "typeName": ".shop.Money"}]}]},
	{"name": "shop/orders.proto", "package": "shop", "syntax": "proto3", "dependency": ["shop/all.proto", "shop/tax.proto"], "messageType": [
		{"name": "Placed", "field": [
			{"name": "total", "number": 1, "type": "TYPE_MESSAGE", "typeName": ".shop.Money"},
			{"name": "tax", "number": 2, "type": "TYPE_MESSAGE", "typeName": ".shop.Tax"}]},
		{"name": "Refund",
			"field": [{"name": "tags", "number": 1, "label": "LABEL_REPEATED", "type": "TYPE_MESSAGE", "typeName": ".shop.Refund.TagsEntry"}],
			"nestedType": [
				{"name": "TagsEntry", "options": {"mapEntry": true}, "field": [
					{"name": "key", "number": 1, "label": "LABEL_OPTIONAL", "type": "TYPE_STRING"},
					{"name": "value", "number": 2, "label": "LABEL_OPTIONAL", "type": "TYPE_STRING"}]},
				{"name": "Line", "field": [{"name": "id", "number": 1, "type": "TYPE_STRING"}]}]}]},
	{"name": "shop/known.proto", "package": "shop", "syntax": "proto3", "dependency": [
			"google/protobuf/any.proto", "google/protobuf/duration.proto", "google/protobuf/empty.proto", "google/protobuf/field_mask.proto",
			"google/protobuf/struct.proto", "google/protobuf/timestamp.proto", "google/protobuf/wrappers.proto"],
		"messageType": [{"name": "Known", "field": [
			{"name": "any", "number": 1, "type": "TYPE_MESSAGE", "typeName": ".google.protobuf.Any"},
			{"name": "took", "number": 2, "type": "TYPE_MESSAGE", "typeName": ".google.protobuf.Duration"},
			{"name": "none", "number": 3, "type": "TYPE_MESSAGE", "typeName": ".google.protobuf.Empty"},
			{"name": "mask", "number": 4, "type": "TYPE_MESSAGE", "typeName": ".google.protobuf.FieldMask"},
			{"name": "json", "number": 5, "type": "TYPE_MESSAGE", "typeName": ".google.protobuf.Struct"},
			{"name": "at", "number": 6, "type": "TYPE_MESSAGE", "typeName": ".google.protobuf.Timestamp"},
			{"name": "zero", "number": 7, "type": "TYPE_MESSAGE", "typeName": ".google.protobuf.Int32Value"}]}]}]}`

const knownValue = `{"any": {"@type": "type.googleapis.com/google.protobuf.Duration", "value": "1s"}, "took": "-1.500s", "none": {}, ` +
	`"mask": "a.b", "json": {"a": null}, "at": "1969-12-31T23:59:59.000000001Z", "zero": 0}`

// shopDescriptors returns shopFiles with the files that they import.
func shopDescriptors(t *testing.T) *descriptorpb.FileDescriptorSet {
	var set descriptorpb.FileDescriptorSet
	for _, m := range []proto.Message{
		&anypb.Any{}, &durationpb.Duration{}, &emptypb.Empty{}, &fieldmaskpb.FieldMask{}, &structpb.Struct{}, &timestamppb.Timestamp{}, &wrapperspb.Int32Value{},
	} {
		set.File = append(set.File, protodesc.ToFileDescriptorProto(m.ProtoReflect().Descriptor().ParentFile()))
	}
	var shop descriptorpb.FileDescriptorSet
	check(t, protojson.Unmarshal([]byte(shopFiles), &shop))
	proto.Merge(&set, &shop)
	return &set
}

func shopMessage(t *testing.T, name protoreflect.FullName, value string) proto.Message {
	files, err := protodesc.NewFiles(shopDescriptors(t))
	check(t, err)
	messageType, err := dynamicpb.NewTypes(files).FindMessageByName(name)
	check(t, err)
	m := messageType.New().Interface()
	check(t, protojson.Unmarshal([]byte(value), m))
	return m
}

// Confluent's serializers put the schema's GUID in the header. Apicurio has no GUIDs, so this uses a fake registry.
func TestPythonSendsTheSchemasGUIDInAHeader(t *testing.T) {
	t.Parallel()
	fake := srfake.New()
	defer fake.Close()
	exchangeWithPython(t, fake.URL(), true)
}

// exchangeWithPython sends a message in each format to Confluent's Python serializers, and decodes their replies.
func exchangeWithPython(t *testing.T, url string, inHeader bool) {
	type shipped struct {
		At   time.Time `avro:"at"`
		Note *string   `avro:"note"`
	}
	const (
		at    = `{"name":"at","type":{"type":"long","logicalType":"timestamp-millis"}}`
		note  = `{"name":"note","type":["null","string"]}`
		total = `{"total": {"cents": 7}, "tax": {"due": {"cents": 1}}}`
		id    = `{"id": "a"}`
	)
	register(t, url, "shop.Cancelled", sr.Schema{Schema: cancelledAvro})
	register(t, url, "union-value", sr.Schema{
		Schema:     "[" + avroText("shop.Other", at) + `,"shop.Cancelled"]`,
		References: []sr.SchemaReference{{Name: "shop.Cancelled", Subject: "shop.Cancelled", Version: 1}},
	})
	r, err := New(url, WithHTTPClient(patientClient), AutoRegister(),
		WithSchema[shipped](Avro, avroText("shop.Shipped", at, note)), WithSchema[placed](JSON, placedJSON))
	check(t, err)

	files := protojson.Format(shopDescriptors(t))
	cases := map[string]*struct {
		Format, Record string
		Schema         string // the schema that Python writes with
		InHeader       bool
		value          any
		inPython       string
		Payload        []byte
	}{
		"avro": {
			Format: Avro, Record: "shop.Shipped", Schema: avroText("shop.Shipped", note, centsField, at),
			value: &shipped{time.Unix(60, 0), new("a")}, inPython: `{"at": "1970-01-01 00:01:00+00:00", "note": "a"}`,
		},
		"union":   {Format: Avro, Record: "shop.Cancelled", Schema: `["null",` + cancelledAvro + "]", value: &cancelled{"a"}, inPython: id},
		"json":    {Format: JSON, Record: "shop.Placed", Schema: placedJSON, value: &placed{"a", 7}, inPython: `{"id": "a", "cents": 7}`},
		"imports": {Format: Protobuf, Record: "shop.Placed", Schema: files, value: shopMessage(t, "shop.Placed", total), inPython: total},
		"nested":  {Format: Protobuf, Record: "shop.Refund.Line", Schema: files, value: shopMessage(t, "shop.Refund.Line", id), inPython: id},
		"known":   {Format: Protobuf, Record: "shop.Known", Schema: files, value: shopMessage(t, "shop.Known", knownValue), inPython: knownValue},
	}
	for topic, c := range cases {
		m, err := r.Encode(t.Context(), topic, c.Format, c.value)
		check(t, err)
		c.Payload, c.InHeader = m.Payload, inHeader
	}
	results := runPeer(t, url, cases)
	for topic, c := range cases {
		t.Run(topic, func(t *testing.T) {
			reply := results[topic].Message
			equal(t, results[topic].Value, c.inPython)
			equal(t, len(reply.Headers) > 0, inHeader)

			got := reflect.New(reflect.TypeOf(c.value).Elem()).Interface()
			if m, ok := c.value.(proto.Message); ok {
				got = m.ProtoReflect().New().Interface()
			}
			check(t, codec{r}.Decode(t.Context(), reply, got))
			equal(t, got, c.value)
			name, err := r.RecordName(t.Context(), reply)
			check(t, err)
			equal(t, name, c.Record)
		})
	}
}

func register(t *testing.T, url, subject string, schema sr.Schema) {
	t.Helper()
	api, err := sr.NewClient(sr.URLs(url), sr.HTTPClient(patientClient))
	check(t, err)
	_, err = api.RegisterSchema(t.Context(), subject, schema, -1, -1)
	check(t, err)
}

type pythonResult struct {
	Value   string
	Message core.Message
}

func runPeer(t *testing.T, url string, cases any) (results map[string]pythonResult) {
	input, err := json.Marshal(cases)
	check(t, err)
	cmd := python(t, "testdata/peer.py", url)
	cmd.Stdin = bytes.NewReader(input)
	output, err := cmd.Output()
	check(t, err)
	check(t, json.Unmarshal(output, &results))
	return results
}

func python(t *testing.T, args ...string) *exec.Cmd {
	venv, err := programtest.Install("serializers.sh")
	check(t, err)
	cmd := exec.CommandContext(t.Context(), filepath.Join(venv, "bin", "python"), args...)
	cmd.Env = append(cmd.Environ(), "no_proxy=*", "PYTHONDONTWRITEBYTECODE=1", "TZ=UTC")
	cmd.Stderr = t.Output()
	return cmd
}
