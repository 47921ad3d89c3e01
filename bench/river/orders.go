// SPDX-License-Identifier: Apache-2.0

package main

import (
	"context"
	"encoding/json"
	"log/slog"
	"os"
	"time"

	"github.com/riverqueue/river"
	"github.com/riverqueue/river/riverdriver/riverpgxv5"

	"github.com/longshore-go/longshore/bench/workload"
)

// orderArgs is a message of package workload.
type orderArgs struct{ workload.Order }

func (orderArgs) Kind() string { return "workload" }

// orders is River's side of the realistic benchmark.
func (b *bench) orders(ctx context.Context) []time.Duration {
	handler, workers := workload.NewHandler(b.n, b.failures, os.Stdout), river.NewWorkers()
	river.AddWorker(workers, river.WorkFunc(func(_ context.Context, job *river.Job[orderArgs]) error {
		return handler.HandleInTurn(&job.Args.Order)
	}))
	client := must(river.NewClient(riverpgxv5.New(b.pool), &river.Config{
		Workers: workers, Queues: map[string]river.QueueConfig{river.QueueDefault: {MaxWorkers: b.workers}},
		FetchCooldown: b.cooldown, FetchPollInterval: b.cooldown,
		RetryPolicy: b, JobTimeout: -1, Logger: slog.New(slog.DiscardHandler),
	}))
	check(client.Start(ctx))
	handler.Ready()
	<-client.Stopped()
	return nil
}

// feed inserts the jobs for orders. A client sends at most one notification for each FetchCooldown.
func (b *bench) feed(ctx context.Context) []time.Duration {
	client := must(river.NewClient(riverpgxv5.New(b.pool), &river.Config{FetchCooldown: river.FetchCooldownMin}))
	workload.Feed(b.n, b.later, 1, func(_ int, payloads [][]byte) {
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
