// SPDX-License-Identifier: Apache-2.0

// Package telemetry instruments a host with OpenTelemetry metrics and traces, following
// the semantic conventions for messaging. Package prom serves the same metrics to
// Prometheus. docs/reference/monitoring.md lists the metrics and spans.
//
//	metrics := telemetry.NewMetrics()
//	reader := sdkmetric.NewPeriodicReader(exporter, sdkmetric.WithProducer(metrics))
//	meters := sdkmetric.NewMeterProvider(sdkmetric.WithReader(reader))
//	defer meters.Shutdown(ctx)
//
//	h := host.New(host.WithMeter(metrics), host.WithTracer(telemetry.NewTracer(tracers)))
package telemetry
