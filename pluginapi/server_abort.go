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

// abortInterval is the time between repeated aborts, while some of the publishes have not reached the transport.
const abortInterval = 20 * time.Millisecond

// AbortPublishes keeps the publishes up to an ID from reaching the broker late. It aborts repeatedly until the
// transport has seen them all. It cannot wait for that first, because Publish may be blocked on a dead connection.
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

// hasDispatched reports whether every publish up to id was refused or passed to a Conn.Publish that has returned.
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
