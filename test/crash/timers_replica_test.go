// SPDX-License-Identifier: Apache-2.0

//go:build integration && unix

package crash

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"
	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/host/pgjournal"
	"github.com/longshore-go/longshore/internal/base/backoff"
)

// cancellerEnv names the environment variable that makes the test binary run a canceller. Its value is the JSON config.
const cancellerEnv = "LONGSHORE_CRASH_CANCELLER"

func init() { children[cancellerEnv] = runCanceller }

// answersSchema creates a table with one row for each cancel's result. A kill can lose the result of a cancel
// that runs outside a transaction, so such a cancel first inserts a row with NULL.
const answersSchema = "CREATE TABLE answers (timer int NOT NULL, cancelled boolean); CREATE INDEX ON answers (timer)"

// cancellerReady is the line that a canceller prints when it has started.
const cancellerReady = "the canceller is ready"

// canceller is a replica that receives the first timer of a series, and cancels the whole series.
type canceller struct {
	pool    *pgxpool.Pool
	journal *pgjournal.Journal
	host    *host.Host
}

type execer interface {
	Exec(ctx context.Context, sql string, args ...any) (pgconn.CommandTag, error)
}

// runCanceller runs until it is killed, or until SIGTERM.
func runCanceller(config string) (err error) {
	var r replica
	if err := json.Unmarshal([]byte(config), &r); err != nil {
		return err
	}
	var c canceller
	ctx := context.Background()
	if c.pool, err = pgxpool.New(ctx, fmt.Sprint(r.Database, "&pool_max_conns=", 2*workers)); err != nil {
		return err
	}
	defer c.pool.Close()
	if c.journal, err = pgjournal.Open(ctx, c.pool, serviceName); err != nil {
		return err
	}
	c.host = host.New(append(patientOptions(slog.NewTextHandler(os.Stderr, nil)), host.WithJournal(c.journal))...)
	source := c.host.Endpoint("source", r.Plugin, r.Settings)
	handle := func(w cancelFunc, handler host.Handler[timer], rules ...host.Rule) {
		sub := source.Subscription(w.topic(), host.Options(object{"group": w, "ack_wait": takeover}))
		host.Handle(sub, handler, append(rules, host.Workers(workers))...)
	}
	handle(alone, c.cancelAlone)
	handle(inTransaction, c.cancelInTransaction)
	handle(inHandler, cancelInHandler, host.Inbox())
	go func() {
		if c.host.WaitReady(ctx) == nil {
			fmt.Println(cancellerReady)
		}
	}()
	return errors.Join(host.RunUntilSignal(ctx, c.host), c.journal.Close(ctx))
}

func (c *canceller) cancelAlone(ctx context.Context, m *host.Message[timer]) error {
	return cancelSeries(ctx, c.pool, m.Value, func(t timer) (bool, error) {
		if _, err := c.pool.Exec(ctx, "INSERT INTO answers VALUES ($1, NULL)", t.ID); err != nil {
			return false, err
		}
		return c.host.CancelScheduled(ctx, t.name())
	})
}

func (c *canceller) cancelInTransaction(ctx context.Context, m *host.Message[timer]) error {
	return pgx.BeginFunc(ctx, c.pool, func(tx pgx.Tx) error {
		return cancelSeries(ctx, tx, m.Value, func(t timer) (bool, error) {
			return host.CancelScheduledTx(ctx, c.journal.Tx(tx), t.name())
		})
	})
}

func cancelInHandler(ctx context.Context, m *host.Message[timer]) error {
	return cancelSeries(ctx, pgjournal.InboxTx(ctx), m.Value, func(t timer) (bool, error) {
		return host.CancelScheduledWith(m, t.name())
	})
}

// cancelSeries cancels each timer at its due time, except the last, which it cancels at once.
// It stores the results in the table answers.
func cancelSeries(ctx context.Context, db execer, first timer, cancel func(timer) (bool, error)) error {
	for _, t := range first.series() {
		if !t.isDistant() && !backoff.Sleep(ctx, time.Until(t.Due)) {
			return ctx.Err()
		}
		cancelled, err := cancel(t)
		if err != nil {
			return err
		}
		if _, err := db.Exec(ctx, "INSERT INTO answers VALUES ($1, $2)", t.ID, cancelled); err != nil {
			return err
		}
	}
	return nil
}
