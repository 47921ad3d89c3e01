// SPDX-License-Identifier: Apache-2.0

//go:build unix

package main

import (
	"bytes"
	"context"
	"io"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"sync"
	"testing"

	colmetrics "go.opentelemetry.io/proto/otlp/collector/metrics/v1"
	coltrace "go.opentelemetry.io/proto/otlp/collector/trace/v1"
	commonpb "go.opentelemetry.io/proto/otlp/common/v1"
	tracepb "go.opentelemetry.io/proto/otlp/trace/v1"
	"google.golang.org/grpc"
	"google.golang.org/protobuf/proto"
)

// otlpSignal is a fake OTLP service for traces or metrics. It merges all requests that it receives into one.
type otlpSignal[Request, Response any] struct {
	mu  sync.Mutex
	all Request
}

func (s *otlpSignal[Request, Response]) Export(_ context.Context, r *Request) (*Response, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	proto.Merge(any(&s.all).(proto.Message), any(r).(proto.Message))
	return new(Response), nil
}

func (s *otlpSignal[Request, Response]) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	request := new(Request)
	if body, err := io.ReadAll(r.Body); err != nil || proto.Unmarshal(body, any(request).(proto.Message)) != nil {
		w.WriteHeader(http.StatusBadRequest)
		return
	}
	_, _ = s.Export(r.Context(), request)
}

func (s *otlpSignal[Request, Response]) received() *Request {
	s.mu.Lock()
	defer s.mu.Unlock()
	return &s.all
}

// otlpReceiver accepts OTLP over HTTP and gRPC on one port.
type otlpReceiver struct {
	url    string
	traces struct {
		coltrace.UnsafeTraceServiceServer
		otlpSignal[coltrace.ExportTraceServiceRequest, coltrace.ExportTraceServiceResponse]
	}
	metrics struct {
		colmetrics.UnsafeMetricsServiceServer
		otlpSignal[colmetrics.ExportMetricsServiceRequest, colmetrics.ExportMetricsServiceResponse]
	}
}

func newOTLPReceiver(t *testing.T) *otlpReceiver {
	r, rpc, mux := new(otlpReceiver), grpc.NewServer(), http.NewServeMux()
	coltrace.RegisterTraceServiceServer(rpc, &r.traces)
	colmetrics.RegisterMetricsServiceServer(rpc, &r.metrics)
	mux.Handle("/", rpc)
	mux.Handle("/v1/traces", &r.traces)
	mux.Handle("/v1/metrics", &r.metrics)
	server := httptest.NewUnstartedServer(mux)
	server.Config.Protocols = new(http.Protocols)
	server.Config.Protocols.SetHTTP1(true)
	server.Config.Protocols.SetUnencryptedHTTP2(true)
	server.Start()
	t.Cleanup(server.Close)
	r.url = server.URL
	return r
}

func otlpString(attrs []*commonpb.KeyValue, key string) string {
	for _, a := range attrs {
		if a.GetKey() == key {
			return a.GetValue().GetStringValue()
		}
	}
	return ""
}

// runRetriedOnce runs a service whose only message fails once, and returns its log.
func runRetriedOnce(t *testing.T, env ...string) string {
	t.Helper()
	cmd := command(t, "run", service(t, `
endpoints:
  lines: {transport: pipe, stdio: true, settings: {plain_input: true, plain_output: true, loopback: true}}
subscriptions:
  - from: lines
    name: words
    exec: {command: [sh, -c, 'printenv LONGSHORE_ATTEMPT | grep -q 2 && cat']}
    forward: {to: lines, name: out}
    max_attempts: 2
    lossy: true
`))
	cmd.Env = append(slices.DeleteFunc(cmd.Env, func(v string) bool { return strings.HasPrefix(v, "OTEL_") }), env...)
	cmd.Stdin = strings.NewReader("bread\n")
	r := finish(t, cmd)
	if r.status != 0 || r.out != "bread\n" {
		t.Fatalf("status %d, output %q\n%s", r.status, r.out, r.err)
	}
	return r.err
}

func TestRunExportsLinkedSpansAndMetrics(t *testing.T) {
	t.Parallel()
	for _, protocol := range []string{"http/protobuf", "grpc"} {
		t.Run(protocol, func(t *testing.T) {
			r := newOTLPReceiver(t)
			logged := runRetriedOnce(t, "OTEL_EXPORTER_OTLP_ENDPOINT="+r.url, "OTEL_EXPORTER_OTLP_PROTOCOL="+protocol,
				"OTEL_SERVICE_NAME=shop", "OTEL_EXPORTER_OTLP_TIMEOUT=60000")
			var spans []*tracepb.Span
			for _, batch := range r.traces.received().GetResourceSpans() {
				if name := otlpString(batch.GetResource().GetAttributes(), "service.name"); name != "shop" {
					t.Errorf("service.name = %q", name)
				}
				spans = append(spans, batch.GetScopeSpans()[0].GetSpans()...)
			}
			if len(spans) != 2 || len(spans[1].GetLinks()) != 1 || !bytes.Equal(spans[1].GetLinks()[0].GetSpanId(), spans[0].GetSpanId()) {
				t.Fatalf("want two linked spans, got %v\n%s", spans, logged)
			}
			for _, s := range spans {
				id, system := otlpString(s.GetAttributes(), "messaging.message.id"), otlpString(s.GetAttributes(), "messaging.system")
				if system != "pipe" || !strings.Contains(logged, "message_id="+id+" ") {
					t.Errorf("span has system %q and message ID %q\n%s", system, id, logged)
				}
			}
			var consumed int64
			for _, batch := range r.metrics.received().GetResourceMetrics() {
				for _, m := range batch.GetScopeMetrics()[0].GetMetrics() {
					if m.GetName() == "messaging.client.consumed.messages" {
						consumed = m.GetSum().GetDataPoints()[0].GetAsInt()
					}
				}
			}
			if consumed != 2 {
				t.Errorf("consumed %d messages, want 2\n%s", consumed, logged)
			}
		})
	}
}

func TestRunSurvivesAFailingCollectorAndHidesItsCredentials(t *testing.T) {
	t.Parallel()
	server := httptest.NewServer(http.NotFoundHandler())
	defer server.Close()
	logged := runRetriedOnce(t, "OTEL_EXPORTER_OTLP_TRACES_ENDPOINT="+server.URL, "OTEL_EXPORTER_OTLP_HEADERS=Bearer hunter2",
		"OTEL_EXPORTER_OTLP_TIMEOUT=60000")
	if !strings.Contains(logged, "404 Not Found") || !strings.Contains(logged, "parse headers") || strings.Contains(logged, "hunter2") {
		t.Errorf("log:\n%s", logged)
	}
}
