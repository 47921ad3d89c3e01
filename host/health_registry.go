// SPDX-License-Identifier: Apache-2.0

package host

import (
	"context"
	"errors"
	"sync/atomic"
	"time"

	"github.com/longshore-go/longshore/host/internal/base/errtext"
	"github.com/longshore-go/longshore/host/internal/codec/schemacodec"
	"github.com/longshore-go/longshore/host/internal/consume/engine"
	"github.com/longshore-go/longshore/host/internal/consume/settlement"
	"github.com/longshore-go/longshore/host/internal/health/stall"
)

// registryWatch detects that a subscription's messages wait for a schema registry. Messages with a cached
// schema succeed even then, so the wait ends only when the message that failed last is decoded.
type registryWatch struct {
	latest atomic.Pointer[registryFailure]
}

type registryFailure struct {
	messageID string
	at        time.Time
	err       error
}

// watchRegistry makes the handlers in o report their results to s.registry, if the subscription may
// use a schema registry.
func (s *servedSubscription) watchRegistry(o *engine.Options) {
	if _, custom := s.rules().given["TypeFunc"]; !custom && !s.endpoint.run.opts.codecs.fetchSchemas() {
		return
	}
	note := func(d *settlement.Delivery, err error) {
		if s.registry.note(d, err) {
			s.endpoint.log.Warn("messages wait for the schema registry, and use no attempts",
				"subscription", s.config.name, "error", errtext.OneLine(err.Error(), errtext.Long))
		}
	}
	handle := o.Handle
	o.Handle = func(ctx context.Context, d *settlement.Delivery) settlement.HandlerResult {
		result := handle(ctx, d)
		note(d, result.Err)
		return result
	}
	if o.Batch == nil {
		return
	}
	open, handleAll := o.Batch.Open, o.Batch.Handle
	o.Batch.Open = func(ctx context.Context, d *settlement.Delivery) (settlement.HandlerResult, bool) {
		result, ok := open(ctx, d)
		if !ok {
			note(d, result.Err)
		}
		return result, ok
	}
	o.Batch.Handle = func(ctx context.Context, ds []*settlement.Delivery, results []settlement.HandlerResult) int {
		n := handleAll(ctx, ds, results)
		for i, d := range ds {
			note(d, results[i].Err)
		}
		return n
	}
}

// note records a delivery's result, and reports whether it is the first failure of a registry outage.
func (w *registryWatch) note(d *settlement.Delivery, err error) (begins bool) {
	if errors.Is(err, schemacodec.ErrUnavailable) {
		return w.latest.Swap(&registryFailure{d.ID(), time.Now(), err}) == nil
	}
	if f := w.latest.Load(); f != nil && f.messageID == d.ID() {
		w.latest.CompareAndSwap(f, nil)
	}
	return false
}

// failure returns why a message waits for its schema, or nil.
func (w *registryWatch) failure() error {
	f := w.latest.Load()
	if f == nil {
		return nil
	}
	if time.Since(f.at) >= stillTried { // forget an old failure, because its message may have moved to another replica
		w.latest.CompareAndSwap(f, nil)
		return nil
	}
	return f.err
}

func (w *registryWatch) sample(at stall.Place) []stall.Wait {
	err := w.failure()
	if err == nil {
		return nil
	}
	return []stall.Wait{{Place: at, Check: "registry", For: stall.Registry, Reason: "messages wait for a schema", Err: err}}
}
