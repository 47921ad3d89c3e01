// SPDX-License-Identifier: Apache-2.0

package host_test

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
)

func TestInboxMessageUsesNoAttemptHoweverLongItWaitsForTheDatabase(t *testing.T) {
	hang := func(ctx context.Context) error {
		<-ctx.Done()
		return ctx.Err()
	}
	fail := func(context.Context) error { return errBroken }
	for name, tt := range map[string]struct {
		call   memjournal.Call
		outage func(context.Context) error
	}{
		"no connection is free": {memjournal.CallBeginInbox, hang},
		"commits fail":          {memjournal.CallCommitInbox, fail},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				r := newLocalRig(t, acksOnly(), false)
				var over atomic.Bool
				r.wrap = memjournal.New().Open("a", func(ctx context.Context, c memjournal.Call, transact func()) error {
					if c == tt.call && !over.Load() {
						return tt.outage(ctx)
					}
					transact()
					return nil
				})
				var committed atomic.Uint64 // the attempt
				r.start(func(ctx context.Context, m *rawMessage) error {
					attempt := m.Attempt()
					memjournal.OnCommit(ctx, func() { committed.Store(attempt) })
					return nil
				}, host.Inbox(), host.MaxAttempts(1), host.StoreDeadLetters(), host.SnoozeLimit(1, time.Minute))
				r.broker.Deliver("orders", hosttest.Text("x").With(core.IDHeader, "1"))
				r.after(10 * time.Minute)
				r.expect("0 0", committed.Load(), r.acked())
				over.Store(true)
				r.after(time.Minute)
				r.expect("1 1", committed.Load(), r.acked())
			})
		})
	}
}

func TestEndlessInboxWaitIsShownAndStopsNoOtherSubscription(t *testing.T) {
	for waitsFor, cause := range map[string]error{"journal": errBroken, "pool": shared.ErrPoolFull} {
		t.Run(waitsFor, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				var fault blocker
				r := newLocalRig(t, hosttest.Queue(), false)
				r.wrap = memjournal.New().Open("a", fault.failing(memjournal.CallBeginInbox, cause))
				host.Handle(r.declare(), acks, host.Inbox(), host.MaxAttempts(1), host.StoreDeadLetters())
				host.Handle(r.in.Subscription("other"), acks)
				r.run(t)
				fault.Store(true)
				r.broker.Deliver("orders", hosttest.Text("x").With(core.IDHeader, "1"))
				r.after(longWait())

				r.broker.Deliver("other", hosttest.Text("y"))
				r.after(time.Second)
				stalls := r.Health().Stalls
				r.expect("0 1 1", r.acked(), len(r.broker.Verdicts("other")), len(stalls))
				r.expect(waitsFor, stalls[0].WaitsFor)

				fault.heal()
				r.after(time.Minute)
				r.expect("1 0", r.acked(), len(r.Health().Stalls))
			})
		})
	}
}

func TestInboxMessageWithoutAnyIDFails(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		q, s := newQueues(), newService(host.WithJournal(memjournal.New().Open("a", new(blocker).failing("", nil))))
		host.Handle(attach(s.Host, "in", q).Subscription("orders"), acks, host.Inbox(), host.DeadLetterTo(dest("in", "dead"), host.WithCauses()))
		s.serve(t)
		q.put("orders", "") // this transport identifies a message by its payload
		synctest.Wait()
		if dead := q.took("dead"); len(dead) != 1 || !strings.Contains(dead[0].Headers.Value(core.ReasonHeader), "cannot identify the message") {
			t.Errorf("got the dead letters %v", dead)
		}
	})
}
