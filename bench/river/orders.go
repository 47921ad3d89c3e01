// SPDX-License-Identifier: Apache-2.0

package main

import (
	"context"
	"encoding/json"
	"log/slog"
	"os"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"
	"github.com/riverqueue/river"
	"github.com/riverqueue/river/riverdriver/riverpgxv5"

	"github.com/longshore-go/longshore/bench/workload"
)

// orderArgs is a message of package workload.
type orderArgs struct{ workload.Order }

func (orderArgs) Kind() string { return "workload" }

// orders is River's side of the realistic and ordinary benchmarks.
func (b *bench) orders(ctx context.Context) []time.Duration {
	handler, workers := workload.NewHandler(b.n, b.failures, os.Stdout), river.NewWorkers()
	handler.SetWorkers(b.calls)
	handler.SetWork(b.work)
	river.AddWorker(workers, river.WorkFunc(func(_ context.Context, job *river.Job[orderArgs]) error {
		return handler.HandleInTurn(&job.Args.Order)
	}))
	client := b.startTuned(ctx, workers)
	handler.Ready()
	<-client.Stopped()
	return nil
}

func (b *bench) startTuned(ctx context.Context, workers *river.Workers) *river.Client[pgx.Tx] {
	client := must(river.NewClient(riverpgxv5.New(b.pool), &river.Config{
		Workers: workers, Queues: map[string]river.QueueConfig{river.QueueDefault: {MaxWorkers: b.workers}},
		FetchCooldown: b.cooldown, FetchPollInterval: b.cooldown,
		RetryPolicy: b, JobTimeout: -1, Logger: slog.New(slog.DiscardHandler),
	}))
	check(client.Start(ctx))
	return client
}

// shop is River's side of the tutorial's benchmark.
func (b *bench) shop(ctx context.Context) []time.Duration {
	// By default, PostgreSQL replans River's job completion query on every call, which doubles its cost.
	planOnce := b.pool.Config()
	planOnce.ConnConfig.RuntimeParams["plan_cache_mode"] = "force_generic_plan"
	planOnce.ConnConfig.RuntimeParams["enable_seqscan"] = "off"
	business, handlers := must(pgxpool.NewWithConfig(ctx, b.pool.Config())), must(pgxpool.NewWithConfig(ctx, planOnce))
	driver, workers := workload.NewProduction(b.n), river.NewWorkers()
	river.AddWorker(workers, river.WorkFunc(func(ctx context.Context, job *river.Job[orderArgs]) error {
		return pgx.BeginFunc(ctx, handlers, func(tx pgx.Tx) error {
			must(tx.Exec(ctx, workload.ShipOrder, job.Args.Customer, job.Args.Number))
			must(river.JobCompleteTx[*riverpgxv5.Driver](ctx, tx, job))
			driver.Shipped(&job.Args.Order)
			return nil
		})
	}))
	client := b.startTuned(ctx, workers)
	driver.Run(os.Stdout, func(customer int, _ string, payload []byte) error {
		var args orderArgs
		check(json.Unmarshal(payload, &args))
		return pgx.BeginFunc(ctx, business, func(tx pgx.Tx) error {
			must(tx.Exec(ctx, workload.PlaceOrder, customer))
			_, err := client.InsertTx(ctx, tx, args, nil)
			return err
		})
	})
	<-client.Stopped()
	return nil
}

// feed inserts the jobs of the "orders" benchmark. River sends at most one notification per FetchCooldown.
func (b *bench) feed(ctx context.Context) []time.Duration {
	client := must(river.NewClient(riverpgxv5.New(b.pool), &river.Config{FetchCooldown: b.cooldown}))
	workload.Feed(b.n, b.later, 1, b.pace, func(_ int, payloads [][]byte) {
		jobs := make([]river.InsertManyParams, len(payloads))
		for i, payload := range payloads {
			var args orderArgs
			check(json.Unmarshal(payload, &args))
			jobs[i].Args = args
		}
		must(client.InsertManyFast(ctx, jobs))
	})
	return nil
}
