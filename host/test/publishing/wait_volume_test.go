// SPDX-License-Identifier: Apache-2.0

//go:build !race

// These tests put thousands of messages in a journal, which the race detector makes many times slower.

package publishing_test

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/host/hosttest"
	"github.com/longshore-go/longshore/host/internal/consume/settlement"
	"github.com/longshore-go/longshore/host/internal/testkit/rig"
	"github.com/longshore-go/longshore/host/journal"
	"github.com/longshore-go/longshore/host/localretry"
)

func TestManyWaitingMessagesStopOnlyWhatTheyMustAndHealthSaysWhy(t *testing.T) {
	forEachWait(t, nil, func(t *testing.T, w endlessWait) {
		r := beginCrowdedWait(t, w)
		// Poll for the status, because the host may claim as few as ten of these retries a second.
		for time.Since(r.Began) < 5*time.Minute && !strings.Contains(r.shown(), w.crowdReports) {
			r.After(10 * time.Second)
		}
		r.Expect(cmp.Or(w.crowdStops, w.stops, "nothing"), r.stopped())
		if got := r.shown(); !strings.Contains(got, w.crowdReports) {
			t.Errorf("Health shows %q, want %q", got, w.crowdReports)
		}
	})
}

func TestReadingStopsAtTheBoundOfADestinationEvenAfterARestart(t *testing.T) {
	const total = settlement.MaxBacklog + 2500
	synctest.Test(t, func(t *testing.T) {
		r := newTwoTopics(t, hosttest.Queue())
		r.start()
		failing, _ := numbered(total, 1)
		r.Send(failing...)
		r.After(75 * time.Second)
		stored := r.Health().Waiting
		r.Expect("true true", stored >= settlement.MaxBacklog && stored < total, strings.HasPrefix(r.Counts().Reason, "reading has stopped"))
		r.Expect("1 true", len(r.Log.Lines("WARN", "L-FULL", "deleted")), r.Health().Ready)

		rig.StopAtOnce(t, r.Service)
		r.start()
		r.After(45 * time.Second)
		r.Expect(fmt.Sprint(stored, true), r.Health().Waiting, strings.HasPrefix(r.Counts().Reason, "reading has stopped"))

		r.Broker.Heal("deleted")
		r.After(time.Minute)
		r.Expect(fmt.Sprint(total, ` 0 ""`), len(r.published("deleted")), r.Health().Waiting, fmt.Sprintf("%q", r.Counts().Reason))
	})
}

func TestMessagesBehindABlockedKeyCountTowardsTheBound(t *testing.T) {
	const total = settlement.MaxBacklog + 2500
	synctest.Test(t, func(t *testing.T) {
		r := newTwoTopics(t, hosttest.Kafka())
		r.start(host.ByKey(), host.KeepOrder())
		r.Send("a!")
		r.Send(slices.Repeat([]string{"a"}, total)...)
		r.After(75 * time.Second)
		stored := r.Health().Waiting
		r.Expect("true true", stored >= settlement.MaxBacklog && stored < total, strings.HasPrefix(r.Counts().Reason, "reading has stopped"))
	})
}

// storeOthers puts n retries of the subscription in the journal, which are not due for a day.
func (r *twoTopics) storeOthers(n int, key string) {
	other := localretry.Entry{Endpoint: "in", Subscription: "orders", OrderKey: key, Due: time.Now().Add(24 * time.Hour)}
	r.Store.Check(r.Store.J.WriteLocal(r.T.Context(), localretry.Batch{Add: slices.Repeat([]localretry.Entry{other}, n)}))
}

func TestMessagesThatWereBlockedBeforeTheOutageDoNotStopReading(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newTwoTopics(t, hosttest.Kafka())
		r.storeOthers(settlement.MaxBacklog+1, "z")
		r.start(host.ByKey(), host.KeepOrder())
		r.Send("a!")
		r.After(75 * time.Second)
		r.Send("b")
		r.Expect("2 [b]", r.Acked(), r.published("healthy"))
	})
}

func TestCancellingPartOfAFullBacklogResumesReading(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newTwoTopics(t, hosttest.Queue())
		r.start()
		failing, _ := numbered(settlement.MaxBacklog, 1)
		r.Send(failing...)
		r.After(80 * time.Second)
		r.Send("b")
		r.After(time.Second)
		r.Expect("[]", r.published("healthy"))

		r.storeOthers(2, "") // keeps the journal's total from falling when one message is cancelled
		cancelled, err := r.Store.Cancel(t.Context(), journal.Filter{IDs: []string{r.stored()[0].ID}})
		r.Expect("1 <nil>", cancelled.Changed, err)
		r.After(45 * time.Second)
		r.Expect("[b]", r.published("healthy"))
	})
}
