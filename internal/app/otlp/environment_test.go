// SPDX-License-Identifier: Apache-2.0

package otlp

import (
	"fmt"
	"os"
	"strings"
	"testing"
)

func TestEnvironmentSelectsTheExporter(t *testing.T) {
	const endpoint = "EXPORTER_OTLP_ENDPOINT=http://collector.invalid "
	for env, want := range map[string]string{
		"":                  "<nil>",
		"SERVICE_NAME=shop": "<nil>",
		"EXPORTER_OTLP_METRICS_ENDPOINT=http://a.invalid": "<nil>",
		endpoint + "SDK_DISABLED=TRUE":                    "<nil>",
		endpoint + "TRACES_EXPORTER=none":                 "<nil>",
		endpoint:                                          "&{grpc:false defaultEndpoint:false}",
		"TRACES_EXPORTER=otlp":                            "&{grpc:false defaultEndpoint:true}",
		endpoint + "EXPORTER_OTLP_TRACES_PROTOCOL=grpc":   "&{grpc:true defaultEndpoint:false}",
		endpoint + "EXPORTER_OTLP_PROTOCOL=http/json":     `OTEL_EXPORTER_OTLP_PROTOCOL is "http/json"; use`,
		"TRACES_EXPORTER=zipkin":                          `OTEL_TRACES_EXPORTER is "zipkin"; use`,
		"EXPORTER_OTLP_ENDPOINT=collector:4318":           "OTEL_EXPORTER_OTLP_ENDPOINT is not an http or https URL; use",
	} {
		t.Run(env, func(t *testing.T) {
			for _, pair := range os.Environ() {
				if name, _, _ := strings.Cut(pair, "="); strings.HasPrefix(name, "OTEL_") {
					t.Setenv(name, "")
				}
			}
			for pair := range strings.FieldsSeq(env) {
				name, value, _ := strings.Cut(pair, "=")
				t.Setenv("OTEL_"+name, value)
			}
			to, err := targetOf("TRACES")
			got := fmt.Sprintf("%+v", to)
			if err != nil {
				got = err.Error()
			}
			if !strings.HasPrefix(got, want) {
				t.Errorf("got %s, want %s", got, want)
			}
		})
	}
}
