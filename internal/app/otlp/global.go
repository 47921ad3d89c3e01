// SPDX-License-Identifier: Apache-2.0

package otlp

import (
	"reflect"

	"go.opentelemetry.io/otel"
	"go.opentelemetry.io/otel/propagation"
	"go.opentelemetry.io/otel/sdk/metric"
	"go.opentelemetry.io/otel/sdk/trace"
	traceapi "go.opentelemetry.io/otel/trace"
)

// These types mark the globals that an Exporter has set, so that a later Exporter does not mistake them
// for the program's own.
type (
	serviceTracers    struct{ *trace.TracerProvider }
	serviceMeters     struct{ *metric.MeterProvider }
	servicePropagator struct{ propagation.TextMapPropagator }
)

// program holds the OpenTelemetry globals that the application has set itself.
type program struct {
	tracers    traceapi.TracerProvider       // the application's tracer provider, or nil
	propagator propagation.TextMapPropagator // the application's propagator, or nil
	hasMeters  bool
}

func readGlobals() (p program) {
	if tracers := otel.GetTracerProvider(); isSetByProgram(tracers) {
		p.tracers = tracers
	}
	if propagator := otel.GetTextMapPropagator(); isSetByProgram(propagator) {
		p.propagator = propagator
	}
	p.hasMeters = isSetByProgram(otel.GetMeterProvider())
	return p
}

// hasProvider reports whether the program runs an SDK of its own.
func (p program) hasProvider() bool { return p.tracers != nil || p.hasMeters }

// isSetByProgram reports whether a global was set by the program, and is not otel's placeholder or an
// Exporter's value. The placeholders' types are internal, so only their package identifies them.
func isSetByProgram(global any) bool {
	switch global.(type) {
	case nil, serviceTracers, serviceMeters, servicePropagator:
		return false
	}
	t := reflect.TypeOf(global)
	return t.Kind() != reflect.Pointer || t.Elem().PkgPath() != "go.opentelemetry.io/otel/internal/global"
}
