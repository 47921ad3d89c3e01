// SPDX-License-Identifier: Apache-2.0

package retries_test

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
	"github.com/longshore-go/longshore/host/internal/testkit/rig"
	"github.com/longshore-go/longshore/host/journal"
)

func replayOne(s *rig.LetterStore, id int) {
	_, err := s.RequestReplay(s.T.Context(), journal.DeadLetterFilter{IDs: []string{strconv.Itoa(id)}}, dlq.ReplayOptions{})
	s.Check(err)
}

func findReplay(s *rig.LetterStore, id string) dlq.Replay {
	r, err := s.Replay(s.T.Context(), id)
	s.Check(err)
	return r
}

func failsUnlessFixed(_ context.Context, m *rig.RawMessage) error {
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
				store, began := rig.NewLetterStore(t, 2), time.Now()
				store.Check(store.EditDeadLetter(t.Context(), "2", nil, []byte("fixed")))
				replayOne(store, 1)
				replayOne(store, 2)
				s := store.Serve(rig.NewQueues(), failsUnlessFixed, slices.Concat(slowRetries, rules)...)
				time.Sleep(time.Second)
				r := findReplay(store, "1")
				store.Expect("running 1 10m0s attempt 1, then done", r.State, r.Waiting, r.Due.Sub(began), r.Error+", then", findReplay(store, "2").State)
				time.Sleep(10 * time.Minute)
				r = findReplay(store, "1")
				store.Expect("1 1h10m0s attempt 2", r.Waiting, r.Due.Sub(began), r.Error)
				rig.StopAtOnce(t, s)
				r = findReplay(store, "1")
				store.Expect("running 1 0 true", r.State, r.Pending, r.Waiting, r.Due.IsZero())
			})
		})
	}
}

func TestAtMost64ReplaysOfASubscriptionWait(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		store := rig.NewLetterStore(t, 65)
		for id := range 65 {
			replayOne(store, id+1)
		}
		crashed := dlq.Progress{Checkpoint: &dlq.Checkpoint{}, Waiting: 1}
		store.Check(store.J.RecordReplay(t.Context(), "65", crashed))
		store.Serve(rig.NewQueues(), failsUnlessFixed, slowRetries...)
		time.Sleep(time.Second)
		store.Expect("1 0", findReplay(store, "64").Waiting, findReplay(store, "65").Waiting)
		store.Check(store.CancelReplay(t.Context(), "1"))
		time.Sleep(2 * time.Second)
		store.Expect("1", findReplay(store, "65").Waiting)
	})
}

func TestEditedLetterIsLoggedUnderItsFirstID(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		q, store := rig.NewQueues(), rig.NewLetterStore(t, 0)
		q.Put("orders", "one")
		s := store.Serve(q, failsUnlessFixed, host.MaxAttempts(1))
		time.Sleep(time.Second)
		l := store.Letters()[0]
		store.Check(store.EditDeadLetter(t.Context(), l.ID, nil, []byte("two")))
		store.ReplayAll(dlq.ReplayOptions{})
		store.Expect("done succeeded=0 failed=1 stored=1", store.After(2*time.Second))
		store.Expect("2 one", len(s.Log.Lines("L-ERR", "message_id="+l.MessageID+" ")), string(store.Letters()[0].Original.Payload))
	})
}
