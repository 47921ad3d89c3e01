// SPDX-License-Identifier: Apache-2.0

package host_test

import (
	"context"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/host/hosttest"
	"github.com/longshore-go/longshore/host/internal/testkit/memjournal"
)

func TestRedeliveryOfAGivenUpMessageDoesNotOverwriteALaterOne(t *testing.T) {
	for name, tt := range map[string]struct {
		failure error
		rules   []host.Rule
	}{
		"MaxAttempts": {errBroken, []host.Rule{host.MaxAttempts(2)}},
		"MaxElapsed":  {errBroken, []host.Rule{host.MaxElapsed(5 * time.Second), every(time.Second)}},
		"SnoozeLimit": {host.Snooze(time.Second, errBroken), []host.Rule{host.MaxAttempts(1), host.SnoozeLimit(2, time.Hour)}},
		"no retries":  {errBroken, nil},
		"DeadLetter":  {host.DeadLetter(errBroken), nil},
		"AsAck":       {errBroken, []host.Rule{host.OnError(host.Is(errBroken), host.AsAck)}},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				r := newLocalRig(t, hosttest.Queue(), false)
				r.wrap = memjournal.New().Open("a", new(blocker).failing("", nil))
				var row atomic.Value
				var fixed atomic.Bool
				r.start(func(ctx context.Context, m *rawMessage) error {
					version := string(m.Value)
					if version == "a1" && !fixed.Load() {
						return tt.failure
					}
					memjournal.OnCommit(ctx, func() { row.Store(version) })
					return nil
				}, append(tt.rules, host.Inbox(), host.ByKey(), host.KeepOrder(), host.StoreDeadLetters())...)
				r.broker.FailVerdicts("orders", 2)
				r.send("a1", "a2")
				r.after(time.Minute)
				r.expect("a2", row.Load())

				fixed.Store(true)
				r.expect("2", r.broker.TakeBack("orders"))
				r.expect("[] a2", r.after(time.Minute), row.Load())
			})
		})
	}
}

func TestMessageIsNotGivenUpBeforeTheInboxHasMarkedIt(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r, database := newLocalRig(t, hosttest.Queue(), false), new(blocker)
		r.wrap = memjournal.New().Open("a", database.failing(memjournal.CallCommitInbox, errBroken))
		database.Store(true)
		r.start(func(context.Context, *rawMessage) error { return errBroken },
			host.Inbox(), host.ByKey(), host.KeepOrder(), host.MaxAttempts(1), host.StoreDeadLetters())
		r.send("a1")
		r.after(10 * time.Minute)
		r.expect("0 0", r.acked(), r.health().Counters.DeadLettered)
		database.heal()
		r.after(time.Minute)
		r.expect("1 1", r.acked(), r.health().Counters.DeadLettered)
	})
}
