// SPDX-License-Identifier: Apache-2.0

package retries_test

import (
	"cmp"
	"context"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/host/internal/testkit/rig"
	"github.com/longshore-go/longshore/pluginapi"
)

// distant describes a transport whose broker takes a while to answer each Receive.
type distant struct {
	*rig.Queues
	profile   core.Capabilities // the capabilities before pluginapi.Held extends them
	anonymous bool              // deliveries have no identity
	shared    bool              // another consumer takes the requeued messages
}

const roundTrip = 5 * time.Millisecond

type distantConn struct {
	pluginapi.Conn
	d distant
}

func (c distantConn) Subscribe(ctx context.Context, r pluginapi.Registration) (pluginapi.Subscription, error) {
	s, err := c.Conn.Subscribe(ctx, r)
	return pluginapi.Held(distantSub{s, c.d}, 0), err
}

// Publish confirms a message as soon as the broker has it.
func (c distantConn) Publish(_ context.Context, msgs []pluginapi.Outgoing, done func(int, pluginapi.Receipt)) {
	for i, m := range msgs {
		c.d.Take(m.Message, nil)
		done(i, pluginapi.Confirmed())
	}
}

type distantSub struct {
	pluginapi.Subscription
	d distant
}

func (s distantSub) Profiles() []core.Capabilities { return []core.Capabilities{s.d.profile} }

func (s distantSub) Receive(ctx context.Context, room pluginapi.Room) (pluginapi.Batch, error) {
	b, err := s.Subscription.Receive(ctx, room)
	if err == nil {
		time.Sleep(roundTrip)
	}
	for i := range b.Deliveries {
		if s.d.anonymous {
			b.Deliveries[i].Identity = nil
		}
	}
	return b, err
}

func (s distantSub) Settle(ctx context.Context, vs []pluginapi.Verdict) []pluginapi.Result {
	for i := range vs {
		if s.d.shared {
			vs[i].Kind = core.VerdictAck
		}
	}
	return s.Subscription.Settle(ctx, vs)
}

func TestRunWaitsForARetryThatRacesWithCaughtUp(t *testing.T) {
	const nacks, copies, local = "native nacks", "republished copies", "local"
	for name, tt := range map[string]struct {
		source   distant
		route    string // the start of Explain's description
		delay    time.Duration
		workers  int
		handling time.Duration
		runs     int32
		within   time.Duration
	}{
		"requeue":                    {route: nacks, runs: 4, within: time.Second},
		"requeue without identities": {route: nacks, source: distant{anonymous: true}, runs: 4, within: time.Second},
		"delayed requeue":            {route: nacks, delay: time.Minute, runs: 4, within: 61 * time.Second},
		"copy":                       {route: copies, runs: 4, within: time.Second},
		"copy behind a slow handler": {route: copies, workers: 1, handling: time.Minute, runs: 4, within: 241 * time.Second},
		"local retry":                {route: local, runs: 4, within: 2 * time.Second},
		"requeue that never returns": {route: nacks, source: distant{shared: true}, runs: 3, within: 6 * time.Second},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				q := rig.NewQueues()
				q.Source.Address = "orders"
				rules := []host.Rule{host.Workers(cmp.Or(tt.workers, 4))}
				switch tt.route {
				case nacks:
					q.Source.Counts = core.CountNative
				case copies:
					rules = append(rules, viaCopies)
				}
				tt.source.Queues, tt.source.profile = q, q.Source
				q.Source = pluginapi.HeldCapabilities(q.Source)
				q.WrapConn = func(c pluginapi.Conn) pluginapi.Conn { return distantConn{c, tt.source} }
				q.Put("orders", "1", "2", "3")
				q.Replay("orders")
				s := rig.NewService(t)
				var runs atomic.Int32
				var failed atomic.Bool
				in := rig.Attach(s.Host, "in", q)
				host.Handle(in.Subscription("orders"), func(_ context.Context, m *host.Message[[]byte]) error {
					runs.Add(1)
					time.Sleep(tt.handling + roundTrip/2)
					if string(m.Value) == "3" && !failed.Swap(true) {
						return host.RetryAfter(tt.delay, nil)
					}
					return nil
				}, rules...)
				tables, err := s.Explain(t.Context())
				if err != nil {
					t.Fatal(err)
				}
				if got := tables[0].Profiles[0].Overview.Retries; !strings.HasPrefix(got, tt.route) {
					t.Fatalf("got the route %q, want %s", got, tt.route)
				}
				began := time.Now()
				if err := s.Run(t.Context()); err != nil {
					t.Fatal(err)
				}
				if took := time.Since(began); runs.Load() != tt.runs || took >= tt.within {
					t.Errorf("got %d runs in %v, want %d within %v", runs.Load(), took, tt.runs, tt.within)
				}
			})
		})
	}
}
