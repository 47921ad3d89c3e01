// SPDX-License-Identifier: Apache-2.0

//go:build integration && unix

package bench

import (
	"testing"

	"github.com/longshore-go/longshore/bench/source"
	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/host/telemetry"
)

// BenchmarkMetrics measures the cost of metrics where it shows most: with a transport and a
// handler that do no work.
func BenchmarkMetrics(b *testing.B) {
	raw := handle[[]byte](source.Options{Size: payloadSize})
	compare(b, "raw", 1_000_000,
		variant{"default", func(s *sample) { raw(s.synthetic()) }},
		variant{"metrics", func(s *sample) { raw(s.synthetic(host.WithMeter(telemetry.NewMetrics()))) }})
}
