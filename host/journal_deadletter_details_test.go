// SPDX-License-Identifier: Apache-2.0

package host_test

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
)

func failWithNoStock(context.Context, *rawMessage) error { return errors.New("no stock") }

func orderWithHeader(name, value string) core.Message {
	return core.Message{Name: "orders", Headers: core.Headers{{Name: name, Value: []byte(value)}}}
}

func TestOriginSurvivesStoredRetriesDiversionAndReplays(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		q, store := newQueues(), newLetterStore(t, 0)
		for range 2 {
			q.take(orderWithHeader("partition-key", "ann"), nil)
		}
		store.serve(q, failWithNoStock, host.Workers(2), host.ByKey(), host.KeepOrder(), host.MaxAttempts(2), every(time.Minute))
		time.Sleep(5 * time.Second)
		stats, err := store.LocalStats(t.Context())
		store.check(err)
		store.expect("1", stats[0].Held)
		time.Sleep(3 * time.Minute)
		store.replayAll(dlq.ReplayOptions{})
		store.expect("done succeeded=0 failed=2 stored=2", store.after(3*time.Minute))
		store.expect("number 1 number 2", store.letters()[0].Origin, store.letters()[1].Origin)
	})
}

func TestDeadLettersHaveABoundedTypeThatReplaysUpdate(t *testing.T) {
	for _, way := range []string{"stored", "published and collected"} {
		t.Run(way, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				q, store := newQueues(), newLetterStore(t, 0)
				s := newService(host.WithJournal(store.j))
				in := attach(s.Host, "in", q)
				dead := host.StoreDeadLetters()
				if way != "stored" {
					dead = host.DeadLetterTo(in.To("dead"))
					host.CollectDeadLetters(in.Subscription("dead"), nil)
				}
				host.On(host.HandleTypes(in.Subscription("orders"), host.TypeHeader("kind"), host.MaxAttempts(1), dead), "placed", failWithNoStock)
				q.take(orderWithHeader("kind", "odd\n"+strings.Repeat("x", 1000)), nil)
				s.run(t)
				time.Sleep(time.Second)
				l := store.letters()[0]
				store.expect("odd x 256 1", l.Type[:5], len(l.Type), len(l.Message.Headers))

				for _, kind := range []string{"placed", ""} { // a replay that finds no type keeps the last one
					store.check(store.EditDeadLetter(t.Context(), l.ID, orderWithHeader("kind", kind).Headers, nil))
					store.replayAll(dlq.ReplayOptions{})
					store.expect("done succeeded=0 failed=1 stored=1", store.after(2*time.Second))
					store.expect("placed", store.letters()[0].Type)
				}
				store.expect("1", len(s.log.lines("L-ERR", "type=placed ")))
			})
		})
	}
}
