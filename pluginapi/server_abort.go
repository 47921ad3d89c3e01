// SPDX-License-Identifier: Apache-2.0

package pluginapi

import (
	"context"
	"time"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/internal/base/backoff"
	"github.com/longshore-go/longshore/internal/base/guard"
	"github.com/longshore-go/longshore/internal/wire/transportpb"
)

// abortInterval is how often an abort is repeated until the transport has received all publishes that it covers.
const abortInterval = 20 * time.Millisecond

// AbortPublishes stops the publishes up to an ID from reaching the broker late. It aborts repeatedly, and
// does not first wait until the transport has them all, because Publish may be blocked on a dead connection.
func (s *server) AbortPublishes(ctx context.Context, r *transportpb.AbortPublishesRequest) (*transportpb.AbortPublishesResponse, error) {
	const call = "abort publishes"
	d, conn, err := s.requireConn(call)
	if err != nil {
		return nil, err
	}
	aborter, ok := conn.(PublishAborter)
	if !ok {
		return nil, newFault(core.FaultUnsupported, "%s: transport %s does not support that", call, d.spec.Name)
	}
	for {
		complete := s.hasDispatched(r.GetLastId())
		if f := guard.Transport(s.log, "AbortPublishes", func() { err = aborter.AbortPublishes(ctx) }); f != nil {
			return nil, f
		}
		switch {
		case err != nil:
			return nil, toFault(call, err)
		case complete:
			return new(transportpb.AbortPublishesResponse), nil
		case !backoff.Sleep(ctx, abortInterval):
			return nil, toFault(call, ctx.Err())
		}
	}
}

// hasDispatched reports whether each publish up to id was refused, or its call of Conn.Publish has returned.
func (s *server) hasDispatched(id uint64) bool {
	s.mu.Lock()
	p := s.publisher
	s.mu.Unlock()
	if p == nil {
		return id == 0
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	return id < p.dispatchFrom || id <= p.lastID && p.allDispatched()
}
