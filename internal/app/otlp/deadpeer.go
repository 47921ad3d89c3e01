// SPDX-License-Identifier: Apache-2.0

package otlp

import (
	"context"
	"time"

	"go.opentelemetry.io/otel"
	"go.opentelemetry.io/otel/sdk/metric"
	"go.opentelemetry.io/otel/sdk/metric/metricdata"
	"go.opentelemetry.io/otel/sdk/trace"
	"google.golang.org/grpc"
	"google.golang.org/grpc/keepalive"

	"github.com/longshore-go/longshore/internal/client/deadpeer"
)

// dialOptions make a gRPC connection detect a dead collector. gRPC sets a TCP user timeout only if
// pings are enabled. The ping interval is long, because servers disconnect clients that ping often.
func dialOptions() []grpc.DialOption {
	return []grpc.DialOption{
		grpc.WithKeepaliveParams(keepalive.ClientParameters{Time: time.Hour, Timeout: deadpeer.Timeout}),
		grpc.WithUserAgent("OTel OTLP Exporter Go/" + otel.Version()), // passing any dial option drops the exporter's default user agent
	}
}

// watchedSpans makes an HTTP exporter detect a dead collector. It wraps the exporter because a custom
// HTTP client would make it ignore the OTEL_* variables for TLS and timeouts.
type watchedSpans struct{ trace.SpanExporter }

func (w watchedSpans) ExportSpans(ctx context.Context, spans []trace.ReadOnlySpan) error {
	return w.SpanExporter.ExportSpans(deadpeer.WatchHTTP(ctx), spans)
}

// watchedMetrics is like watchedSpans, for metrics.
type watchedMetrics struct{ metric.Exporter }

func (w watchedMetrics) Export(ctx context.Context, metrics *metricdata.ResourceMetrics) error {
	return w.Exporter.Export(deadpeer.WatchHTTP(ctx), metrics)
}
