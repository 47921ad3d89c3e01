// SPDX-License-Identifier: Apache-2.0

//go:build integration

package bench

import (
	"fmt"
	"path/filepath"
	"strconv"
	"testing"
	"time"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/host/dlq"
	"github.com/longshore-go/longshore/host/journal"
)

// BenchmarkDeadLetters measures the queries behind the first screen of an operator.
func BenchmarkDeadLetters(b *testing.B) {
	dirs := make(map[int]string) // the rounds share the stores, which take long to fill
	browse := func(s *sample, n int) {
		if dirs[n] == "" {
			dirs[n] = b.TempDir()
			s.storeDeadLetters(dirs[n], n)
		}
		s.browseDeadLetters(dirs[n], n)
	}
	compare(b, "list-and-group", 100_000,
		variant{"default", func(s *sample) { browse(s, s.n) }},
		variant{"10x-backlog", func(s *sample) { browse(s, 10*s.n) }})
}

func (s *sample) storeDeadLetters(dir string, n int) {
	j, kinds := s.journal(dir), []string{"order %d is out of stock", "timeout after %dms", "customer c-%d is unknown"}
	var batch []dlq.Letter
	for i := range n {
		batch = append(batch, dlq.Letter{
			Endpoint: "bench", Subscription: "orders", Time: time.Now(), Error: fmt.Sprintf(kinds[i%len(kinds)], i), Message: core.Message{Payload: payload},
		})
		if len(batch) == 10*storeBatch || i == n-1 {
			_, err := j.Write(s.ctx, host.JournalBatch{DeadLetters: batch})
			s.check(err)
			batch = batch[:0]
		}
	}
	s.check(j.Close())
}

// browseDeadLetters reads the groups and three pages of 50, each time from another position:
// one of all letters, one of a subscription and one of a group. It reports letters listed.
func (s *sample) browseDeadLetters(dir string, n int) {
	const views = 100
	admin, err := journal.OpenAdmin(filepath.Join(dir, "retries.db"))
	s.check(err)
	defer func() { s.check(admin.Close()) }()
	start, listed := time.Now(), 0
	for i := range views {
		groups, err := admin.DeadLetterGroups(s.ctx, journal.DeadLetterFilter{})
		s.check(err)
		if len(groups) != 3 || groups[0].Count+groups[1].Count+groups[2].Count != n {
			s.Fatalf("got %v, want %d letters in 3 groups", groups, n)
		}
		for _, f := range []journal.DeadLetterFilter{{}, {Subscription: "orders"}, {Group: groups[0].ID}} {
			page, err := admin.DeadLetters(s.ctx, f, journal.Page{After: strconv.Itoa(1 + i*n/views), Limit: 50, NewestFirst: i%2 == 1})
			s.check(err)
			listed += len(page)
		}
	}
	s.ReportMetric(float64(listed)/time.Since(start).Seconds(), "msg/s")
	s.ReportMetric(float64(time.Since(start)/views), "view-ns")
}
