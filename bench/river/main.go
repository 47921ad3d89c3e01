// SPDX-License-Identifier: Apache-2.0

// Command river runs River's side of the PostgreSQL benchmarks. It is a module of its own to
// keep River out of longshore's dependencies.
//
// The caller does the timing. The program prints a line, waits for a byte of input, runs the timed
// part and prints any latencies as JSON. It runs until its input closes, so that the caller can
// read its CPU time. The benchmarks "orders", "feed" and "shop" follow package workload instead.
package main

import (
	"context"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"io"
	"log"
	"log/slog"
	"math/rand/v2"
	"os"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"
	"github.com/riverqueue/river"
	"github.com/riverqueue/river/riverdriver/riverpgxv5"
	"github.com/riverqueue/river/rivermigrate"
	"github.com/riverqueue/river/rivertype"

	"github.com/longshore-go/longshore/bench/workload"
)

// order has the same fields as source.Order.
type order struct {
	ID       string  `json:"id"`
	Customer int     `json:"customer"`
	Amount   float64 `json:"amount"`
	Paid     bool    `json:"paid"`
	Note     string  `json:"note"`
}

func (order) Kind() string { return "order" }

type bench struct {
	n, workers int
	calls      int
	later      int
	failures   float64
	delay      time.Duration
	cooldown   time.Duration
	work, pace time.Duration
	tuned      bool
	insertRow  string
	order      order
	pool       *pgxpool.Pool
}

func main() {
	var b bench
	url := flag.String("url", "", "database `URL`")
	payload := flag.String("order", "{}", "every job's arguments, as JSON")
	flag.IntVar(&b.n, "n", 1000, "jobs")
	flag.IntVar(&b.workers, "workers", 1, "workers, or inserting clients")
	flag.DurationVar(&b.delay, "delay", 0, "the retry delay, or the mean time between inserts")
	flag.BoolVar(&b.tuned, "tuned", false, "fetch as often as River allows")
	flag.StringVar(&b.insertRow, "row", "", "`SQL` that inserts a business row from a customer and an amount")
	flag.DurationVar(&b.cooldown, "cooldown", river.FetchCooldownMin, "the time between fetches of orders; 0 keeps River's defaults")
	flag.IntVar(&b.later, "later", 0, "jobs that feed inserts at a steady pace, after the first n")
	flag.Float64Var(&b.failures, "failures", workload.Failures, "the share of orders that fail once")
	flag.IntVar(&b.calls, "calls", workload.Workers, "concurrent handler calls for orders")
	flag.DurationVar(&b.work, "work", workload.Work, "the duration of a handler call for orders")
	flag.DurationVar(&b.pace, "pace", workload.Pace, "the time between the later jobs of feed")
	flag.Parse()
	run := map[string]func(context.Context) []time.Duration{
		"fail-once": b.failOnce, "insert": b.insert, "latency": b.latency, "orders": b.orders, "feed": b.feed, "shop": b.shop,
	}[flag.Arg(0)]
	if run == nil {
		log.Fatalf("unknown benchmark %q: use fail-once, insert, latency, orders, feed or shop", flag.Arg(0))
	}
	check(json.Unmarshal([]byte(*payload), &b.order))

	ctx := context.Background()
	b.pool = must(pgxpool.New(ctx, *url))
	must(must(rivermigrate.New(riverpgxv5.New(b.pool), &rivermigrate.Config{Logger: slog.New(slog.DiscardHandler)})).Migrate(ctx, rivermigrate.DirectionUp, nil))
	check(json.NewEncoder(os.Stdout).Encode(run(ctx)))
	must(io.Copy(io.Discard, os.Stdin))
}

func begin() {
	must(fmt.Fprintln(os.Stdout, "begin"))
	must(os.Stdin.Read(make([]byte, 1)))
}

// client returns a client that runs work, or only inserts if work is nil.
func (b *bench) client(work func(context.Context, *river.Job[order]) error) *river.Client[pgx.Tx] {
	c := river.Config{Logger: slog.New(slog.DiscardHandler), RetryPolicy: b}
	if work != nil {
		c.Workers, c.Queues = river.NewWorkers(), map[string]river.QueueConfig{river.QueueDefault: {MaxWorkers: b.workers}}
		river.AddWorker(c.Workers, river.WorkFunc(work))
	}
	if b.tuned {
		c.FetchCooldown, c.FetchPollInterval = river.FetchCooldownMin, 20*time.Millisecond
	}
	return must(river.NewClient(riverpgxv5.New(b.pool), &c))
}

// NextRetry implements river.ClientRetryPolicy. With a delay under 5 s, a job does not have to wait for
// River's scheduler.
func (b *bench) NextRetry(*rivertype.JobRow) time.Time { return time.Now().Add(b.delay) }

// failOnce runs from the first attempt until every job's success is stored.
func (b *bench) failOnce(ctx context.Context) []time.Duration {
	first, failed := sync.OnceFunc(begin), errors.New("failed")
	client := b.client(func(_ context.Context, job *river.Job[order]) error {
		first()
		if job.Attempt == 1 {
			return failed
		}
		return nil
	})
	must(client.InsertManyFast(ctx, slices.Repeat([]river.InsertManyParams{{Args: b.order}}, b.n)))
	must(b.pool.Exec(ctx, "VACUUM ANALYZE river_job"))
	completed, _ := client.SubscribeConfig(&river.SubscribeConfig{ChanSize: b.n, Kinds: []river.EventKind{river.EventKindJobCompleted}})
	check(client.Start(ctx))
	for range b.n {
		<-completed
	}
	return nil
}

// insert measures committing jobs, with no worker running.
func (b *bench) insert(ctx context.Context) []time.Duration {
	client := b.client(nil)
	commit := func(n int) {
		var clients sync.WaitGroup
		var next atomic.Int64
		for range b.workers {
			clients.Go(func() {
				for int(next.Add(1)) <= n {
					b.commit(ctx, client, b.order, func() {})
				}
			})
		}
		clients.Wait()
	}
	commit(b.n / 10) // warm-up
	begin()
	commit(b.n)
	return nil
}

// latency returns each job's time from the start of its commit to its worker.
func (b *bench) latency(ctx context.Context) []time.Duration {
	var sent sync.Map
	delays := make(chan time.Duration, b.n)
	client := b.client(func(_ context.Context, job *river.Job[order]) error {
		at, _ := sent.Load(job.Args.Customer)
		delays <- time.Since(at.(time.Time))
		return nil
	})
	check(client.Start(ctx))
	send := func(i int) {
		o := b.order
		o.Customer = i
		b.commit(ctx, client, o, func() { sent.Store(i, time.Now()) })
	}
	send(-1) // warm-up
	<-delays
	begin()
	for i := range b.n {
		time.Sleep(time.Duration(rand.ExpFloat64() * float64(b.delay)))
		send(i)
	}
	all := make([]time.Duration, b.n)
	for i := range all {
		all[i] = <-delays
	}
	return all
}

// commit inserts a business row and a job in one transaction.
func (b *bench) commit(ctx context.Context, client *river.Client[pgx.Tx], o order, committing func()) {
	check(pgx.BeginFunc(ctx, b.pool, func(tx pgx.Tx) error {
		must(tx.Exec(ctx, b.insertRow, o.Customer, o.Amount))
		must(client.InsertTx(ctx, tx, o, nil))
		committing()
		return nil
	}))
}

func must[T any](v T, err error) T {
	check(err)
	return v
}

func check(err error) {
	if err != nil {
		log.Fatal(err)
	}
}
