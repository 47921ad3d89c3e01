// SPDX-License-Identifier: Apache-2.0

package telemetry

import (
	"time"

	"go.opentelemetry.io/otel/attribute"
	"go.opentelemetry.io/otel/sdk/metric/metricdata"
)

type instrument struct{ name, unit, description string }

// collection gathers the data points of one export.
type collection struct {
	start, now       time.Time
	counters, gauges map[instrument][]metricdata.DataPoint[int64]
	histograms       map[instrument][]metricdata.HistogramDataPoint[float64]
	// index maps a series to its data point. Subscriptions with the same name share one
	// point.
	index map[series]int
}

type series struct {
	name       string
	attributes attribute.Distinct
}

func newCollection(start time.Time) *collection {
	return &collection{
		start: start, now: time.Now(),
		counters:   map[instrument][]metricdata.DataPoint[int64]{},
		gauges:     map[instrument][]metricdata.DataPoint[int64]{},
		histograms: map[instrument][]metricdata.HistogramDataPoint[float64]{},
		index:      map[series]int{},
	}
}

func (c *collection) counter(in instrument, value uint64, attrs ...attribute.KeyValue) {
	c.add(c.counters, in, int64(value), attribute.NewSet(attrs...))
}

func (c *collection) gauge(in instrument, value int, attrs ...attribute.KeyValue) {
	c.add(c.gauges, in, int64(value), attribute.NewSet(attrs...))
}

// maxGauge is like gauge, but keeps the highest value of a series instead of the sum.
func (c *collection) maxGauge(in instrument, value int, attrs ...attribute.KeyValue) {
	set := attribute.NewSet(attrs...)
	c.add(c.gauges, in, 0, set)
	point := &c.gauges[in][c.index[series{in.name, set.Equivalent()}]]
	point.Value = max(point.Value, int64(value))
}

// secondsSince returns the age of t, or 0 if t is zero.
func (c *collection) secondsSince(t time.Time) int {
	if t.IsZero() {
		return 0
	}
	return max(int(c.now.Sub(t)/time.Second), 0)
}

func (c *collection) add(to map[instrument][]metricdata.DataPoint[int64], in instrument, value int64, attrs attribute.Set) {
	key := series{in.name, attrs.Equivalent()}
	if i, ok := c.index[key]; ok {
		to[in][i].Value += value
		return
	}
	c.index[key] = len(to[in])
	to[in] = append(to[in], metricdata.DataPoint[int64]{Attributes: attrs, StartTime: c.start, Time: c.now, Value: value})
}

// histogram adds h unless it is empty, and returns its count.
func (c *collection) histogram(in instrument, h *histogram, attrs ...attribute.KeyValue) uint64 {
	p := h.snapshot()
	p.Attributes, p.StartTime, p.Time = attribute.NewSet(attrs...), c.start, c.now
	key := series{in.name, p.Attributes.Equivalent()}
	if _, ok := c.index[key]; !ok && p.Count > 0 {
		c.index[key] = len(c.histograms[in])
		c.histograms[in] = append(c.histograms[in], p)
	}
	return p.Count
}

func (c *collection) metrics() (all []metricdata.Metrics) {
	add := func(in instrument, data metricdata.Aggregation) {
		all = append(all, metricdata.Metrics{Name: in.name, Unit: in.unit, Description: in.description, Data: data})
	}
	for in, points := range c.counters {
		add(in, metricdata.Sum[int64]{DataPoints: points, Temporality: metricdata.CumulativeTemporality, IsMonotonic: true})
	}
	for in, points := range c.gauges {
		add(in, metricdata.Gauge[int64]{DataPoints: points})
	}
	for in, points := range c.histograms {
		add(in, metricdata.Histogram[float64]{DataPoints: points, Temporality: metricdata.CumulativeTemporality})
	}
	return all
}
