// SPDX-License-Identifier: Apache-2.0

package telemetry

import (
	"context"
	"errors"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"go.opentelemetry.io/otel/sdk/instrumentation"
	"go.opentelemetry.io/otel/sdk/metric/metricdata"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host"
)

// Metrics collects the metrics of one host. Pass it to [host.WithMeter], and to the
// OpenTelemetry SDK's metric.WithProducer or to package prom. It is safe for concurrent use.
//
// Counters and gauges are read from [host.Host.Health] on collection. As with any producer,
// the SDK's views and temporality settings do not apply: all values are cumulative.
type Metrics struct {
	start  time.Time
	health atomic.Pointer[func() host.Health]
	shared atomic.Bool // set if several hosts use this Metrics, which is an error

	handlers  registry[subscriptionKey, handlerStats]
	publishes registry[string, publishStats] // the publish durations, by endpoint name
}

var _ host.PollingMeter = (*Metrics)(nil)

type subscriptionKey struct{ endpoint, name string }

// errorTypes maps each failure cause to its error.type attribute. Error messages or Go
// type names would create an unbounded number of series.
var errorTypes = [...]string{
	core.CauseReturned:    "",
	core.CauseError:       "error",
	core.CausePanic:       "panic",
	core.CauseUndecodable: "undecodable",
	core.CauseReplyFailed: "reply_failed",
}

// durations holds the durations of handler calls by the cause of their outcome.
type durations [len(errorTypes)]histogram

type handlerStats struct {
	untyped durations
	byType  registry[string, durations] // the durations by message type; the host limits the number of types
	age     histogram
}

func (s *handlerStats) record(e host.HandledEvent) {
	d := &s.untyped
	if e.Type != "" {
		d = s.byType.get(e.Type)
	}
	d[e.Outcome.Cause].record(e.Took)
	if e.Age != 0 {
		s.age.record(e.Age)
	}
}

var (
	purposes = [...]host.Purpose{host.PurposeApplication, host.PurposeRetry, host.PurposeDeadLetter, host.PurposeReply}
	receipts = [...]host.ReceiptStatus{host.ReceiptConfirmed, host.ReceiptRefused, host.ReceiptUnknown}
)

// publishStats holds publish durations by purpose and receipt status. It does not
// distinguish destination names, because they can come from messages and are unbounded.
type publishStats [len(purposes)][len(receipts)]histogram

// NewMetrics returns metrics that are empty until a host uses them.
func NewMetrics() *Metrics { return &Metrics{start: time.Now()} }

// Produce implements the OpenTelemetry SDK's metric.Producer.
func (m *Metrics) Produce(context.Context) ([]metricdata.ScopeMetrics, error) {
	if m.shared.Load() {
		return nil, errors.New("several hosts share one telemetry.Metrics; call NewMetrics for each host")
	}
	health := m.health.Load()
	if health == nil {
		return nil, nil
	}
	c := newCollection(m.start)
	m.collectHost(c, (*health)())
	return []metricdata.ScopeMetrics{{Scope: instrumentation.Scope{Name: scopeName}, Metrics: c.metrics()}}, nil
}

// Bind implements [host.PollingMeter].
func (m *Metrics) Bind(health func() host.Health) {
	if !m.health.CompareAndSwap(nil, &health) {
		m.shared.Store(true)
	}
}

// HandledFunc implements [host.PollingMeter].
func (m *Metrics) HandledFunc(endpoint, subscription string) func(host.HandledEvent) {
	return m.handlers.get(subscriptionKey{endpoint, subscription}).record
}

// Handled implements [host.Meter].
func (m *Metrics) Handled(e host.HandledEvent) { m.HandledFunc(e.Endpoint, e.Subscription)(e) }

// Published implements [host.Meter].
func (m *Metrics) Published(e host.PublishedEvent) {
	stats := m.publishes.get(e.To.Endpoint)
	stats[slices.Index(purposes[:], e.Purpose)][slices.Index(receipts[:], e.Receipt)].record(e.Took)
}

// Settled implements [host.Meter]. It does nothing, because Health has the counts.
func (*Metrics) Settled(host.SettledEvent) {}

// EndpointChanged implements [host.Meter]. It does nothing, because Health has the state.
func (*Metrics) EndpointChanged(host.EndpointEvent) {}

// registry is a concurrent map that creates values on first use.
type registry[K comparable, V any] struct{ values sync.Map }

func (r *registry[K, V]) get(key K) *V {
	v, ok := r.values.Load(key)
	if !ok {
		v, _ = r.values.LoadOrStore(key, new(V))
	}
	return v.(*V)
}

// all yields the keys and their values.
func (r *registry[K, V]) all(yield func(K, *V) bool) {
	r.values.Range(func(key, value any) bool { return yield(key.(K), value.(*V)) })
}
