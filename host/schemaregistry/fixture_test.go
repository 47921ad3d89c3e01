// SPDX-License-Identifier: Apache-2.0

package schemaregistry

import (
	"errors"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/google/go-cmp/cmp"
	"github.com/twmb/avro"
	"github.com/twmb/franz-go/pkg/sr"
	"github.com/twmb/franz-go/pkg/sr/srfake"
	"google.golang.org/protobuf/testing/protocmp"

	"github.com/longshore-go/longshore/host/internal/codec/schemacodec"
	"github.com/longshore-go/longshore/internal/testkit/leaktest"
)

func TestMain(m *testing.M) { leaktest.Main(m) }

type placed struct {
	ID    string `avro:"id" json:"id"`
	Cents int64  `avro:"cents" json:"cents"`
}

type cancelled struct {
	ID string `avro:"id" json:"id"`
}

const (
	idField    = `{"name":"id","type":"string"}`
	centsField = `{"name":"cents","type":"long","default":100}`
	placedJSON = `{"title":"shop.Placed","type":"object","properties":{"id":{"type":"string"},"cents":{"minimum":0}}}`
	// The schema reuses protobuf's well-known types, so that the tests need no generated code.
	protoText = `syntax = "proto3"; package google.protobuf; import "other.proto";
		message Int64Value { int64 value = 1; }
		enum Kind { NONE = 0; } // message Comment {}
		message StringValue { string value = 1; }
		message DescriptorProto { map<string, string> tags = 1; message ReservedRange { int32 start = 1; } }`
)

var (
	placedAvro    = avroText("shop.Placed", idField, centsField)
	cancelledAvro = avroText("shop.Cancelled", idField)
)

func avroText(name string, fields ...string) string {
	return `{"type":"record","name":"` + name + `","fields":[` + strings.Join(fields, ",") + `]}`
}

// server is a fake schema registry. It is an http.RoundTripper with no socket, so it works under synctest.
type server struct {
	*srfake.Registry
	t        testing.TB
	requests atomic.Int64
	fault    atomic.Pointer[http.HandlerFunc]
}

func newServer(t testing.TB) *server { return &server{Registry: srfake.NewRegistry(), t: t} }

func (s *server) RoundTrip(req *http.Request) (*http.Response, error) {
	s.requests.Add(1)
	handler := s.Handler()
	if fault := s.fault.Load(); fault != nil {
		handler = *fault
	}
	w := httptest.NewRecorder()
	handler.ServeHTTP(w, req)
	if err := req.Context().Err(); err != nil {
		return nil, err
	}
	return w.Result(), nil
}

func (s *server) fail(fault http.HandlerFunc) { s.fault.Store(&fault) }

func (s *server) heal() { s.fault.Store(nil) }

func frozen(_ http.ResponseWriter, req *http.Request) { <-req.Context().Done() }

func answer(status int, body string) http.HandlerFunc {
	return func(w http.ResponseWriter, _ *http.Request) {
		w.WriteHeader(status)
		w.Write([]byte(body))
	}
}

func (s *server) client(opts ...Option) *Registry {
	s.t.Helper()
	r, err := New("http://registry.invalid", append(opts, WithHTTPClient(&http.Client{Transport: s}))...)
	check(s.t, err)
	return r
}

// add registers a schema and returns its ID. The schema refers to version 1 of each subject in references.
func (s *server) add(subject string, format sr.SchemaType, text string, references ...string) int {
	s.t.Helper()
	schema := sr.Schema{Type: format, Schema: text}
	for _, name := range references {
		schema.References = append(schema.References, sr.SchemaReference{Name: name, Subject: name, Version: 1})
	}
	id, _, err := s.RegisterSchema(subject, schema)
	check(s.t, err)
	return id
}

// payload registers a schema, and returns body with that schema's ID as a prefix.
func (s *server) payload(format sr.SchemaType, text, body string) []byte {
	s.t.Helper()
	return append(frame(s.add("producer", format, text), nil), body...)
}

func (s *server) avro(text string, v any) []byte {
	s.t.Helper()
	body, err := avro.MustParse(text).Encode(v)
	check(s.t, err)
	return s.payload(sr.TypeAvro, text, string(body))
}

func check(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func equal(t testing.TB, got, want any) {
	t.Helper()
	if diff := cmp.Diff(got, want, protocmp.Transform()); diff != "" {
		t.Errorf("-got +want:\n%s", diff)
	}
}

func wantPermanent(t testing.TB, err error, text string) {
	t.Helper()
	if err == nil || errors.Is(err, schemacodec.ErrUnavailable) || !strings.Contains(err.Error(), text) {
		t.Errorf("got %.500v, want a permanent error with %q", err, text)
	}
}

func wantOutage(t testing.TB, err error) {
	t.Helper()
	if !errors.Is(err, schemacodec.ErrUnavailable) {
		t.Errorf("got %v, want an outage", err)
	}
}
