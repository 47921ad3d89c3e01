// SPDX-License-Identifier: Apache-2.0

package otlp

import (
	"context"
	"sync/atomic"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/host/telemetry"
)

// lateTracer lets a host be built before its tracer provider is known. It creates no spans until then.
type lateTracer struct {
	tracer atomic.Pointer[telemetry.Tracer]
}

func (l *lateTracer) StartHandling(ctx context.Context, m host.Incoming) (context.Context, func(error)) {
	if t := l.tracer.Load(); t != nil {
		return t.StartHandling(ctx, m)
	}
	return nil, nil
}

func (l *lateTracer) StartPublishing(ctx context.Context, o *host.Outgoing) (context.Context, func(error)) {
	if t := l.tracer.Load(); t != nil {
		return t.StartPublishing(ctx, o)
	}
	return nil, nil
}

func (l *lateTracer) TraceHeaders(ctx context.Context) core.Headers {
	if t := l.tracer.Load(); t != nil {
		return t.TraceHeaders(ctx)
	}
	return nil
}
