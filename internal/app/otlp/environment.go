// SPDX-License-Identifier: Apache-2.0

package otlp

import (
	"cmp"
	"fmt"
	"net/url"
	"os"
	"strconv"
	"strings"
	"time"

	"go.opentelemetry.io/otel/propagation"
)

// target describes how one OpenTelemetry signal (traces or metrics) is exported. The
// SDK's exporters read their other settings from the environment.
type target struct {
	grpc bool
	// defaultEndpoint is set if no endpoint is configured. TLS must then be turned off
	// explicitly: the OTLP specification defaults to plain text, but the SDK defaults
	// to TLS.
	defaultEndpoint bool
}

// targetOf returns the target of "TRACES" or "METRICS", or nil if the signal is not exported.
func targetOf(signal string) (*target, error) {
	exporterVar := "OTEL_" + signal + "_EXPORTER"
	endpointVar, protocolVar := otlpVar(signal, "ENDPOINT"), otlpVar(signal, "PROTOCOL")
	exporter, endpoint := lowerEnv(exporterVar), strings.TrimSpace(os.Getenv(endpointVar))
	switch {
	case lowerEnv("OTEL_SDK_DISABLED") == "true", exporter == "none", exporter == "" && endpoint == "":
		return nil, nil
	case exporter != "" && exporter != "otlp":
		return nil, fmt.Errorf("%s is %q; use otlp or none, and --admin for Prometheus", exporterVar, exporter)
	// The error omits the endpoint, which may hold a password.
	case endpoint != "" && !isHTTP(endpoint):
		return nil, fmt.Errorf("%s is not an http or https URL; use one such as http://localhost:4318", endpointVar)
	}
	switch protocol := lowerEnv(protocolVar); protocol {
	case "", "http/protobuf", "grpc":
		return &target{grpc: protocol == "grpc", defaultEndpoint: endpoint == ""}, nil
	default:
		return nil, fmt.Errorf("%s is %q; use http/protobuf or grpc", protocolVar, protocol)
	}
}

// otlpVar returns the name of the environment variable for a setting. It prefers the
// signal-specific variable, such as OTEL_EXPORTER_OTLP_TRACES_ENDPOINT, if that is set.
func otlpVar(signal, setting string) string {
	if name := "OTEL_EXPORTER_OTLP_" + signal + "_" + setting; lowerEnv(name) != "" {
		return name
	}
	return "OTEL_EXPORTER_OTLP_" + setting
}

func isHTTP(endpoint string) bool {
	u, err := url.Parse(endpoint)
	return err == nil && (u.Scheme == "http" || u.Scheme == "https") && u.Host != ""
}

// propagator returns the supported propagators in OTEL_PROPAGATORS, and the names of the others.
func propagator() (_ propagation.TextMapPropagator, unknown []string) {
	var all []propagation.TextMapPropagator
	for name := range strings.SplitSeq(cmp.Or(lowerEnv("OTEL_PROPAGATORS"), "tracecontext,baggage"), ",") {
		name = strings.TrimSpace(name)
		switch name {
		case "tracecontext":
			all = append(all, propagation.TraceContext{})
		case "baggage":
			all = append(all, propagation.Baggage{})
		case "none", "":
		default:
			unknown = append(unknown, name)
		}
	}
	return propagation.NewCompositeTextMapPropagator(all...), unknown
}

// lowerEnv returns an environment variable's value, trimmed and in lower case.
func lowerEnv(name string) string { return strings.ToLower(strings.TrimSpace(os.Getenv(name))) }

// flushTimeout returns how long an unreachable collector can delay the exit. The default
// fits into the ten seconds that container runtimes allow for a shutdown.
func flushTimeout() time.Duration {
	if ms, err := strconv.ParseInt(lowerEnv("OTEL_EXPORTER_OTLP_TIMEOUT"), 10, 32); err == nil && ms > 0 {
		return time.Duration(ms) * time.Millisecond
	}
	return 5 * time.Second
}
