// SPDX-License-Identifier: Apache-2.0

package publishing_test

import (
	"cmp"
	"context"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/host/hosttest"
	"github.com/longshore-go/longshore/host/internal/codec/schemacodec"
	"github.com/longshore-go/longshore/host/internal/testkit/memjournal"
	"github.com/longshore-go/longshore/host/internal/testkit/rig"
)

// endlessWait describes one way for a message to stay stuck until an operator acts. The table in
// docs/guides/on-call.md documents the same cases.
type endlessWait struct {
	source    func() core.Capabilities // returns the source's capabilities; nil selects a Kafka-like source
	noJournal bool
	lossy     bool
	rules     []host.Rule
	begin     func(*waitRig)
	handle    stuckHandler // handles the stuck messages
	publishes bool         // the stuck message is a publish to "next", not a handler call

	crowd        int    // how many stuck messages beginCrowdedWait sends; 1,200 by default
	stops        string // the expected result of waitRig.stopped with one stuck message; "" if nothing is blocked
	crowdStops   string // if set, replaces the field stops in the test with many stuck messages
	crowdReports string // text that the status must contain with many stuck messages
	shows        string // the status that an operator sees with one stuck message

	release func(*waitRig) // the operator action that gets the message handled or published
	remove  func(*waitRig) // deletes the message from the journal; nil if it is not stored there
}

const (
	itsSubscription = "its subscription"
	itsRetries      = "its subscription's retries"
)

var endlessWaits = map[string]endlessWait{
	"retry in the journal": {
		rules: hourly(host.LocalRetries()), handle: returning(rig.ErrBroken),
		shows:   "1 waiting in the journal",
		release: (*waitRig).fixAndRunNow, remove: (*waitRig).cancel,
	},
	"retry in memory": {
		noJournal: true, rules: hourly(host.LocalRetries()), handle: returning(rig.ErrBroken),
		crowdStops: itsSubscription, crowdReports: "waiting retries fill the window",
		shows:   "1 waiting in memory",
		release: (*waitRig).fixAndRestart,
	},
	"retry at the broker": {
		source: hosttest.NATS, rules: hourly(), handle: returning(rig.ErrBroken),
		shows: "nothing", // TestRetryOutsideTheJournalIsLoggedAndEndsWithItsAttempts checks the log instead
	},
	"delayed copy in the journal": {
		source: hosttest.Queue, rules: hourly(host.RetryTo(rig.Dest("in", "orders"))), handle: returning(rig.ErrBroken),
		shows:   "1 waiting in the journal",
		release: (*waitRig).fixAndRunNow, remove: (*waitRig).cancel,
	},
	"delayed copy in memory": {
		source: hosttest.Queue, noJournal: true, lossy: true, rules: hourly(), handle: returning(rig.ErrBroken),
		shows: "1 waiting in memory",
	},
	"key behind a retry": {
		rules: hourly(host.ByKey(), host.KeepOrder()), handle: returning(rig.ErrBroken),
		shows:   "1 held key; 1 waiting in the journal",
		release: (*waitRig).fixAndRunNow, remove: (*waitRig).cancel,
	},
	"key behind a dead letter": {
		rules:   hourly(host.ByKey(), host.KeepOrder(host.HoldOnDeadLetter()), host.StoreDeadLetters()),
		handle:  returning(host.DeadLetter(rig.ErrBroken)),
		shows:   "1 held key; 1 dead letter",
		release: (*waitRig).fixAndReplay, remove: (*waitRig).deleteDeadLetter,
	},
	"snooze": {
		rules: hourly(host.LocalRetries()), handle: returning(host.Snooze(time.Hour, rig.ErrBroken)),
		crowdStops: itsSubscription, crowdReports: "snoozed messages fill the window",
		shows:   "1 snoozed",
		release: (*waitRig).fixAndRestart,
	},
	"key behind a snooze": {
		rules: hourly(host.ByKey(), host.KeepOrder()), handle: returning(host.Snooze(time.Hour, rig.ErrBroken)),
		crowdStops: itsSubscription, crowdReports: "snoozed messages fill the window",
		shows:   "1 snoozed; 1 held key",
		release: (*waitRig).fixAndRestart,
	},
	"schema registry outage": {
		rules: hourly(host.LocalRetries()), handle: returning(schemacodec.ErrUnavailable),
		crowdStops: itsSubscription, crowdReports: "snoozed messages fill the window",
		shows:   "1 snoozed", // a stall is reported too; see TestRegistryOutageIsAStallAndCostsNoAttempt
		release: (*waitRig).fixCause,
	},
	"stored retry in an outage": {
		rules: hourly(host.LocalRetries()), handle: failingOnceThen(schemacodec.ErrUnavailable),
		crowd: 2100, crowdStops: itsRetries, crowdReports: "2048 snoozed",
		shows:   "1 snoozed; 1 running in the journal",
		release: (*waitRig).fixCause, remove: (*waitRig).pauseAndCancel,
	},
	"scheduled message": {
		rules: hourly(host.LocalRetries()), handle: scheduling(time.Hour), publishes: true,
		shows:   "1 scheduled in the journal",
		release: (*waitRig).fixAndRunNow, remove: (*waitRig).cancel,
	},
	"scheduled message for a full destination": {
		rules: hourly(host.LocalRetries()), begin: breaking("full"), handle: scheduling(time.Second), publishes: true,
		shows:   "stalled by the destination; 1 publishing in the journal",
		release: (*waitRig).fixCause, remove: (*waitRig).cancelBetweenTries,
	},
	"dead letter for a silent destination": {
		rules: hourly(host.LocalRetries(), deadLetterToNext), begin: breaking("silent"), handle: returning(host.DeadLetter(rig.ErrBroken)), publishes: true,
		shows:   "stalled by the destination; 1 publishing in the journal",
		release: (*waitRig).fixCause, remove: (*waitRig).cancelBetweenTries,
	},
	"dead letter for a missing destination": {
		rules: hourly(host.LocalRetries(), deadLetterToNext), begin: breaking("missing"), handle: returning(host.DeadLetter(rig.ErrBroken)), publishes: true,
		shows:   "stalled by the destination; 1 parked in the journal",
		release: (*waitRig).fixAndRunNow, remove: (*waitRig).cancel,
	},
	"dead letter for a missing destination, without a journal": {
		noJournal: true,
		rules:     hourly(host.LocalRetries(), deadLetterToNext), begin: breaking("missing"), handle: returning(host.DeadLetter(rig.ErrBroken)), publishes: true,
		crowdStops: itsSubscription, crowdReports: "stalled by the destination",
		shows:   "stalled by the destination",
		release: (*waitRig).fixCause,
	},
	"failing journal": {
		rules: []host.Rule{host.LocalRetries(), host.MaxAttempts(9), rig.Every(time.Second)}, begin: fillDisk, handle: returning(rig.ErrBroken),
		stops: itsRetries, crowdStops: itsSubscription, crowdReports: "stalled by the journal",
		shows:   "stalled by the journal",
		release: (*waitRig).fixCause,
	},
	"pause": {
		rules: hourly(host.LocalRetries()), begin: pause,
		stops: itsSubscription, crowdReports: "paused",
		shows:   "paused",
		release: (*waitRig).fixCause,
	},
	"open circuit breaker": {
		rules:  hourly(host.LocalRetries(), host.CircuitBreaker(host.Circuit{Share: 1, Of: 1, Pause: time.Hour, Longest: time.Hour})),
		handle: returning(rig.ErrBroken),
		stops:  itsSubscription, crowdReports: "its circuit breaker is open",
		shows: "tripped; its circuit breaker is open; 1 waiting in the journal",
		release: func(r *waitRig) {
			r.fixAndRunNow()
			r.fixAndRestart()
		},
		remove: (*waitRig).cancel,
	},
	"stored retry behind a rate limit": {
		rules: hourly(host.LocalRetries(), host.RateLimit(0.001, 1)), handle: failingOnceThen(nil),
		stops:   itsSubscription,
		shows:   "1 running in the journal",
		release: (*waitRig).fixAndRestart, remove: (*waitRig).pauseAndCancel,
	},
	"hung handler": {
		rules: hourly(host.LocalRetries(), host.Workers(2)), handle: hanging,
		crowdStops: itsSubscription, crowdReports: "a long handler",
		shows:   "a long handler",
		release: (*waitRig).fixAndRestart,
	},
	"broker that is down": {
		rules: hourly(host.LocalRetries()), begin: takeOutDown, handle: scheduling(time.Second), publishes: true,
		stops: "scheduled messages", crowdReports: "stalled by the broker",
		shows:   "stalled by the broker; 1 scheduled in the journal",
		release: (*waitRig).fixCause, remove: (*waitRig).cancel,
	},
}

var deadLetterToNext = host.DeadLetterTo(rig.Dest("out", "next"))

// hourly returns rules that retry after an hour.
func hourly(more ...host.Rule) []host.Rule {
	return append(more, host.MaxAttempts(9), rig.Every(time.Hour))
}

type stuckHandler = func(context.Context, *waitRig, *rig.RawMessage) error

func returning(err error) stuckHandler {
	return func(context.Context, *waitRig, *rig.RawMessage) error { return err }
}

func failingOnceThen(err error) stuckHandler {
	return func(_ context.Context, _ *waitRig, m *rig.RawMessage) error {
		if m.Attempt() == 1 {
			return host.RetryAfter(time.Second, rig.ErrBroken)
		}
		return err
	}
}

func scheduling(delay time.Duration) stuckHandler {
	return func(ctx context.Context, r *waitRig, m *rig.RawMessage) error {
		_, err := r.next.PublishAsync(ctx, m.Value, host.WithDelay(delay))
		return err
	}
}

func hanging(ctx context.Context, _ *waitRig, _ *rig.RawMessage) error {
	<-ctx.Done()
	return ctx.Err()
}

func breaking(kind string) func(*waitRig) {
	return func(r *waitRig) { r.heal = rig.DestinationFaults[kind](r.out) }
}

func fillDisk(r *waitRig) {
	r.diskFull.Store(true)
	r.heal = r.diskFull.Heal
}

func pause(r *waitRig) {
	r.Sub.Pause()
	r.heal = r.Sub.Resume
}

func takeOutDown(r *waitRig) {
	r.out.Down()
	r.heal = r.out.Up
}

func forEachWait(t *testing.T, applies func(endlessWait) bool, test func(*testing.T, endlessWait)) {
	for name, w := range endlessWaits {
		if applies == nil || applies(w) {
			t.Run(name, func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) { test(t, w) })
			})
		}
	}
}

func TestWaitingMessageIsVisibleAndStopsOnlyWhatItMust(t *testing.T) {
	forEachWait(t, nil, func(t *testing.T, w endlessWait) {
		r := beginWait(t, w)
		r.Expect(w.shows, r.shown())
		r.Expect(cmp.Or(w.stops, "nothing"), r.stopped())
	})
}

func TestOperatorCanReleaseAWaitingMessage(t *testing.T) {
	forEachWait(t, func(w endlessWait) bool { return w.release != nil }, func(t *testing.T, w endlessWait) {
		r := beginWait(t, w)
		w.release(r)
		r.After(time.Minute)
		r.Expect("true nothing", r.arrived(), r.shown())
	})
}

func TestOperatorCanRemoveAStoredMessage(t *testing.T) {
	forEachWait(t, func(w endlessWait) bool { return w.remove != nil }, func(t *testing.T, w endlessWait) {
		r := beginWait(t, w)
		w.remove(r)
		r.After(time.Second)
		r.Expect("[] []", r.entries(), r.DeadLetters())
		r.fixAndRestart()
		r.After(time.Minute)
		r.Expect("nothing", r.shown())
	})
}

func TestSnoozesThatFillTheWindowAreLogged(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := beginCrowdedWait(t, endlessWaits["snooze"])
		r.Expect("1 true", len(r.Log.Lines("L-FULL", "snoozed messages")), r.Ready())
	})
}

func TestPauseKeepsTheKeyOrderOfRetriesThatItReturnsToTheJournal(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := rig.NewLocal(t, hosttest.Kafka(), true)
		r.Start(func(_ context.Context, m *rig.RawMessage) error {
			switch {
			case string(m.Value) != "a1", time.Since(r.Began) >= time.Minute:
				return nil
			case m.Attempt() == 1:
				return host.RetryAfter(time.Second, rig.ErrBroken)
			default:
				return host.Snooze(time.Hour, rig.ErrBroken)
			}
		}, hourly(host.Workers(4), host.ByKey(), host.KeepOrder())...)
		r.Send("a1", "a2")
		r.Expect("[a1#1@0s a1#2@1s]", r.After(30*time.Second))
		r.Send("a3")
		r.Sub.Pause()
		r.After(30 * time.Second)
		r.Sub.Resume()
		r.Send("a4")
		var order []string
		for _, run := range r.After(time.Minute) {
			order = append(order, strings.Split(run, "@")[0])
		}
		r.Expect("[a1#2 a2#1 a3#1 a4#1]", order)
	})
}

// Operator commands cannot reach retries outside the journal, but the attempt limit ends them.
func TestRetryOutsideTheJournalIsLoggedAndEndsWithItsAttempts(t *testing.T) {
	for _, name := range []string{"retry at the broker", "delayed copy in memory"} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				w := endlessWaits[name]
				w.noJournal, w.rules = true, hourly(deadLetterToNext)
				r := beginWait(t, w)
				r.Expect("1", len(r.Log.Lines("L-ERR", "message_id=", rig.ErrBroken.Error())))
				r.After(8 * time.Hour)
				r.Expect("1 nothing", len(r.out.Published("next")), r.shown())
			})
		})
	}
}

func TestUnconfirmedOwnershipStopsOnlySubscriptionsThatKeepOrder(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		q, s := rig.NewFrozenQueues(), rig.NewService(t)
		q.Source.Order = core.OrderTotal
		q.Unconfirmed.Store(true)
		in := s.Endpoint("in", host.Plugin{InProcess: q}, nil)
		host.Handle(in.Subscription("orders"), rig.Acks, host.ByKey(), host.KeepOrder(), host.MaxAttempts(2))
		host.Handle(in.Subscription("other"), rig.Acks)
		s.Serve(t)
		q.Put("orders", "1")
		q.Put("other", "1")
		time.Sleep(time.Minute)
		if ordered, other := q.Verdicts("orders"), q.Verdicts("other"); len(ordered) != 0 || len(other) != 1 {
			t.Errorf("got the verdicts %q and %q, want one for the other subscription only", ordered, other)
		}
	})
}

// The publish is in flight when the replica can no longer confirm that it owns the partition. The
// host notices only later that the destination does not answer.
func TestPublishToASilentDestinationMovesToTheJournalAfterALapseOfOwnership(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		q := rig.NewFrozenQueues()
		q.Source.Order = core.OrderTotal
		q.SilentUntil = map[string]time.Time{"next": time.Now().Add(time.Hour)}
		s := rig.NewService(t, host.WithJournal(memjournal.New().Open("only", nil)))
		in := s.Endpoint("in", host.Plugin{InProcess: q}, nil)
		host.Handle(in.Subscription("orders"), func(context.Context, *rig.RawMessage) error {
			time.Sleep(15 * time.Second)
			return nil
		}, host.ByKey(), host.KeepOrder(), host.MaxAttempts(2), host.Forward(in.To("next")))
		s.Serve(t)
		q.Take(core.Message{Name: "orders", Headers: core.Headers{{Name: "partition-key", Value: []byte("a")}}}, nil)
		time.Sleep(time.Second)
		q.Unconfirmed.Store(true)
		time.Sleep(15 * time.Second)
		q.Unconfirmed.Heal()
		time.Sleep(3 * time.Minute)
		if got := s.Health().Endpoints[0].Subscriptions[0].Counters; got.InWork != 0 {
			t.Errorf("the message is still in flight: %+v, with the verdicts %q", got, q.Verdicts("orders"))
		}
	})
}
