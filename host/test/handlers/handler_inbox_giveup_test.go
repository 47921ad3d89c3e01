// SPDX-License-Identifier: Apache-2.0

package handlers_test

import (
	"context"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/host/hosttest"
	"github.com/longshore-go/longshore/host/internal/testkit/memjournal"
	"github.com/longshore-go/longshore/host/internal/testkit/rig"
)

func TestRedeliveryOfAGivenUpMessageDoesNotOverwriteALaterOne(t *testing.T) {
	for name, tt := range map[string]struct {
		failure error
		rules   []host.Rule
	}{
		"MaxAttempts":       {rig.ErrBroken, []host.Rule{host.MaxAttempts(2)}},
		"MaxElapsed":        {rig.ErrBroken, []host.Rule{host.MaxElapsed(5 * time.Second), rig.Every(time.Second)}},
		"SnoozeLimit":       {host.Snooze(time.Second, rig.ErrBroken), []host.Rule{host.MaxAttempts(1), host.SnoozeLimit(2, time.Hour)}},
		"lossy, no retries": {rig.ErrBroken, []host.Rule{host.Lossy()}},
		"DeadLetter":        {host.DeadLetter(rig.ErrBroken), nil},
		"AsAck":             {rig.ErrBroken, []host.Rule{host.OnError(host.Is(rig.ErrBroken), host.AsAck)}},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				r := rig.NewLocal(t, hosttest.Queue(), false)
				r.Wrap = memjournal.New().Open("a", new(rig.Blocker).Failing(rig.AnyCall, nil))
				var row atomic.Value
				var fixed atomic.Bool
				r.Start(func(ctx context.Context, m *rig.RawMessage) error {
					version := string(m.Value)
					if version == "a1" && !fixed.Load() {
						return tt.failure
					}
					memjournal.OnCommit(ctx, func() { row.Store(version) })
					return nil
				}, append(tt.rules, host.Inbox(), host.ByKey(), host.KeepOrder(), host.StoreDeadLetters())...)
				r.Broker.FailVerdicts("orders", 2)
				r.Send("a1", "a2")
				r.After(time.Minute)
				r.Expect("a2", row.Load())

				fixed.Store(true)
				r.Expect("2", r.Broker.TakeBack("orders"))
				r.Expect("[] a2", r.After(time.Minute), row.Load())
			})
		})
	}
}

func TestMessageIsNotGivenUpBeforeTheInboxHasMarkedIt(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r, database := rig.NewLocal(t, hosttest.Queue(), false), new(rig.Blocker)
		r.Wrap = memjournal.New().Open("a", database.Failing(memjournal.CallCommitInbox, rig.ErrBroken))
		database.Store(true)
		r.Start(func(context.Context, *rig.RawMessage) error { return rig.ErrBroken },
			host.Inbox(), host.ByKey(), host.KeepOrder(), host.MaxAttempts(1), host.StoreDeadLetters())
		r.Send("a1")
		r.After(10 * time.Minute)
		r.Expect("0 0", r.Acked(), r.Counts().Counters.DeadLettered)
		database.Heal()
		r.After(time.Minute)
		r.Expect("1 1", r.Acked(), r.Counts().Counters.DeadLettered)
	})
}
