// SPDX-License-Identifier: Apache-2.0

//go:build integration

package bench

import (
	"fmt"
	"math"
	"math/rand/v2"
	"testing"
	"time"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/host/dlq"
	"github.com/longshore-go/longshore/host/journal"
	"github.com/longshore-go/longshore/host/localretry"
)

// BenchmarkJournalCycle measures the journal alone: it stores retries with random delays,
// then claims and removes them. The default is a local retry.
func BenchmarkJournalCycle(b *testing.B) {
	none := func(int) string { return "" }
	// Like the host's keys, these ascend.
	ascending := func(n int) string { return fmt.Sprintf("%016x-%024x", n, rand.Uint64()) }
	compare(b, "random-delays", 100_000,
		variant{"default", cycle(localSteps(none, none))},
		variant{"copy", cycle(copySteps(none))},
		variant{"1000-order-keys", cycle(localSteps(none, func(n int) string { return fmt.Sprint(n % 1000) }))},
		variant{"distinct-order-keys", cycle(localSteps(none, ascending))})
	compare(b, "random-delays-and-keys", 100_000,
		variant{"default", cycle(localSteps(ascending, none))},
		variant{"copy", cycle(copySteps(ascending))})
}

// cycleSteps store a batch whose first retry has number n, and finish the batch that is due first.
type cycleSteps struct {
	store  func(s *sample, j *journal.Journal, n int)
	finish func(s *sample, j *journal.Journal) (finished int)
}

func cycle(steps cycleSteps) func(*sample) {
	return func(s *sample) {
		j, m := s.journal(s.TempDir()), s.meter(payloadSize)
		before, n := m.read(), 0
		for ; n < s.n; n += storeBatch {
			steps.store(s, j, n)
		}
		for left := n; left > 0; {
			s.check(s.ctx.Err())
			left -= steps.finish(s, j)
		}
		after := m.read()
		s.ReportMetric(float64(n)/after.at.Sub(before.at).Seconds(), "msg/s")
		if cpu := after.cpu - before.cpu; cpu > 0 {
			s.ReportMetric(float64(cpu)/float64(n), "cpu-ns/msg")
		}
	}
}

func copySteps(key func(int) string) cycleSteps {
	batch := make([]host.JournalEntry, storeBatch)
	return cycleSteps{func(s *sample, j *journal.Journal, n int) {
		for i := range batch {
			batch[i] = host.JournalEntry{Due: time.Now().Add(rand.N(time.Hour)), Key: key(n + i), Attempt: 1, Copy: host.Copy{
				To: core.Destination{Endpoint: "bench", Name: "orders"}, Endpoint: "bench", Subscription: "orders", Message: core.Message{Name: "orders", Payload: payload},
			}}
		}
		_, err := j.Write(s.ctx, host.JournalBatch{Add: batch})
		s.check(err)
	}, func(s *sample, j *journal.Journal) int {
		entries, err := j.Claim(s.ctx, host.JournalClaim{Endpoint: "bench", Now: time.Now().Add(time.Hour), Lease: time.Minute, Messages: storeBatch, Bytes: math.MaxInt64})
		s.check(err)
		ids := make([]string, len(entries))
		for i := range entries {
			ids[i] = entries[i].ID
		}
		_, err = j.Write(s.ctx, host.JournalBatch{Remove: ids})
		s.check(err)
		_, err = j.Stats(s.ctx)
		s.check(err)
		return len(ids)
	}}
}

func localSteps(key, orderKey func(int) string) cycleSteps {
	batch, history := make([]localretry.Entry, storeBatch), []dlq.Attempt{{Number: 1, Time: time.Now(), Error: "HTTP 503"}}
	return cycleSteps{func(s *sample, j *journal.Journal, n int) {
		for i := range batch {
			batch[i] = localretry.Entry{
				Endpoint: "bench", Subscription: "orders", Message: core.Message{Name: "orders", Payload: payload},
				Due: time.Now().Add(rand.N(time.Hour)), Key: key(n + i), OrderKey: orderKey(n + i), Attempts: 1, History: history,
			}
		}
		s.check(j.WriteLocal(s.ctx, localretry.Batch{Add: batch}))
	}, func(s *sample, j *journal.Journal) int {
		entries, err := j.ClaimLocal(s.ctx, localretry.Claim{Endpoint: "bench", Subscription: "orders", Now: time.Now().Add(time.Hour), Messages: storeBatch, Bytes: math.MaxInt64})
		s.check(err)
		ids := make([]string, len(entries))
		for i := range entries {
			ids[i] = entries[i].ID
		}
		s.check(j.WriteLocal(s.ctx, localretry.Batch{Remove: ids}))
		_, err = j.LocalStats(s.ctx)
		s.check(err)
		return len(ids)
	}}
}
