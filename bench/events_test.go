// SPDX-License-Identifier: Apache-2.0

//go:build integration && unix

package bench

import (
	"encoding/json"
	"fmt"
	"net/http"
	"sync/atomic"
	"testing"

	"github.com/twmb/avro"
	"github.com/twmb/franz-go/pkg/sr/srfake"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/apipb"

	"github.com/longshore-go/longshore/bench/source"
	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/host/schemaregistry"
)

// BenchmarkRouting compares a single handler with ten handlers that a header selects.
func BenchmarkRouting(b *testing.B) {
	orders := source.Options{Size: payloadSize, Types: 10}
	compare(b, "json", 100_000,
		variant{"one-handler", func(s *sample) { handle[source.Order](orders)(s.synthetic()) }},
		variant{"ten-types", func(s *sample) {
			svc, m := s.synthetic(), s.meter(payloadSize)
			router := host.HandleTypes(svc.generate(orders), host.TypeHeader("event-type"))
			for i := range orders.Types {
				host.On(router, fmt.Sprint("order.", i), count[source.Order](m))
			}
			svc.start()
			m.report()
		}})
}

// BenchmarkRegistry decodes the same values with and without a schema registry's frame.
func BenchmarkRegistry(b *testing.B) {
	var order source.Order
	if err := json.Unmarshal(payload, &order); err != nil {
		b.Fatal(err)
	}
	plain := avroCodec{avro.MustSchemaFor[source.Order]()}
	compare(b, "avro", 400_000,
		unframed(order, plain.Marshal, "application/avro", host.WithCodec(plain)),
		framed(order, schemaregistry.Avro, schemaregistry.WithSchema[source.Order](schemaregistry.Avro, plain.schema.String())))
	compare(b, "json", 100_000,
		unframed(order, json.Marshal, "application/json"),
		framed(order, schemaregistry.JSON, schemaregistry.WithSchema[source.Order](schemaregistry.JSON, `{"title":"Order"}`)))

	// apipb.Method is a generated protobuf type with fields similar to an order's.
	method := &apipb.Method{Name: order.ID, RequestTypeUrl: order.Note, RequestStreaming: true, ResponseStreaming: true}
	compare(b, "protobuf", 400_000,
		unframed(method, func(any) ([]byte, error) { return proto.Marshal(method) }, "application/protobuf"),
		framed(method, schemaregistry.Protobuf))
}

func unframed[T any](v T, marshal func(any) ([]byte, error), contentType string, opts ...host.Option) variant {
	return variant{"unframed", func(s *sample) {
		encoded, err := marshal(v)
		s.check(err)
		handle[T](source.Options{Size: len(encoded), Encoded: encoded}, host.DefaultContentType(contentType))(s.synthetic(opts...))
	}}
}

func framed[T any](v T, contentType string, opts ...schemaregistry.Option) variant {
	return variant{"framed", func(s *sample) {
		server := srfake.New()
		defer server.Close()
		registry, err := schemaregistry.New(server.URL(), append(opts, schemaregistry.AutoRegister())...)
		s.check(err)
		m, err := registry.Encode(s.ctx, "orders", contentType, v)
		s.check(err)

		var requests atomic.Int64
		server.Intercept(func(http.ResponseWriter, *http.Request) bool {
			requests.Add(1)
			return false
		})
		handle[T](source.Options{Size: len(m.Payload), Encoded: m.Payload})(s.synthetic(host.WithCodec(registry.Codec())))
		if n := requests.Load(); n != 1 {
			s.Fatalf("the host made %d requests to the registry, want 1", n)
		}
	}}
}

// avroCodec is Avro with a fixed schema.
type avroCodec struct{ schema *avro.Schema }

func (avroCodec) ContentTypes() []string { return []string{"application/avro"} }

func (c avroCodec) Marshal(v any) ([]byte, error) { return c.schema.Encode(v) }

func (c avroCodec) Unmarshal(data []byte, v any) error {
	_, err := c.schema.Decode(data, v)
	return err
}
