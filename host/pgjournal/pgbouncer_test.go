// SPDX-License-Identifier: Apache-2.0

//go:build integration

package pgjournal

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	_ "github.com/jackc/pgx/v5/stdlib"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/host/dlq"
	"github.com/longshore-go/longshore/host/hosttest"
	"github.com/longshore-go/longshore/host/journal"
	"github.com/longshore-go/longshore/internal/testkit/postgres"
	"github.com/longshore-go/longshore/internal/testkit/waittest"
)

// bouncerSetting is the URL parameter that the application's own connections need with PgBouncer.
const bouncerSetting = "&default_query_exec_mode=cache_describe"

func TestEverythingWorksThroughPgBouncer(t *testing.T) {
	t.Parallel()
	ctx, url := t.Context(), server.PgBouncer(t)
	check := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	// The first replica's pool has pgx's default settings. The journal's own queries must work with those.
	defaults, app := postgres.Pool(t, url), postgres.Pool(t, url+bouncerSetting)
	_, _, err := Migrate(ctx, defaults)
	check(err)
	_, err = app.Exec(ctx, "CREATE TABLE payments (name text)")
	check(err)

	const each = 10
	var succeeded atomic.Int64
	var fixed atomic.Bool
	journals := []*Journal{open(t, defaults, "shop"), open(t, app, "shop")}
	b := hosttest.NewBroker(hosttest.WaitLimit(waittest.Timeout))
	for i, j := range journals {
		h := host.New(b.Replace(), hosttest.Logger(t), host.WithJournal(j))
		shop := h.Endpoint("shop", host.Plugin{Name: "mqtt"}, nil)
		host.Handle(shop.Subscription("orders"), func(_ context.Context, m *host.Message[[]byte]) error {
			if !fixed.Load() && (m.Attempt() == 1 || string(m.Value) == "bad") {
				return errors.New("refused")
			}
			succeeded.Add(1)
			return nil
		}, host.LocalRetries(), host.Backoff(host.Constant(time.Millisecond)), host.MaxAttempts(2), host.StoreDeadLetters())
		if i == 1 {
			events := host.To[string](h, shop.To("events"))
			host.Handle(shop.Subscription("payments"), func(ctx context.Context, m *host.Message[string]) error {
				_, err := InboxTx(ctx).Exec(ctx, "INSERT INTO payments VALUES ($1)", m.Value)
				return errors.Join(err, events.PublishWith(m, m.Value))
			}, host.Inbox(), host.Publishes(events), host.LocalRetries(), host.MaxAttempts(1), host.StoreDeadLetters())
		}
		hosttest.Start(t, h, b)
		b.Deliver("orders", append(slices.Repeat([]hosttest.Message{hosttest.Text("good")}, each), hosttest.Text("bad"))...)
	}

	admin := journals[0].Admin()
	deadLetters := func() int {
		letters, err := admin.DeadLetters(ctx, journal.DeadLetterFilter{}, journal.Page{Limit: 99})
		check(err)
		return len(letters)
	}
	waittest.Until(t, "the retries to succeed or become dead letters", func() bool { return succeeded.Load() == 2*each && deadLetters() == 2 })
	fixed.Store(true)
	_, err = admin.RequestReplay(ctx, journal.DeadLetterFilter{}, dlq.ReplayOptions{})
	check(err)
	waittest.Until(t, "the dead letters to be replayed", func() bool { return succeeded.Load() == 2*each+2 && deadLetters() == 0 })

	db, err := sql.Open("pgx", url+bouncerSetting)
	check(err)
	defer db.Close()
	var want []string
	events := core.Destination{Endpoint: "shop", Name: "events"}
	for i := range each {
		native, standard, payment := fmt.Sprint("pgx ", i), fmt.Sprint("sql ", i), fmt.Sprint("payment ", i)
		want = append(want, native, standard, payment)
		check(pgx.BeginFunc(ctx, app, func(tx pgx.Tx) error { return host.PublishTx(ctx, journals[1].Tx(tx), events, native) }))
		tx, err := db.BeginTx(ctx, nil)
		check(err)
		check(errors.Join(host.PublishTx(ctx, journals[1].SQLTx(tx), events, standard), tx.Commit()))
		m := hosttest.JSON(payment).With(core.IDHeader, payment)
		b.Deliver("payments", m, m)
	}
	b.WaitVerdicts(t, "payments", 2*each)
	var payments int
	check(app.QueryRow(ctx, "SELECT count(*) FROM payments").Scan(&payments))
	if failed := deadLetters(); payments != each || failed != 0 {
		t.Fatalf("got %d payments and %d dead letters, want %d and 0", payments, failed, each)
	}
	waittest.Until(t, "a relay to publish every event", func() bool {
		published := b.Published("events")
		return !slices.ContainsFunc(want, func(event string) bool {
			return !slices.ContainsFunc(published, func(m hosttest.Message) bool { return m.Text() == strconv.Quote(event) })
		})
	})

	// Without bouncerSetting, writing to the outbox fails as soon as PgBouncer switches server connections.
	waittest.Until(t, "a transaction of the pool with the defaults to fail", func() bool {
		tx, beginErr := defaults.Begin(ctx)
		check(beginErr)
		defer tx.Rollback(ctx)
		err = host.PublishTx(ctx, journals[0].Tx(tx), events, "rolled back")
		return err != nil
	})
	if want := bouncerSetting[1:]; !strings.Contains(err.Error(), want) {
		t.Errorf("got error %q, want one that advises %s", err, want)
	}
}
