// SPDX-License-Identifier: Apache-2.0

package host_test

import (
	"context"
	"errors"
	"slices"
	"strconv"
	"testing"
	"testing/synctest"
	"time"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/host/dlq"
	"github.com/longshore-go/longshore/host/journal"
)

func (s *letterStore) replayOne(id int) {
	_, err := s.RequestReplay(s.t.Context(), journal.DeadLetterFilter{IDs: []string{strconv.Itoa(id)}}, dlq.ReplayOptions{})
	s.check(err)
}

func (s *letterStore) replay(id string) dlq.Replay {
	r, err := s.Replay(s.t.Context(), id)
	s.check(err)
	return r
}

func failsUnlessFixed(_ context.Context, m *rawMessage) error {
	if string(m.Value) == "fixed" {
		return nil
	}
	return errors.New("attempt " + strconv.Itoa(int(m.Attempt())))
}

var slowRetries = []host.Rule{host.MaxAttempts(3), host.Backoff(host.Delays(10*time.Minute, time.Hour).Jitter(0))}

func TestWaitingReplayShowsItsErrorAndLetsOthersRun(t *testing.T) {
	oneKey := host.ByKeyFunc(func(core.Message) string { return "k" })
	for name, rules := range map[string][]host.Rule{"unordered": nil, "in order": {host.Workers(2), oneKey, host.LocalRetries(), host.KeepOrder()}} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				store, began := newLetterStore(t, 2), time.Now()
				store.check(store.EditDeadLetter(t.Context(), "2", nil, []byte("fixed")))
				store.replayOne(1)
				store.replayOne(2)
				s := store.serve(newQueues(), failsUnlessFixed, slices.Concat(slowRetries, rules)...)
				time.Sleep(time.Second)
				r := store.replay("1")
				store.expect("running 1 10m0s attempt 1, then done", r.State, r.Waiting, r.Due.Sub(began), r.Error+", then", store.replay("2").State)
				time.Sleep(10 * time.Minute)
				r = store.replay("1")
				store.expect("1 1h10m0s attempt 2", r.Waiting, r.Due.Sub(began), r.Error)
				stopAtOnce(t, s)
				r = store.replay("1")
				store.expect("running 1 0 true", r.State, r.Pending, r.Waiting, r.Due.IsZero())
			})
		})
	}
}

func TestAtMost64ReplaysOfASubscriptionWait(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		store := newLetterStore(t, 65)
		for id := range 65 {
			store.replayOne(id + 1)
		}
		crashed := dlq.Progress{Checkpoint: &dlq.Checkpoint{}, Waiting: 1}
		store.check(store.j.RecordReplay(t.Context(), "65", crashed))
		store.serve(newQueues(), failsUnlessFixed, slowRetries...)
		time.Sleep(time.Second)
		store.expect("1 0", store.replay("64").Waiting, store.replay("65").Waiting)
		store.check(store.CancelReplay(t.Context(), "1"))
		time.Sleep(2 * time.Second)
		store.expect("1", store.replay("65").Waiting)
	})
}

func TestEditedLetterIsLoggedUnderItsFirstID(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		q, store := newQueues(), newLetterStore(t, 0)
		q.put("orders", "one")
		s := store.serve(q, failsUnlessFixed, host.MaxAttempts(1))
		time.Sleep(time.Second)
		l := store.letters()[0]
		store.check(store.EditDeadLetter(t.Context(), l.ID, nil, []byte("two")))
		store.replayAll(dlq.ReplayOptions{})
		store.expect("done succeeded=0 failed=1 stored=1", store.after(2*time.Second))
		store.expect("2 one", len(s.log.lines("L-ERR", "message_id="+l.MessageID+" ")), string(store.letters()[0].Original.Payload))
	})
}
