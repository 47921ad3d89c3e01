// SPDX-License-Identifier: Apache-2.0

// Package otlp exports a service's traces and metrics as configured by the standard
// OTEL_* variables. Telemetry problems are logged and never stop the service, because
// the variables may be intended for its handlers.
//
// At shutdown, the final export can take 5 seconds, or OTEL_EXPORTER_OTLP_TIMEOUT if that is set.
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
	"go.opentelemetry.io/otel/propagation"
	"go.opentelemetry.io/otel/sdk/metric"
	"go.opentelemetry.io/otel/sdk/resource"
	"go.opentelemetry.io/otel/sdk/trace"
	semconv "go.opentelemetry.io/otel/semconv/v1.43.0"
	"golang.org/x/time/rate"

	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/host/telemetry"
)

// Options describes the service. The OTEL_* variables override Name and Version.
type Options struct {
	Name, Version string
	// Global makes the host use the program's global tracer provider and propagator from package otel.
	// The Exporter sets any globals that the program has left unset.
	Global bool
}

// Exporter sends telemetry to a collector. Create it with [New], pass its Metrics and Tracer to a
// host, and call Start before running the host.
type Exporter struct {
	Metrics *telemetry.Metrics     // nil unless metrics are exported
	Tracer  host.PropagatingTracer // nil unless the environment asks for traces

	log             *slog.Logger
	options         Options
	traces, metrics *target // the export settings of each signal; nil if it is not exported
	tracesErr       error   // an error in the trace settings; ignored if the program has its own tracer provider
	late            lateTracer

	// Start sets the following fields.
	program  program
	resource func() *resource.Resource
	// redirectLogs changes the SDK's global state, so it runs only if something is exported.
	redirectLogs func()
	shutdown     []func(context.Context) error // functions that shut down the providers that the Exporter created
}

// New returns an exporter for the signals that the environment asks for, if any.
func New(log *slog.Logger, o Options) *Exporter {
	e := &Exporter{log: log, options: o}
	e.traces, e.tracesErr = targetOf("TRACES")
	if e.traces != nil || e.tracesErr != nil {
		e.Tracer = &e.late
	}
	var err error
	e.metrics, err = targetOf("METRICS")
	if err != nil {
		log.Error("metrics are not exported", "error", err)
	}
	if e.metrics != nil {
		e.Metrics = telemetry.NewMetrics()
	}
	return e
}

// Start begins to export. It does not wait for a connection. Call it once, after the program has had
// its chance to set the globals, because package otel binds existing tracers and meters to the
// first provider that is set.
func (e *Exporter) Start(ctx context.Context) {
	if e.options.Global {
		e.program = readGlobals()
	}
	e.resource = sync.OnceValue(func() *resource.Resource { return e.newResource(ctx) })
	e.redirectLogs = sync.OnceFunc(func() {
		if !e.program.hasProvider() { // a program with its own provider handles the SDK's errors itself
			redirectLogs(e.log)
		}
	})
	if err := e.startTraces(ctx); err != nil {
		e.log.Error("traces are not exported", "error", err)
	}
	if err := e.startMetrics(ctx); err != nil {
		e.log.Error("metrics are not exported", "error", err)
	}
}

func (e *Exporter) newResource(ctx context.Context) *resource.Resource {
	o := e.options
	r, err := resource.New(ctx, resource.WithTelemetrySDK(),
		resource.WithAttributes(semconv.ServiceName(o.Name), semconv.ServiceVersion(o.Version), semconv.ServiceInstanceID(rand.Text())),
		resource.WithFromEnv())
	if err != nil {
		e.log.Warn("part of OTEL_RESOURCE_ATTRIBUTES is ignored", "error", err, "fix", "use key=value,key=value")
	}
	return r
}

func (e *Exporter) startTraces(ctx context.Context) error {
	if e.Tracer == nil {
		return nil
	}
	provider, format := e.program.tracers, e.choosePropagator()
	if provider == nil {
		var err error
		if provider, err = e.exportTraces(ctx, format); err != nil {
			return err
		}
		e.log.Info("exporting traces over OTLP")
	} else {
		e.log.Info("tracing with the program's tracer provider")
	}
	e.late.tracer.Store(telemetry.NewTracer(provider, telemetry.ContinueTraces(), telemetry.WithPropagator(format)))
	return nil
}

// choosePropagator returns the program's propagator, or else those of OTEL_PROPAGATORS.
func (e *Exporter) choosePropagator() propagation.TextMapPropagator {
	if e.program.propagator != nil {
		return e.program.propagator
	}
	format, unknown := propagator()
	if len(unknown) > 0 {
		e.log.Warn("part of OTEL_PROPAGATORS is ignored", "names", unknown, "fix", "use tracecontext, baggage or none")
	}
	return format
}

// exportTraces creates a tracer provider for a program that has none.
func (e *Exporter) exportTraces(ctx context.Context, format propagation.TextMapPropagator) (*trace.TracerProvider, error) {
	if e.tracesErr != nil {
		return nil, e.tracesErr
	}
	e.redirectLogs()
	exporter, err := newSpanExporter(ctx, e.traces)
	if err != nil {
		return nil, err
	}
	provider := trace.NewTracerProvider(trace.WithBatcher(watchedSpans{exporter}), trace.WithResource(e.resource()))
	e.shutdown = append(e.shutdown, provider.Shutdown)
	if e.options.Global {
		otel.SetTracerProvider(serviceTracers{provider})
		if e.program.propagator == nil {
			otel.SetTextMapPropagator(servicePropagator{format})
		}
	}
	return provider, nil
}

func newSpanExporter(ctx context.Context, to *target) (trace.SpanExporter, error) {
	if to.grpc {
		options := optionIf(to.defaultEndpoint, otlptracegrpc.WithInsecure())
		return otlptracegrpc.New(ctx, append(options, otlptracegrpc.WithDialOption(dialOptions()...))...)
	}
	return otlptracehttp.New(ctx, optionIf(to.defaultEndpoint, otlptracehttp.WithInsecure())...)
}

// startMetrics creates a meter provider even if the program has one. The host's metrics come from
// a producer, which cannot be added to an existing provider.
func (e *Exporter) startMetrics(ctx context.Context) error {
	if e.metrics == nil {
		return nil
	}
	e.redirectLogs()
	exporter, err := newMetricExporter(ctx, e.metrics)
	if err != nil {
		return err
	}
	const temporality = "OTEL_EXPORTER_OTLP_METRICS_TEMPORALITY_PREFERENCE"
	if value := lowerEnv(temporality); value != "" && value != "cumulative" {
		e.log.Warn(temporality+" is ignored: metrics are cumulative", "fix", "convert them to deltas in the collector")
	}
	reader := metric.NewPeriodicReader(watchedMetrics{exporter}, metric.WithProducer(e.Metrics))
	provider := metric.NewMeterProvider(metric.WithReader(reader), metric.WithResource(e.resource()))
	if e.options.Global && !e.program.hasMeters {
		otel.SetMeterProvider(serviceMeters{provider})
	}
	e.shutdown = append(e.shutdown, provider.Shutdown)
	e.log.Info("exporting metrics over OTLP")
	return nil
}

func newMetricExporter(ctx context.Context, to *target) (metric.Exporter, error) {
	if to.grpc {
		options := optionIf(to.defaultEndpoint, otlpmetricgrpc.WithInsecure())
		return otlpmetricgrpc.New(ctx, append(options, otlpmetricgrpc.WithDialOption(dialOptions()...))...)
	}
	return otlpmetrichttp.New(ctx, optionIf(to.defaultEndpoint, otlpmetrichttp.WithInsecure())...)
}

// Close sends the remaining spans and the final metrics, even if ctx has ended. It leaves the
// program's providers running.
func (e *Exporter) Close(ctx context.Context) {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), flushTimeout())
	defer cancel()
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
