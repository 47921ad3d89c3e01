// SPDX-License-Identifier: Apache-2.0

//go:build integration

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
	offAndOn := func(f func(*service)) []variant {
		return []variant{
			{"default", func(s *sample) { f(s.synthetic()) }},
			{"metrics", func(s *sample) { f(s.synthetic(host.WithMeter(telemetry.NewMetrics()))) }},
		}
	}
	compare(b, "raw", 1_000_000, offAndOn(func(s *service) {
		s.consume("orders", host.Options(source.Options{Size: payloadSize, Count: s.n})).report()
	})...)
	compare(b, "publish", 200_000, offAndOn(func(s *service) { s.publish("orders") })...)
}
