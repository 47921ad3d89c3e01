// SPDX-License-Identifier: Apache-2.0

package publishing_test

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/host/hosttest"
	"github.com/longshore-go/longshore/host/internal/store/schedule"
	"github.com/longshore-go/longshore/host/internal/testkit/memjournal"
	"github.com/longshore-go/longshore/host/internal/testkit/rig"
	"github.com/longshore-go/longshore/host/journaltype"
)

// scheduleRig is a host on a shared journal, with a publisher to "later".
type scheduleRig struct {
	*rig.Local
	db    *memjournal.Database
	later *host.Publisher[[]byte]
}

func newScheduleRig(t *testing.T, link memjournal.Link) *scheduleRig {
	r := &scheduleRig{Local: rig.NewLocal(t, rig.AcksOnly(), false), db: memjournal.New()}
	r.Wrap = r.db.Open("a", link)
	r.Opts = []host.Option{host.WithConnectLimit(time.Hour)}
	return r
}

// serve starts the host. Its callback gets the subscription, and the Publishes rule that the handler needs.
func (r *scheduleRig) serve(register func(*host.Subscription, host.Rule)) *scheduleRig {
	sub := r.Declare()
	r.later = host.To[[]byte](r.Host, r.In.To("later"))
	register(sub, host.Publishes(r.later))
	r.Launch(r.T)
	synctest.Wait()
	return r
}

func (r *scheduleRig) handle(h host.Handler[[]byte], rules ...host.Rule) *scheduleRig {
	return r.serve(func(sub *host.Subscription, publishes host.Rule) { host.Handle(sub, h, append(rules, publishes)...) })
}

func namedIn(name string, delay time.Duration) []host.SendOption {
	return []host.SendOption{host.WithScheduleName(name), host.WithSendAt(time.Now().Add(delay))}
}

func (r *scheduleRig) schedule(payload, name string, delay time.Duration) {
	r.T.Helper()
	if _, err := r.later.Publish(r.T.Context(), []byte(payload), namedIn(name, delay)...); err != nil {
		r.T.Fatal(err)
	}
}

func (r *scheduleRig) cancel(name string) bool {
	r.T.Helper()
	cancelled, err := r.CancelScheduled(r.T.Context(), name)
	if err != nil {
		r.T.Fatal(err)
	}
	return cancelled
}

func (r *scheduleRig) sentAfter(d time.Duration) []hosttest.Message {
	r.After(d)
	return r.Broker.Published("later")
}

func (r *scheduleRig) deliver(payloads ...string) {
	for _, p := range payloads {
		r.Broker.Deliver("orders", hosttest.Text(p).With(core.IDHeader, p))
	}
	synctest.Wait()
}

// holdName locks a schedule name. It cancels the name in a transaction that stays open until end() is called.
func (r *scheduleRig) holdName(name string) (end func(error)) {
	result := make(chan error)
	go r.db.Transact(func(tx host.Tx) error {
		_, err := host.CancelScheduledTx(r.T.Context(), tx, name)
		return errors.Join(err, <-result)
	})
	synctest.Wait()
	return func(err error) { result <- err }
}

func TestNamedMessageWaitsInSQLiteWhereItCanBeReplacedAndCancelled(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newScheduleRig(t, nil)
		r.Wrap = rig.OpenSQLite(t)
		r.Broker.Destination("later", core.Publishing{Headers: core.HeadersNativeText, MaxDelay: time.Hour})
		r.handle(rig.Acks)
		r.schedule("replaced", "a", time.Second)
		r.schedule("kept", "a", 10*time.Second)
		r.schedule("cancelled", "b", time.Second)
		r.Expect("true false false", r.cancel("b"), r.cancel("b"), r.cancel("unknown"))

		r.ShutDown(t)
		r.handle(rig.Acks)
		r.After(time.Until(r.Began.Add(10*time.Second)) - 1)
		r.Expect("[] 1 0", r.sentAfter(0), r.Health().Scheduled, r.Health().Waiting)
		sent := r.sentAfter(50 * time.Millisecond)
		r.Expect(`["kept"] false`, sent, r.cancel("a"))
		r.Expect("0s true", sent[0].Delay, sent[0].Header(core.IDHeader) != "")
	})
}

func TestDueMessageCanBeCancelledUntilTheBrokerIsBack(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newScheduleRig(t, nil).handle(rig.Acks)
		r.schedule("cancelled", "a", time.Second)
		r.Broker.Down()
		synctest.Wait()
		r.schedule("kept", "b", -time.Hour)
		r.After(5 * time.Minute)
		r.Expect("true", r.cancel("a"))
		r.Broker.Up()
		r.Expect(`["kept"]`, r.sentAfter(time.Minute))
	})
}

func TestLockedNameIsShownAndHoldsUpNoOther(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newScheduleRig(t, nil).handle(rig.Acks)
		r.schedule("locked", "a", time.Second)
		end := r.holdName("a")
		var err error
		var cancelling sync.WaitGroup
		cancelling.Go(func() { _, err = r.CancelScheduled(t.Context(), "a") })
		r.schedule("other", "b", 2*time.Second)
		r.Expect(`["other"]`, r.sentAfter(3*time.Second))

		cancelling.Wait()
		r.Expect("true", strings.Contains(fmt.Sprint(err), "an open transaction has scheduled or cancelled the same name"))
		r.After(time.Minute)
		stalls := r.Health().Stalls
		r.Expect("1 true", len(stalls), strings.Contains(fmt.Sprint(stalls), "an open transaction has locked it"))

		end(rig.ErrBroken)
		r.Expect(`["other" "locked"]`, r.sentAfter(time.Second))
		r.After(10 * time.Second)
		r.Expect("[]", r.Health().Stalls)
	})
}

func TestChangesToALockedNameKeepTheirOrder(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newScheduleRig(t, nil).handle(rig.Acks)
		end := r.holdName("a")
		for i := range 20 {
			if _, err := r.later.PublishAsync(t.Context(), fmt.Append(nil, i), namedIn(string("ab"[i%2]), time.Minute)...); err != nil {
				t.Fatal(err)
			}
			r.After(time.Duration(i%3) * 30 * time.Millisecond)
		}
		end(nil)
		r.Expect(`["18" "19"]`, r.sentAfter(2*time.Minute))
	})
}

func TestCancelWhoseReplyIsLostReturnsAnErrorInsteadOfAWrongAnswer(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var lose rig.Blocker
		r := newScheduleRig(t, func(_ context.Context, call memjournal.Call, transact func()) error {
			transact()
			if call == memjournal.CallWriteNamed && lose.Swap(false) {
				return rig.ErrBroken
			}
			return nil
		}).handle(rig.Acks)
		r.schedule("x", "a", time.Second)
		lose.Store(true)
		_, err := r.CancelScheduled(t.Context(), "a")
		r.Expect("true", errors.Is(err, rig.ErrBroken))
	})
}

func TestFailedHandlerSchedulesNothingAndCancelsOnlyWithoutTheInbox(t *testing.T) {
	for want, rules := range map[string][]host.Rule{`[]`: nil, `["earlier"]`: {host.Inbox()}} {
		synctest.Test(t, func(t *testing.T) {
			r, answer := newScheduleRig(t, nil), false
			r.handle(func(_ context.Context, m *rig.RawMessage) (err error) {
				answer, err = host.CancelScheduledWith(m, "a")
				return host.Drop(errors.Join(err, r.later.PublishWith(m, m.Value, namedIn("b", 0)...), rig.ErrBroken))
			}, rules...)
			r.schedule("earlier", "a", time.Second)
			r.deliver("x")
			r.Expect(want+" true", r.sentAfter(time.Minute), answer)
		})
	}
}

func TestHandlerReplacesAndCancelsWhatItsBatchHasJustScheduled(t *testing.T) {
	for _, rules := range [][]host.Rule{nil, {host.Inbox()}} {
		synctest.Test(t, func(t *testing.T) {
			r := newScheduleRig(t, nil)
			var answers []bool
			r.serve(func(sub *host.Subscription, publishes host.Rule) {
				host.HandleBatch(sub, 7, time.Second, func(_ context.Context, ms []*rig.RawMessage) (errs []error) {
					for _, m := range ms {
						name := string(m.Value[1:2])
						if m.Value[0] == '+' {
							errs = append(errs, r.later.PublishWith(m, m.Value, namedIn(name, time.Second)...))
							continue
						}
						found, err := host.CancelScheduledWith(m, name)
						answers, errs = append(answers, found), append(errs, err)
					}
					return errs
				}, append(rules, publishes)...)
			})
			r.deliver("+a1", "+a2", "+b1", "-b1", "-b2", "+c1", "-c1")
			r.Expect(`["+a2"] [true false true]`, r.sentAfter(time.Minute), answers)
		})
	}
}

func TestLockedNameDoesNotDelayTheOtherMessagesOfItsBatch(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newScheduleRig(t, nil)
		r.serve(func(sub *host.Subscription, publishes host.Rule) {
			host.HandleBatch(sub, 2, time.Second, func(_ context.Context, ms []*rig.RawMessage) (errs []error) {
				for _, m := range ms {
					errs = append(errs, r.later.PublishWith(m, m.Value, namedIn(string(m.Value), 0)...))
				}
				return errs
			}, publishes)
		})
		end := r.holdName("a")
		r.deliver("a", "b")
		r.Expect(`["b"] 0`, r.sentAfter(2*time.Second), r.Acked())
		end(nil)
		r.Expect(`["b" "a"] 2`, r.sentAfter(time.Second), r.Acked())
	})
}

// unclaimable is a journal that fails to claim scheduled messages that have a name.
type unclaimable struct{ *memjournal.Journal }

type failingClaims struct{ schedule.Store }

func (j unclaimable) Schedule() schedule.Store { return failingClaims{j.Journal.Schedule()} }

func (failingClaims) Claim(context.Context, journaltype.JournalClaim) ([]journaltype.JournalEntry, error) {
	return nil, rig.ErrBroken
}

func TestFailingClaimsOfNamedMessagesAreShownAndHoldUpNoOthers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newScheduleRig(t, nil)
		r.Wrap = unclaimable{r.db.Open("b", nil)}
		r.handle(rig.Acks)
		r.schedule("named", "a", 0)
		_, err := r.later.Publish(t.Context(), []byte("unnamed"), host.WithDelay(5*time.Second))
		r.Expect(`<nil> ["unnamed"]`, err, r.sentAfter(6*time.Second))
		r.After(2 * time.Minute)
		r.Expect("true", strings.Contains(fmt.Sprint(r.Health().Stalls), "cannot claim scheduled messages"))
	})
}

func TestSlowHandlerDoesNotPostponeItsScheduledMessages(t *testing.T) {
	for _, rules := range [][]host.Rule{nil, {host.Inbox()}} {
		synctest.Test(t, func(t *testing.T) {
			r := newScheduleRig(t, nil)
			r.Broker.Destination("later", core.Publishing{Headers: core.HeadersNativeText, MaxDelay: time.Hour})
			at := host.WithSendAt(time.Now().Add(20 * time.Second))
			r.handle(func(_ context.Context, m *rig.RawMessage) error {
				defer time.Sleep(10 * time.Second)
				return errors.Join(r.later.PublishWith(m, m.Value, at), r.later.PublishWith(m, m.Value, at, host.WithScheduleName("a")))
			}, rules...)
			r.deliver("x")
			r.Expect(`[] ["x" "x"]`, r.sentAfter(20*time.Second-1), r.sentAfter(time.Second))
		})
	}
}

func TestHandlerUsesNoAttemptWhileItsScheduleCannotBeWritten(t *testing.T) {
	for _, cancels := range []bool{true, false} {
		synctest.Test(t, func(t *testing.T) {
			var fault rig.Blocker
			r := newScheduleRig(t, fault.Failing(memjournal.CallWriteNamed, rig.ErrBroken))
			r.handle(func(_ context.Context, m *rig.RawMessage) (err error) {
				if cancels {
					_, err = host.CancelScheduledWith(m, "b")
				}
				return errors.Join(err, r.later.PublishWith(m, fmt.Append(nil, m.Attempt()), namedIn("a", 0)...))
			}, host.MaxAttempts(1), host.StoreDeadLetters())
			fault.Store(true)
			r.deliver("x")
			r.Expect("[]", r.sentAfter(2*time.Minute))
			fault.Heal()
			r.Expect(`["1"]`, r.sentAfter(2*time.Minute))
		})
	}
}

func TestMiddlewareCanPostponeANamedMessage(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newScheduleRig(t, nil)
		r.Opts = append(r.Opts, host.WithPublishMiddleware(func(next host.PublishNext) host.PublishNext {
			return func(ctx context.Context, o *host.Outgoing) (host.Receipt, error) {
				o.Delay *= 2
				return next(ctx, o)
			}
		}))
		r.handle(rig.Acks)
		r.schedule("kept", "a", 10*time.Second)
		r.schedule("cancelled", "b", 10*time.Second)
		r.Expect(`[] true ["kept"]`, r.sentAfter(19*time.Second), r.cancel("b"), r.sentAfter(2*time.Second))
	})
}

func TestNamedMessageFromAnotherProgramReachesADestinationWithoutHeaders(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newScheduleRig(t, nil)
		r.Broker.Destination("later", core.Publishing{Headers: core.HeadersNone})
		r.handle(rig.Acks)
		err := r.db.Transact(func(tx host.Tx) error {
			return errors.Join(host.PublishTx(t.Context(), tx, rig.Dest("in", "later"), []byte("x"), namedIn("a", 0)...),
				host.PublishTx(t.Context(), tx, rig.Dest("mistyped", "later"), []byte("y"), namedIn("b", 0)...))
		})
		sent := r.sentAfter(time.Second)
		r.Expect(`<nil> ["x"]`, err, sent)
		r.After(15 * time.Second)
		r.Expect("0 1 1", len(sent[0].Headers), r.Health().Orphaned, len(r.Log.Lines("scheduled messages", "mistyped")))
	})
}

func TestBadScheduleIsRefusedWithItsCause(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, r := t.Context(), newScheduleRig(t, nil).handle(rig.Acks)
		noJournal := newScheduleRig(t, nil)
		noJournal.Wrap = nil
		noJournal.handle(rig.Acks, publishDeadLetters)
		publish := func(r *scheduleRig, opts ...host.SendOption) error {
			_, err := r.later.Publish(ctx, nil, opts...)
			return err
		}
		failure := func(_ bool, err error) error { return err }
		for _, tt := range []struct {
			err  error
			want string
		}{
			{publish(r, host.WithScheduleName("")), "the schedule name is empty"},
			{publish(r, host.WithScheduleName(strings.Repeat("é", 128))), "has 256 bytes, and the limit is 255"},
			{publish(r, host.WithScheduleName("\xff")), "is not UTF-8"},
			{publish(r, host.WithSendAt(time.Time{})), "the time is zero"},
			{publish(r, host.WithSendAt(time.Unix(time.Now().UnixMilli(), 0))), "over 100 years ahead"},
			{publish(r, host.WithScheduleName("a"), host.WithDelay(1<<63-1)), "over 100 years ahead"},
			{publish(r, host.WithScheduleName("a"), host.WithDelay(-1)), "invalid delay"},
			{publish(noJournal, namedIn("a", 0)...), "needs a SQLite or PostgreSQL journal"},
			{failure(noJournal.CancelScheduled(ctx, "a")), "needs a SQLite or PostgreSQL journal"},
			{failure(r.CancelScheduled(ctx, "")), "the schedule name is empty"},
			{failure(host.New(host.WithJournal(r.Wrap)).CancelScheduled(ctx, "a")), "Run"},
			{failure(host.CancelScheduledTx(ctx, nil, "a")), "pass one from the journal's Tx or SQLTx"},
			{host.PublishTx(ctx, struct{ host.Tx }{r.db}, rig.Dest("in", "later"), 1, namedIn("a", 0)...), "cannot schedule or cancel by name"},
			{failure(host.CancelScheduledWith(nil, "a")), "is not being handled"},
		} {
			if !strings.Contains(fmt.Sprint(tt.err), tt.want) {
				t.Errorf("got %v, want %q", tt.err, tt.want)
			}
		}
		r.Expect("[] 0", r.sentAfter(time.Second), len(r.db.Contents().Named))
	})
}
