// SPDX-License-Identifier: Apache-2.0

package rig

import (
	"context"
	"errors"
	"sync/atomic"
	"testing"
	"time"

	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/host/internal/testkit/memjournal"
	"github.com/longshore-go/longshore/pluginapi"
)

var ErrStuck = errors.New("stuck")

// Blocker makes calls wait or fail while it is on.
type Blocker struct{ atomic.Bool }

func (b *Blocker) Heal() { b.Store(false) }

// wait blocks until Heal is called or ctx is cancelled. Like a hung call, it ignores ctx's deadline.
func (b *Blocker) wait(ctx context.Context) {
	for b.Load() && !errors.Is(ctx.Err(), context.Canceled) {
		time.Sleep(time.Second)
	}
}

// AnyCall makes Failing apply to every kind of call.
const AnyCall memjournal.Call = ""

// Failing returns a journal link that fails one kind of call with err while b is on. A nil err makes it hang.
func (b *Blocker) Failing(only memjournal.Call, err error) memjournal.Link {
	return func(ctx context.Context, call memjournal.Call, transact func()) error {
		if (only == AnyCall || call == only) && b.Load() {
			if err != nil {
				return err
			}
			b.wait(ctx)
		}
		transact()
		return nil
	}
}

// FrozenQueues is a transport that can stop settling or confirming ownership while it stays
// connected. It also reports statistics and problems.
type FrozenQueues struct {
	*Queues
	Stats             atomic.Pointer[pluginapi.Stats]
	Acks, Unconfirmed Blocker
	Report            atomic.Pointer[func(error)]
}

func (q *FrozenQueues) Serve(t *testing.T, h host.Handler[[]byte], rules ...host.Rule) *Service {
	s := NewService(t)
	host.Handle(s.Endpoint("in", host.Plugin{InProcess: q}, nil).Subscription("orders"), h, rules...)
	s.Serve(t)
	t.Cleanup(q.Acks.Heal)
	return s
}

func (q *FrozenQueues) Backlog(n int) { q.Stats.Store(&pluginapi.Stats{Backlog: n, HasBacklog: true}) }

type frozenConn struct {
	pluginapi.Conn
	q *FrozenQueues
}

func (c frozenConn) Subscribe(ctx context.Context, r pluginapi.Registration) (pluginapi.Subscription, error) {
	s, err := c.Conn.Subscribe(ctx, r)
	if err != nil {
		return nil, err
	}
	return frozenSub{s.(*QueueSub), c.q}, nil
}

type frozenSub struct {
	*QueueSub
	frozen *FrozenQueues
}

func (s frozenSub) Stats() pluginapi.Stats { return *s.frozen.Stats.Load() }

func (s frozenSub) ReportProblem(report func(error)) { s.frozen.Report.Store(&report) }

func (s frozenSub) Settle(ctx context.Context, vs []pluginapi.Verdict) []pluginapi.Result {
	s.frozen.Acks.wait(ctx)
	return s.QueueSub.Settle(ctx, vs)
}

func (s frozenSub) ConfirmOwnership(context.Context) (time.Duration, error) {
	if s.frozen.Unconfirmed.Load() {
		return 0, ErrStuck
	}
	return 10 * time.Second, nil
}

func NewFrozenQueues() *FrozenQueues {
	q := &FrozenQueues{Queues: NewQueues()}
	q.WrapConn = func(c pluginapi.Conn) pluginapi.Conn { return frozenConn{c, q} }
	q.Stats.Store(new(pluginapi.Stats))
	return q
}
