// SPDX-License-Identifier: Apache-2.0

package handlers_test

import (
	"context"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/host/hosttest"
	"github.com/longshore-go/longshore/host/internal/store/shared"
	"github.com/longshore-go/longshore/host/internal/testkit/memjournal"
	"github.com/longshore-go/longshore/host/internal/testkit/rig"
)

func TestInboxMessageUsesNoAttemptHoweverLongItWaitsForTheDatabase(t *testing.T) {
	hang := func(ctx context.Context) error {
		<-ctx.Done()
		return ctx.Err()
	}
	fail := func(context.Context) error { return rig.ErrBroken }
	for name, tt := range map[string]struct {
		call   memjournal.Call
		outage func(context.Context) error
	}{
		"no connection is free": {memjournal.CallBeginInbox, hang},
		"commits fail":          {memjournal.CallCommitInbox, fail},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				r := rig.NewLocal(t, rig.AcksOnly(), false)
				var over atomic.Bool
				r.Wrap = memjournal.New().Open("a", func(ctx context.Context, c memjournal.Call, transact func()) error {
					if c == tt.call && !over.Load() {
						return tt.outage(ctx)
					}
					transact()
					return nil
				})
				var committed atomic.Uint64 // the number of the attempt that committed
				r.Start(func(ctx context.Context, m *rig.RawMessage) error {
					attempt := m.Attempt()
					memjournal.OnCommit(ctx, func() { committed.Store(attempt) })
					return nil
				}, host.Inbox(), host.MaxAttempts(1), host.StoreDeadLetters(), host.SnoozeLimit(1, time.Minute))
				r.Broker.Deliver("orders", hosttest.Text("x").With(core.IDHeader, "1"))
				r.After(10 * time.Minute)
				r.Expect("0 0", committed.Load(), r.Acked())
				over.Store(true)
				r.After(time.Minute)
				r.Expect("1 1", committed.Load(), r.Acked())
			})
		})
	}
}

func TestEndlessInboxWaitIsShownAndStopsNoOtherSubscription(t *testing.T) {
	for waitsFor, cause := range map[string]error{"journal": rig.ErrBroken, "pool": shared.ErrPoolFull} {
		t.Run(waitsFor, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				var fault rig.Blocker
				r := rig.NewLocal(t, hosttest.Queue(), false)
				r.Wrap = memjournal.New().Open("a", fault.Failing(memjournal.CallBeginInbox, cause))
				host.Handle(r.Declare(), rig.Acks, host.Inbox(), host.MaxAttempts(1), host.StoreDeadLetters())
				host.Handle(r.In.Subscription("other"), rig.Acks)
				r.Launch(t)
				fault.Store(true)
				r.Broker.Deliver("orders", hosttest.Text("x").With(core.IDHeader, "1"))
				r.After(rig.LongWait())

				r.Broker.Deliver("other", hosttest.Text("y"))
				r.After(time.Second)
				stalls := r.Health().Stalls
				r.Expect("0 1 1", r.Acked(), len(r.Broker.Verdicts("other")), len(stalls))
				r.Expect(waitsFor, stalls[0].WaitsFor)

				fault.Heal()
				r.After(time.Minute)
				r.Expect("1 0", r.Acked(), len(r.Health().Stalls))
			})
		})
	}
}

func TestInboxMessageWithoutAnyIDFails(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		q, s := rig.NewQueues(), rig.NewService(t, host.WithJournal(memjournal.New().Open("a", new(rig.Blocker).Failing(rig.AnyCall, nil))))
		host.Handle(rig.Attach(s.Host, "in", q).Subscription("orders"), rig.Acks, host.Inbox(), host.MaxAttempts(1), host.DeadLetterTo(rig.Dest("in", "dead"), host.WithCauses()))
		s.Serve(t)
		q.Put("orders", "") // this transport uses the payload as the identity, so an empty message has none
		synctest.Wait()
		if dead := q.Took("dead"); len(dead) != 1 || !strings.Contains(dead[0].Headers.Value(core.ReasonHeader), "cannot identify the message") {
			t.Errorf("got the dead letters %v", dead)
		}
	})
}
