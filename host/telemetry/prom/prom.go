// SPDX-License-Identifier: Apache-2.0

// Package prom exposes a host's metrics to Prometheus.
//
//	metrics := telemetry.NewMetrics()
//	h := host.New(host.WithMeter(metrics))
//	handler, err := prom.Handler(metrics)
package prom

import (
	"fmt"
	"net/http"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/collectors"
	"github.com/prometheus/client_golang/prometheus/promhttp"
	exporter "go.opentelemetry.io/otel/exporters/prometheus"
	"go.opentelemetry.io/otel/sdk/metric"

	"github.com/longshore-go/longshore/host/telemetry"
)

// maxScrapes limits concurrent scrapes, because the metrics route usually needs no authentication.
const maxScrapes = 8

// Handler returns a handler for /metrics that serves m and the standard Go and process metrics.
func Handler(m *telemetry.Metrics) (http.Handler, error) {
	registry := prometheus.NewRegistry()
	registry.MustRegister(
		collectors.NewGoCollector(),
		collectors.NewBuildInfoCollector(),
		collectors.NewProcessCollector(collectors.ProcessCollectorOpts{}),
	)
	if err := Register(registry, m); err != nil {
		return nil, err
	}
	return promhttp.HandlerFor(registry, promhttp.HandlerOpts{EnableOpenMetrics: true, MaxRequestsInFlight: maxScrapes}), nil
}

// Register adds m to an application's own registry. To register several hosts, give each a
// label with [prometheus.WrapRegistererWith].
func Register(r prometheus.Registerer, m *telemetry.Metrics) error {
	reader, err := exporter.New(exporter.WithRegisterer(r), exporter.WithProducer(m), exporter.WithoutScopeInfo(), exporter.WithoutTargetInfo())
	if err != nil {
		return fmt.Errorf("register longshore metrics: %w", err)
	}
	// A reader collects only once it is attached to a provider. This provider holds no
	// resources, so it needs no shutdown.
	metric.NewMeterProvider(metric.WithReader(reader))
	return nil
}
