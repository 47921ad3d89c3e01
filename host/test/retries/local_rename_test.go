// SPDX-License-Identifier: Apache-2.0

package retries_test

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/host/internal/testkit/rig"
	"github.com/longshore-go/longshore/host/localretry"
)

func TestRunningHostHoldsTheKeysOfRetriesThatAreMovedToIt(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := rig.NewLocal(t, rig.AcksOnly(), true)
		old := func(payload string) localretry.Entry {
			m := core.Message{Payload: []byte(payload), Headers: core.Headers{{Name: "partition-key", Value: []byte("a")}}}
			return localretry.Entry{Endpoint: "in", Subscription: "old", OrderKey: "a", Message: m, Due: time.Now().Add(time.Minute)}
		}
		r.Store.Check(r.Store.J.WriteLocal(t.Context(), localretry.Batch{Add: []localretry.Entry{old("a1"), old("a2")}}))
		r.Start(rig.FailsAsNamed, host.ByKey(), host.KeepOrder(), rig.Every(time.Minute))
		r.Expect("[] 1", r.After(10*time.Second), len(r.Log.Lines("subscription=old", "count=2", "longshore retries move")))

		moved, err := r.Store.Move(t.Context(), core.Destination{Endpoint: "in", Name: "old"}, core.Destination{Endpoint: "in", Name: "orders"})
		r.Expect("2 0 <nil> []", moved.Retries, moved.DeadLetters, err, r.After(time.Second))
		r.Send("a3", "b1")
		r.Expect("[b1#1@11s a1#1@1m0s a2#1@1m0s a3#1@1m0s] 0", r.After(time.Minute), r.Health().Orphaned)
	})
}
