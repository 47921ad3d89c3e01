// SPDX-License-Identifier: Apache-2.0

//go:build !race

// These tests put thousands of messages in a journal, which the race detector makes many times slower.

package host_test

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
	"github.com/longshore-go/longshore/host/journal"
	"github.com/longshore-go/longshore/host/localretry"
)

func TestManyWaitingMessagesStopOnlyWhatTheyMustAndHealthSaysWhy(t *testing.T) {
	forEachWait(t, nil, func(t *testing.T, w endlessWait) {
		r := beginCrowdedWait(t, w)
		// Retries that never finish are claimed as slowly as ten a second, depending on the scheduler.
		for time.Since(r.began) < 5*time.Minute && !strings.Contains(r.shown(), w.crowdReports) {
			r.after(10 * time.Second)
		}
		r.expect(cmp.Or(w.crowdStops, w.stops, "nothing"), r.stopped())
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
		r.send(failing...)
		r.after(75 * time.Second)
		stored := r.Health().Waiting
		r.expect("true true", stored >= settlement.MaxBacklog && stored < total, strings.HasPrefix(r.health().Reason, "reading has stopped"))
		r.expect("1 true", len(r.log.lines("WARN", "L-FULL", "deleted")), r.Health().Ready)

		stopAtOnce(t, r.service)
		r.start()
		r.after(45 * time.Second)
		r.expect(fmt.Sprint(stored, true), r.Health().Waiting, strings.HasPrefix(r.health().Reason, "reading has stopped"))

		r.broker.Heal("deleted")
		r.after(time.Minute)
		r.expect(fmt.Sprint(total, ` 0 ""`), len(r.published("deleted")), r.Health().Waiting, fmt.Sprintf("%q", r.health().Reason))
	})
}

func TestMessagesBehindABlockedKeyCountTowardsTheBound(t *testing.T) {
	const total = settlement.MaxBacklog + 2500
	synctest.Test(t, func(t *testing.T) {
		r := newTwoTopics(t, hosttest.Kafka())
		r.start(host.ByKey(), host.KeepOrder())
		r.send("a!")
		r.send(slices.Repeat([]string{"a"}, total)...)
		r.after(75 * time.Second)
		stored := r.Health().Waiting
		r.expect("true true", stored >= settlement.MaxBacklog && stored < total, strings.HasPrefix(r.health().Reason, "reading has stopped"))
	})
}

// storeOthers puts n retries of the subscription in the journal, which are not due for a day.
func (r *twoTopics) storeOthers(n int, key string) {
	other := localretry.Entry{Endpoint: "in", Subscription: "orders", OrderKey: key, Due: time.Now().Add(24 * time.Hour)}
	r.store.check(r.store.j.WriteLocal(r.t.Context(), localretry.Batch{Add: slices.Repeat([]localretry.Entry{other}, n)}))
}

func TestMessagesThatWereBlockedBeforeTheOutageDoNotStopReading(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newTwoTopics(t, hosttest.Kafka())
		r.storeOthers(settlement.MaxBacklog+1, "z")
		r.start(host.ByKey(), host.KeepOrder())
		r.send("a!")
		r.after(75 * time.Second)
		r.send("b")
		r.expect("2 [b]", r.acked(), r.published("healthy"))
	})
}

func TestCancellingPartOfAFullBacklogResumesReading(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newTwoTopics(t, hosttest.Queue())
		r.start()
		failing, _ := numbered(settlement.MaxBacklog, 1)
		r.send(failing...)
		r.after(80 * time.Second)
		r.send("b")
		r.after(time.Second)
		r.expect("[]", r.published("healthy"))

		r.storeOthers(2, "") // so that the journal's total does not fall
		cancelled, err := r.store.Cancel(t.Context(), journal.Filter{IDs: []string{r.stored()[0].ID}})
		r.expect("1 <nil>", cancelled.Changed, err)
		r.after(45 * time.Second)
		r.expect("[b]", r.published("healthy"))
	})
}
