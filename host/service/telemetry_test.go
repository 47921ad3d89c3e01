// SPDX-License-Identifier: Apache-2.0

package service

import (
	"context"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"slices"
	"strings"
	"testing"

	"go.opentelemetry.io/otel"
	"go.opentelemetry.io/otel/baggage"
	"go.opentelemetry.io/otel/propagation"
	"go.opentelemetry.io/otel/sdk/metric"
	"go.opentelemetry.io/otel/sdk/metric/metricdata"
	"go.opentelemetry.io/otel/sdk/trace"
	"go.opentelemetry.io/otel/sdk/trace/tracetest"
	traceapi "go.opentelemetry.io/otel/trace"

	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/host/hosttest"
	"github.com/longshore-go/longshore/internal/testkit/logtest"
)

// inNewProcess runs a subtest in a process of its own, because OpenTelemetry's globals cannot be reset.
func inNewProcess(t *testing.T, name string, test func(*testing.T)) {
	t.Run(name, func(t *testing.T) {
		const variable = "LONGSHORE_TEST_IS_CHILD"
		if os.Getenv(variable) != "" {
			test(t)
			return
		}
		cmd := exec.CommandContext(t.Context(), os.Args[0], "-test.v", "-test.run=^"+t.Name()+"$")
		cmd.Env = append(cmd.Environ(), variable+"=1")
		out, err := cmd.CombinedOutput()
		if err != nil || !strings.Contains(string(out), "--- PASS: "+t.Name()) {
			t.Errorf("%v:\n%s", err, out)
		}
	})
}

// newCollector starts a fake OTLP collector and points the OTEL_* variables at it. The returned log receives
// the request bodies.
func newCollector(t *testing.T) *logtest.Log {
	received := new(logtest.Log)
	collector := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Connection", "close")
		body, _ := io.ReadAll(r.Body)
		received.Write(append(body, '\n'))
	}))
	t.Cleanup(collector.Close)
	t.Setenv("OTEL_EXPORTER_OTLP_ENDPOINT", collector.URL)
	t.Setenv("OTEL_EXPORTER_OTLP_TIMEOUT", "60000")
	return received
}

// handleOne runs a service with the given Setup until it has handled one message with trace headers. The
// handler records a span and a metric with the global providers. handleOne returns the handler's context.
func handleOne(t *testing.T, setup func(context.Context, *App) error) (handled context.Context) {
	tracer := otel.Tracer("shop") // obtained before any provider is set, as a package variable would be
	counter, _ := otel.Meter("shop").Int64Counter("stock.reserved")
	b := hosttest.NewBroker()
	s, hosts := orders(t, b, func(ctx context.Context, _ *host.Message[int]) error {
		_, span := tracer.Start(ctx, "reserve stock")
		span.End()
		counter.Add(ctx, 1)
		handled = ctx
		return nil
	})
	s.Name, s.Setup = "warehouse", setup
	stop := start(t, s, hosts)
	b.Handled(t, "orders", hosttest.JSON(1).With("traceparent", "00-"+producerTrace+"-0123456789abcdef-01").With("baggage", "tenant=north"))
	stop()
	return handled
}

const producerTrace = "0123456789abcdef0123456789abcdef"

func expectExported(t *testing.T, collected *logtest.Log, want bool, texts ...string) {
	t.Helper()
	for _, text := range texts {
		if got := len(collected.Lines(text)) > 0; got != want {
			t.Errorf("the collector received %q: %t, want %t", text, got, want)
		}
	}
}

func TestTelemetryOfTheHostAndTheHandlerReachesTheCollector(t *testing.T) {
	for name, setup := range map[string]func(context.Context, *App) error{
		"without Setup": nil,
		"with Setup":    func(context.Context, *App) error { return nil },
	} {
		inNewProcess(t, name, func(t *testing.T) {
			collected := newCollector(t)
			ctx := handleOne(t, setup)
			expectExported(t, collected, true, "warehouse", "process orders", "reserve stock", "messaging.process.duration", "stock.reserved")
			if got := traceapi.SpanContextFromContext(ctx).TraceID().String(); got != producerTrace {
				t.Errorf("the handler is in the trace %s, want the producer's", got)
			}
		})
	}
	inNewProcess(t, "in a second run", func(t *testing.T) {
		newCollector(t)
		handleOne(t, nil)
		collected := newCollector(t)
		handleOne(t, nil)
		expectExported(t, collected, true, "process orders", "messaging.process.duration")
	})
}

// wrappedTracers is a TracerProvider that is not the SDK's own type, like those of some vendors.
type wrappedTracers struct{ traceapi.TracerProvider }

func TestProgramsOwnProvidersAreUsedAndLeftRunning(t *testing.T) {
	for name, tt := range map[string]struct {
		inSetup, wrapped bool
		tracesExporter   string
	}{
		"set before Run":                {},
		"set in Setup":                  {inSetup: true},
		"not the SDK's":                 {wrapped: true},
		"exporter that longshore lacks": {tracesExporter: "zipkin"},
	} {
		inNewProcess(t, name, func(t *testing.T) {
			collected := newCollector(t)
			t.Setenv("OTEL_TRACES_EXPORTER", tt.tracesExporter)
			spans, metrics := tracetest.NewSpanRecorder(), metric.NewManualReader()
			var tracers traceapi.TracerProvider = trace.NewTracerProvider(trace.WithSpanProcessor(spans))
			if tt.wrapped {
				tracers = wrappedTracers{tracers}
			}
			setup := func(context.Context, *App) error {
				otel.SetTracerProvider(tracers)
				otel.SetMeterProvider(metric.NewMeterProvider(metric.WithReader(metrics)))
				return nil
			}
			if !tt.inSetup {
				setup(t.Context(), nil)
				setup = nil
			}
			handleOne(t, setup)
			_, span := otel.Tracer("main").Start(t.Context(), "after Run")
			span.End()

			var got []string
			for _, s := range spans.Ended() {
				got = append(got, s.Name())
			}
			if want := []string{"reserve stock", "process orders", "after Run"}; !slices.Equal(got, want) {
				t.Errorf("the program's provider got the spans %q, want %q", got, want)
			}
			var data metricdata.ResourceMetrics
			if err := metrics.Collect(t.Context(), &data); err != nil || len(data.ScopeMetrics) != 1 {
				t.Errorf("the program's provider has the metrics %v and the error %v, want its counter", data.ScopeMetrics, err)
			}
			expectExported(t, collected, false, "process orders", "reserve stock", "stock.reserved")
			expectExported(t, collected, true, "messaging.process.duration")
		})
	}
}

func TestProgramsOwnPropagatorIsUsedAndKept(t *testing.T) {
	for name, hasProvider := range map[string]bool{"with its provider": true, "alone": false} {
		inNewProcess(t, name, func(t *testing.T) {
			newCollector(t)
			otel.SetTextMapPropagator(propagation.Baggage{})
			if hasProvider {
				otel.SetTracerProvider(trace.NewTracerProvider())
			}
			ctx := handleOne(t, nil)
			if got := baggage.FromContext(ctx).String(); got != "tenant=north" {
				t.Errorf("got the baggage %q", got)
			}
			if traceapi.SpanContextFromContext(ctx).TraceID().String() == producerTrace {
				t.Error("the host read traceparent, which the propagator ignores")
			}
			if got := otel.GetTextMapPropagator(); got != (propagation.Baggage{}) {
				t.Errorf("the global propagator is now %T", got)
			}
		})
	}
}
