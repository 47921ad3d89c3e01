// SPDX-License-Identifier: Apache-2.0

// Package otlp exports a service's traces and metrics as configured by the standard
// OTEL_* variables. Telemetry problems are logged and never stop the service, because
// the variables may be intended for its handlers.
package otlp

import (
	"context"
	"crypto/rand"
	"log/slog"
	"sync"
	"time"

	"github.com/go-logr/logr/funcr"
	"go.opentelemetry.io/otel"
	"go.opentelemetry.io/otel/exporters/otlp/otlpmetric/otlpmetricgrpc"
	"go.opentelemetry.io/otel/exporters/otlp/otlpmetric/otlpmetrichttp"
	"go.opentelemetry.io/otel/exporters/otlp/otlptrace/otlptracegrpc"
	"go.opentelemetry.io/otel/exporters/otlp/otlptrace/otlptracehttp"
	metricnoop "go.opentelemetry.io/otel/metric/noop"
	"go.opentelemetry.io/otel/sdk/metric"
	"go.opentelemetry.io/otel/sdk/resource"
	"go.opentelemetry.io/otel/sdk/trace"
	semconv "go.opentelemetry.io/otel/semconv/v1.43.0"
	tracenoop "go.opentelemetry.io/otel/trace/noop"
	"golang.org/x/time/rate"

	"github.com/longshore-go/longshore/host/telemetry"
)

// Options describes the service. The OTEL_* variables override Name and Version.
type Options struct {
	Name, Version string
	// Global also exports the spans and metrics that the program records through package
	// otel, unless it has set up the SDK itself.
	Global bool
}

// Exporter sends telemetry to a collector.
type Exporter struct {
	Metrics *telemetry.Metrics // nil unless metrics are exported
	Tracer  *telemetry.Tracer  // nil unless traces are exported

	log      *slog.Logger
	global   bool
	resource func() *resource.Resource
	// redirectLogs changes the SDK's global state, so it runs only if something is exported.
	redirectLogs func()
	// unsetGlobals keep a later Start from taking the closed providers for the program's own.
	unsetGlobals []func()
	shutdown     []func(context.Context) error
}

// Start begins to export the signals that the environment asks for, if any. It does not
// wait for a connection.
func Start(ctx context.Context, log *slog.Logger, o Options) *Exporter {
	e := &Exporter{log: log, global: o.Global, redirectLogs: sync.OnceFunc(func() { redirectLogs(log) })}
	e.resource = sync.OnceValue(func() *resource.Resource {
		r, err := resource.New(ctx, resource.WithTelemetrySDK(),
			resource.WithAttributes(semconv.ServiceName(o.Name), semconv.ServiceVersion(o.Version), semconv.ServiceInstanceID(rand.Text())),
			resource.WithFromEnv())
		if err != nil {
			log.Warn("part of OTEL_RESOURCE_ATTRIBUTES is ignored", "error", err, "fix", "use key=value,key=value")
		}
		return r
	})
	if err := e.startTraces(ctx); err != nil {
		log.Error("traces are not exported", "error", err)
	}
	if err := e.startMetrics(ctx); err != nil {
		log.Error("metrics are not exported", "error", err)
	}
	return e
}

func (e *Exporter) startTraces(ctx context.Context) error {
	to, err := targetOf("TRACES")
	if to == nil {
		return err
	}
	e.redirectLogs()
	var exporter trace.SpanExporter
	if to.grpc {
		options := optionIf(to.defaultEndpoint, otlptracegrpc.WithInsecure())
		exporter, err = otlptracegrpc.New(ctx, append(options, otlptracegrpc.WithDialOption(dialOptions()...))...)
	} else {
		exporter, err = otlptracehttp.New(ctx, optionIf(to.defaultEndpoint, otlptracehttp.WithInsecure())...)
	}
	if err != nil {
		return err
	}
	format, unknown := propagator()
	if len(unknown) > 0 {
		e.log.Warn("part of OTEL_PROPAGATORS is ignored", "names", unknown, "fix", "use tracecontext, baggage or none")
	}
	provider := trace.NewTracerProvider(trace.WithBatcher(watchedSpans{exporter}), trace.WithResource(e.resource()))
	if _, own := otel.GetTracerProvider().(*trace.TracerProvider); e.global && !own {
		otel.SetTracerProvider(provider)
		otel.SetTextMapPropagator(format)
		e.unsetGlobals = append(e.unsetGlobals, func() { otel.SetTracerProvider(tracenoop.NewTracerProvider()) })
	}
	e.Tracer = telemetry.NewTracer(provider, telemetry.ContinueTraces(), telemetry.WithPropagator(format))
	e.shutdown = append(e.shutdown, provider.Shutdown)
	e.log.Info("exporting traces over OTLP")
	return nil
}

func (e *Exporter) startMetrics(ctx context.Context) error {
	to, err := targetOf("METRICS")
	if to == nil {
		return err
	}
	e.redirectLogs()
	var exporter metric.Exporter
	if to.grpc {
		options := optionIf(to.defaultEndpoint, otlpmetricgrpc.WithInsecure())
		exporter, err = otlpmetricgrpc.New(ctx, append(options, otlpmetricgrpc.WithDialOption(dialOptions()...))...)
	} else {
		exporter, err = otlpmetrichttp.New(ctx, optionIf(to.defaultEndpoint, otlpmetrichttp.WithInsecure())...)
	}
	if err != nil {
		return err
	}
	const temporality = "OTEL_EXPORTER_OTLP_METRICS_TEMPORALITY_PREFERENCE"
	if value := lowerEnv(temporality); value != "" && value != "cumulative" {
		e.log.Warn(temporality+" is ignored: metrics are cumulative", "fix", "convert them to deltas in the collector")
	}
	e.Metrics = telemetry.NewMetrics()
	reader := metric.NewPeriodicReader(watchedMetrics{exporter}, metric.WithProducer(e.Metrics))
	provider := metric.NewMeterProvider(metric.WithReader(reader), metric.WithResource(e.resource()))
	if _, own := otel.GetMeterProvider().(*metric.MeterProvider); e.global && !own {
		otel.SetMeterProvider(provider)
		e.unsetGlobals = append(e.unsetGlobals, func() { otel.SetMeterProvider(metricnoop.NewMeterProvider()) })
	}
	e.shutdown = append(e.shutdown, provider.Shutdown)
	e.log.Info("exporting metrics over OTLP")
	return nil
}

// Close sends the remaining spans and the final metrics, even if ctx has ended.
func (e *Exporter) Close(ctx context.Context) {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), flushTimeout())
	defer cancel()
	for _, unset := range e.unsetGlobals {
		unset()
	}
	var all sync.WaitGroup
	for _, shutdown := range e.shutdown {
		all.Go(func() {
			if err := shutdown(ctx); err != nil {
				otel.Handle(err)
			}
		})
	}
	all.Wait()
}

// redirectLogs sends the SDK's errors to log instead of standard error.
func redirectLogs(log *slog.Logger) {
	limit := &rate.Sometimes{First: 4, Interval: time.Minute}
	warn := func(err any) {
		limit.Do(func() {
			log.Warn("OpenTelemetry error", "error", err, "fix", "check the collector and the OTEL_* variables")
		})
	}
	otel.SetErrorHandler(otel.ErrorHandlerFunc(func(err error) { warn(err) }))
	// Drop the log arguments, which can quote the credentials in
	// OTEL_EXPORTER_OTLP_HEADERS.
	otel.SetLogger(funcr.New(func(_, text string) { warn(text) }, funcr.Options{RenderArgsHook: func([]any) []any { return nil }}))
}

func optionIf[T any](wanted bool, option T) []T {
	if wanted {
		return []T{option}
	}
	return nil
}
