// SPDX-License-Identifier: Apache-2.0

package telemetry

import (
	"math"
	"sync/atomic"
	"time"

	"go.opentelemetry.io/otel/sdk/metric/metricdata"
)

// bounds are the bucket limits in seconds. They are those of the OpenTelemetry
// conventions, with smaller ones added for fast handlers and larger ones for backlogs.
var bounds = [...]float64{
	0.0001, 0.0005, 0.001,
	0.005, 0.01, 0.025, 0.05, 0.075, 0.1, 0.25, 0.5, 0.75, 1, 2.5, 5, 7.5, 10,
	60, 600, 3600,
}

// histogram records durations with two atomic operations. An SDK histogram would also look
// up its attribute set for every message.
type histogram struct {
	sum     atomic.Uint64 // the total in seconds, as float64 bits; integer nanoseconds would overflow for message ages
	buckets [len(bounds) + 1]atomic.Uint64
}

func (h *histogram) record(d time.Duration) {
	seconds, i := float64(max(d, 0))/float64(time.Second), 0
	for i < len(bounds) && seconds > bounds[i] {
		i++
	}
	h.buckets[i].Add(1)
	for {
		old := h.sum.Load()
		if h.sum.CompareAndSwap(old, math.Float64bits(math.Float64frombits(old)+seconds)) {
			return
		}
	}
}

func (h *histogram) snapshot() metricdata.HistogramDataPoint[float64] {
	limits := bounds // copy the array, because the metric reader owns the result
	p := metricdata.HistogramDataPoint[float64]{
		Bounds: limits[:], BucketCounts: make([]uint64, len(h.buckets)), Sum: math.Float64frombits(h.sum.Load()),
	}
	for i := range h.buckets {
		p.BucketCounts[i] = h.buckets[i].Load()
		p.Count += p.BucketCounts[i]
	}
	return p
}
