// SPDX-License-Identifier: Apache-2.0

//go:build integration && unix

package bench

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/longshore-go/longshore/bench/source"
	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/host/dlq"
	"github.com/longshore-go/longshore/host/erase"
	"github.com/longshore-go/longshore/host/journal"
	"github.com/longshore-go/longshore/internal/testkit/postgres"
)

// letterJournal is a journal that is filled with dead letters.
type letterJournal struct {
	host.Journal
	admin journal.Inspector
	log   string // the path of SQLite's write-ahead log
}

// BenchmarkDeadLetters measures an operator's queries, and how much they slow down the service.
//
// A search matches a third of the dead letters, and an erasure deletes 100. Concurrent writes are 128 KiB each.
func BenchmarkDeadLetters(b *testing.B) {
	pg := sync.OnceValue(func() pgServer { return newPGServer(b) })
	open := map[string]func(s *sample) letterJournal{
		"sqlite": func(s *sample) letterJournal {
			dir := s.TempDir()
			j := s.journal(dir)
			admin, err := journal.OpenAdmin(filepath.Join(dir, "retries.db"))
			s.check(err)
			s.Cleanup(func() { s.check(admin.Close()) })
			return letterJournal{j, admin, filepath.Join(dir, "retries.db-wal")}
		},
		"postgres": func(s *sample) letterJournal {
			j := s.pgJournal(postgres.Pool(s, pg().Database(s)))
			return letterJournal{j, j.Admin(), ""}
		},
	}
	for _, name := range []string{"sqlite", "postgres"} {
		stores := make(map[int]letterJournal) // filling a journal is slow, so all rounds share these
		with := func(variantName string, times int, measure func(*sample, letterJournal, int)) variant {
			return variant{variantName, func(s *sample) {
				n := times * s.n
				if _, ok := stores[n]; !ok {
					stores[n] = open[name](&sample{B: b, ctx: s.ctx})
					s.storeDeadLetters(stores[n], n)
				}
				measure(s, stores[n], n)
			}}
		}
		const n = 100_000
		compare(b, name+"-list-and-group", n, with("default", 1, (*sample).browseDeadLetters), with("10x-backlog", 10, (*sample).browseDeadLetters))
		compare(b, name+"-find-by-id", n, with("default", 1, (*sample).findDeadLetters), with("10x-backlog", 10, (*sample).findDeadLetters))
		compare(b, name+"-write-during-search", n, with("default", 10, writeDuring(nil)), with("many-match", 10, writeDuring(searchOrders)),
			with("erase", 10, writeDuring(erasePerson)))
	}
}

func (s *sample) storeDeadLetters(j letterJournal, n int) {
	kinds := []string{"order %d is out of stock", "timeout after %dms", "customer c-%d is unknown"}
	var batch []dlq.Letter
	for i := range n {
		batch = append(batch, dlq.Letter{
			MessageID: benchMessageID(i), Endpoint: "bench", Subscription: "orders", Time: time.Now(), Error: fmt.Sprintf(kinds[i%len(kinds)], i), Message: core.Message{Payload: payload},
		})
		if len(batch) == 10*storeBatch || i == n-1 {
			_, err := j.Write(s.ctx, host.JournalBatch{DeadLetters: batch})
			s.check(err)
			batch = batch[:0]
		}
	}
}

// benchMessageID returns a hash, as most message IDs are.
func benchMessageID(i int) string { return core.Message{Payload: []byte(strconv.Itoa(i))}.ID() }

// findDeadLetters measures how long it takes to look up a dead letter and its group by message ID.
func (s *sample) findDeadLetters(j letterJournal, n int) {
	delays := make([]time.Duration, min(n, 200))
	for i := range delays {
		f, start := journal.DeadLetterFilter{MessageID: benchMessageID(i * n / len(delays)), Subscription: "orders"}, time.Now()
		page, err := j.admin.DeadLetters(s.ctx, f, journal.Page{Limit: 50})
		s.check(err)
		groups, err := j.admin.DeadLetterGroups(s.ctx, f)
		s.check(err)
		delays[i] = time.Since(start)
		if len(page) != 1 || len(groups) != 1 {
			s.Fatalf("got %d letters in %d groups, want one", len(page), len(groups))
		}
	}
	s.reportDelays(delays)
}

func searchOrders(ctx context.Context, j letterJournal) error {
	_, err := j.admin.DeadLetterGroups(ctx, journal.DeadLetterFilter{Text: "order"})
	return err
}

// erasePerson stores 100 dead letters that contain one email address, and erases them by that address.
func erasePerson(ctx context.Context, j letterJournal) error {
	const address = "alice@example.com"
	letter := dlq.Letter{Endpoint: "bench", Subscription: "orders", Time: time.Now(), Error: "timeout after 1ms", Message: core.Message{Payload: []byte(address)}}
	letters := slices.Repeat([]dlq.Letter{letter}, 100)
	if _, err := j.Write(ctx, host.JournalBatch{DeadLetters: letters}); err != nil {
		return err
	}
	r, err := erase.Run(ctx, j.admin, erase.Query{Text: address}, func(erase.Report) error { return nil })
	if r.Deleted == len(letters) && len(r.Gaps) == 1 && r.Gaps[0].Reason == "files" { // not a failure: erase reports only that SQLite's files are still in use
		return nil
	}
	return err
}

// writeDuring measures the latency of the service's writes while an operator repeats a search.
// search may be nil. The writes are large, so that they cause checkpoints.
func writeDuring(search func(context.Context, letterJournal) error) func(*sample, letterJournal, int) {
	return func(s *sample, j letterJournal, _ int) {
		ctx, cancel := context.WithCancel(s.ctx)
		var searching sync.WaitGroup
		var took atomic.Int64
		searching.Go(func() {
			for search != nil && ctx.Err() == nil {
				start := time.Now()
				if err := search(ctx, j); err == nil {
					took.Store(int64(time.Since(start)))
				} else if ctx.Err() == nil {
					s.abort(err)
				}
			}
		})
		defer cancel()
		var delays []time.Duration
		var batch host.JournalBatch
		large := source.Payload(128<<10, 0)
		var slowestLookup time.Duration
		var logBytes int64
		for end := time.Now().Add(shortened(3 * time.Second)); len(delays) == 0 || time.Now().Before(end) || search != nil && took.Load() == 0; time.Sleep(5 * time.Millisecond) {
			batch.Add = []host.JournalEntry{{Due: end, Copy: host.Copy{To: core.Destination{Endpoint: "bench"}, Message: core.Message{Payload: large}}}}
			start := time.Now()
			ids, err := j.Write(s.ctx, batch)
			s.check(err)
			batch.Remove, delays, start = ids, append(delays, time.Since(start)), time.Now()
			if len(delays)%50 == 0 {
				_, err = j.admin.DeadLetter(s.ctx, "1")
				s.check(err)
				slowestLookup = max(slowestLookup, time.Since(start))
			}
			if info, err := os.Stat(j.log); err == nil {
				logBytes = max(logBytes, info.Size())
			}
		}
		start := time.Now()
		cancel()
		searching.Wait()
		s.check(context.Cause(s.ctx))
		s.ReportMetric(float64(time.Since(start)), "cancel-ns")
		s.ReportMetric(float64(took.Load()), "search-ns")
		s.ReportMetric(float64(slowestLookup), "lookup-ns")
		s.ReportMetric(float64(logBytes), "log-B")
		s.reportDelays(delays)
	}
}

// browseDeadLetters repeatedly reads the groups and three pages of 50: unfiltered, by subscription and by
// group. Each round starts at a different position. It reports the dead letters listed per second.
func (s *sample) browseDeadLetters(j letterJournal, n int) {
	const views = 100
	admin := j.admin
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
