// SPDX-License-Identifier: Apache-2.0

//go:build integration

package schemaregistry

import (
	"bytes"
	"encoding/json"
	"net/http/httptest"
	"os/exec"
	"path/filepath"
	"reflect"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/sr"
	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protodesc"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/types/descriptorpb"
	"google.golang.org/protobuf/types/dynamicpb"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/internal/testkit/programtest"
)

const shopFiles = `{"file": [
	{"name": "shop/money.proto", "package": "shop", "syntax": "proto3", "messageType": [
		{"name": "Money", "field": [{"name": "cents", "number": 1, "type": "TYPE_INT32"}]}]},
	{"name": "shop/orders.proto", "package": "shop", "syntax": "proto3", "dependency": ["shop/money.proto"], "messageType": [
		{"name": "Placed", "field": [{"name": "total", "number": 1, "type": "TYPE_MESSAGE", "typeName": ".shop.Money"}]},
		{"name": "Refund", "nestedType": [{"name": "Line", "field": [{"name": "id", "number": 1, "type": "TYPE_STRING"}]}]}]}]}`

func shopMessage(t *testing.T, name protoreflect.FullName, value string) proto.Message {
	var set descriptorpb.FileDescriptorSet
	check(t, protojson.Unmarshal([]byte(shopFiles), &set))
	files, err := protodesc.NewFiles(&set)
	check(t, err)
	messageType, err := dynamicpb.NewTypes(files).FindMessageByName(name)
	check(t, err)
	m := messageType.New().Interface()
	check(t, protojson.Unmarshal([]byte(value), m))
	return m
}

func TestBothDirectionsWithConfluentsPythonSerializers(t *testing.T) {
	type shipped struct {
		At   time.Time `avro:"at"`
		Note *string   `avro:"note"`
	}
	const (
		at    = `{"name":"at","type":{"type":"long","logicalType":"timestamp-millis"}}`
		note  = `{"name":"note","type":["null","string"]}`
		total = `{"total": {"cents": 7}}`
		id    = `{"id": "a"}`
	)
	s := newServer(t)
	s.add("shop.Cancelled", sr.TypeAvro, cancelledAvro)
	s.add("union-value", sr.TypeAvro, "["+avroText("shop.Other", at)+`,"shop.Cancelled"]`, "shop.Cancelled")
	r := s.client(AutoRegister(), WithSchema[shipped](Avro, avroText("shop.Shipped", at, note)), WithSchema[placed](JSON, placedJSON))

	cases := map[string]*struct {
		Format, Record string
		Schema         string // Python writes with it
		value          any
		inPython       string
		Payload        []byte
	}{
		"avro": {
			Format: Avro, Record: "shop.Shipped", Schema: avroText("shop.Shipped", note, centsField, at),
			value: &shipped{time.Unix(60, 0), new("a")}, inPython: `{"at": "1970-01-01 00:01:00+00:00", "note": "a"}`,
		},
		"union":    {Format: Avro, Record: "shop.Cancelled", Schema: `["null",` + cancelledAvro + "]", value: &cancelled{"a"}, inPython: id},
		"json":     {Format: JSON, Record: "shop.Placed", Schema: placedJSON, value: &placed{"a", 7}, inPython: `{"id": "a", "cents": 7}`},
		"protobuf": {Format: Protobuf, Record: "shop.Placed", Schema: shopFiles, value: shopMessage(t, "shop.Placed", total), inPython: total},
		"nested":   {Format: Protobuf, Record: "shop.Refund.Line", Schema: shopFiles, value: shopMessage(t, "shop.Refund.Line", id), inPython: id},
	}
	for topic, c := range cases {
		m, err := r.Encode(t.Context(), topic, c.Format, c.value)
		check(t, err)
		c.Payload = m.Payload
	}
	results := runPython(t, s, cases)
	for topic, c := range cases {
		t.Run(topic, func(t *testing.T) {
			equal(t, results[topic].Value, c.inPython)

			got := reflect.New(reflect.TypeOf(c.value).Elem()).Interface()
			if m, ok := c.value.(proto.Message); ok {
				got = m.ProtoReflect().New().Interface()
			}
			check(t, r.Codec().Unmarshal(results[topic].Payload, got))
			equal(t, got, c.value)
			name, err := r.RecordName(t.Context(), core.Message{Payload: results[topic].Payload})
			check(t, err)
			equal(t, name, c.Record)
		})
	}
}

type pythonResult struct {
	Value   string
	Payload []byte
}

func runPython(t *testing.T, s *server, cases any) (results map[string]pythonResult) {
	venv, err := programtest.Install("serializers.sh")
	check(t, err)
	listener := httptest.NewServer(s.Handler())
	defer listener.Close()
	input, err := json.Marshal(cases)
	check(t, err)
	cmd := exec.CommandContext(t.Context(), filepath.Join(venv, "bin", "python"), "testdata/peer.py", listener.URL)
	cmd.Env = append(cmd.Environ(), "no_proxy=*")
	cmd.Stdin, cmd.Stderr = bytes.NewReader(input), t.Output()
	output, err := cmd.Output()
	check(t, err)
	check(t, json.Unmarshal(output, &results))
	return results
}
