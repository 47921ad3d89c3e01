// SPDX-License-Identifier: Apache-2.0

package host

import (
	"context"
	"time"

	"github.com/longshore-go/longshore/host/internal/consume/dispatch"
	"github.com/longshore-go/longshore/host/internal/consume/engine"
	"github.com/longshore-go/longshore/host/internal/consume/settlement"
)

// handlerMeter times the handler of one subscription. For speed, it calls time.Since on
// the delivery's arrival time. That reads only the monotonic clock, whereas time.Now
// also reads the wall clock.
type handlerMeter struct {
	guard                  *guardedMeter
	endpoint, subscription string
	handled                func(HandledEvent)
	router                 *router // nil without HandleTypes
}

func (s *servedSubscription) attachMeter(o *engine.Options) {
	g := s.endpoint.run.opts.meter
	if g == nil {
		return
	}
	m := &handlerMeter{guard: g, endpoint: o.Endpoint, subscription: o.Subscription, handled: g.meter.Handled}
	m.router, _ = s.config.handler.runner.(*router)
	if polling, ok := g.meter.(PollingMeter); ok {
		m.handled = polling.HandledFunc(o.Endpoint, o.Subscription)
	} else {
		finished := o.Finished
		o.Finished = func(f *settlement.Finished) {
			g.settled(o, f)
			if finished != nil {
				finished(f)
			}
		}
	}
	o.Handle = m.single(o.Handle)
	if o.Exited != nil {
		o.Exited = m.single(o.Exited)
	}
	if o.Batch != nil {
		o.Batch = m.batch(*o.Batch)
	}
}

func (m *handlerMeter) single(handle dispatch.Handler) dispatch.Handler {
	return func(ctx context.Context, d *settlement.Delivery) (result settlement.HandlerResult) {
		waited := time.Since(d.Received)
		result = handle(ctx, d)
		m.report(d, &result, waited, time.Since(d.Received)-waited)
		return result
	}
}

func (m *handlerMeter) batch(inner dispatch.Batch) *dispatch.Batch {
	b := inner
	b.Open = func(ctx context.Context, d *settlement.Delivery) (settlement.HandlerResult, bool) {
		waited := time.Since(d.Received)
		result, ok := inner.Open(ctx, d)
		if !ok {
			m.report(d, &result, waited, time.Since(d.Received)-waited)
		}
		return result, ok
	}
	b.Handle = func(ctx context.Context, ds []*settlement.Delivery, results []settlement.HandlerResult) int {
		began := time.Now()
		n := inner.Handle(ctx, ds, results)
		m.reportAll(ds, results, began)
		return n
	}
	if inner.Exited != nil {
		b.Exited = func(ctx context.Context, ds []*settlement.Delivery, results []settlement.HandlerResult) {
			began := time.Now()
			inner.Exited(ctx, ds, results)
			m.reportAll(ds, results, began)
		}
	}
	return &b
}

func (m *handlerMeter) reportAll(ds []*settlement.Delivery, results []settlement.HandlerResult, began time.Time) {
	took := time.Since(began)
	for i, d := range ds {
		m.report(d, &results[i], began.Sub(d.Received), took)
	}
}

func (m *handlerMeter) report(d *settlement.Delivery, r *settlement.HandlerResult, waited, took time.Duration) {
	var age time.Duration
	if !d.Published.IsZero() {
		age = time.Duration(d.Received.UnixNano()-d.Published.UnixNano()) + waited
	}
	m.guard.handled(m.handled, &HandledEvent{
		Endpoint: m.endpoint, Subscription: m.subscription, Attempt: d.Number, Type: m.router.metricType(d.Type),
		Outcome: r.Outcome, Err: r.Err, Waited: waited, Took: took, Age: age,
	})
}
