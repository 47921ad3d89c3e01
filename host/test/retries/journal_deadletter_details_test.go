// SPDX-License-Identifier: Apache-2.0

package retries_test

import (
	"context"
	"errors"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/host/dlq"
	"github.com/longshore-go/longshore/host/internal/testkit/rig"
)

func failWithNoStock(context.Context, *rig.RawMessage) error { return errors.New("no stock") }

func orderWithHeader(name, value string) core.Message {
	return core.Message{Name: "orders", Headers: core.Headers{{Name: name, Value: []byte(value)}}}
}

func TestOriginSurvivesStoredRetriesDiversionAndReplays(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		q, store := rig.NewQueues(), rig.NewLetterStore(t, 0)
		for range 2 {
			q.Take(orderWithHeader("partition-key", "ann"), nil)
		}
		store.Serve(q, failWithNoStock, host.Workers(2), host.ByKey(), host.KeepOrder(), host.MaxAttempts(2), rig.Every(time.Minute))
		time.Sleep(5 * time.Second)
		stats, err := store.LocalStats(t.Context())
		store.Check(err)
		store.Expect("1", stats[0].Held)
		time.Sleep(3 * time.Minute)
		store.ReplayAll(dlq.ReplayOptions{})
		store.Expect("done succeeded=0 failed=2 stored=2", store.After(3*time.Minute))
		store.Expect("number 1 number 2", store.Letters()[0].Origin, store.Letters()[1].Origin)
	})
}

func TestDeadLettersHaveABoundedTypeThatReplaysUpdate(t *testing.T) {
	for _, way := range []string{"stored", "published and collected"} {
		t.Run(way, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				q, store := rig.NewQueues(), rig.NewLetterStore(t, 0)
				s := rig.NewService(t, host.WithJournal(store.J))
				in := rig.Attach(s.Host, "in", q)
				dead := host.StoreDeadLetters()
				if way != "stored" {
					dead = host.DeadLetterTo(in.To("dead"))
					host.CollectDeadLetters(in.Subscription("dead"), nil)
				}
				host.On(host.HandleTypes(in.Subscription("orders"), host.TypeHeader("kind"), host.MaxAttempts(1), dead), "placed", failWithNoStock)
				q.Take(orderWithHeader("kind", "odd\n"+strings.Repeat("x", 1000)), nil)
				s.Launch(t)
				time.Sleep(time.Second)
				l := store.Letters()[0]
				store.Expect("odd x 256 1", l.Type[:5], len(l.Type), len(l.Message.Headers))

				for _, kind := range []string{"placed", ""} { // if the replayed message has no type, the stored type is kept
					store.Check(store.EditDeadLetter(t.Context(), l.ID, orderWithHeader("kind", kind).Headers, nil))
					store.ReplayAll(dlq.ReplayOptions{})
					store.Expect("done succeeded=0 failed=1 stored=1", store.After(2*time.Second))
					store.Expect("placed", store.Letters()[0].Type)
				}
				store.Expect("1", len(s.Log.Lines("L-ERR", "type=placed ")))
			})
		})
	}
}
