// SPDX-License-Identifier: Apache-2.0

//go:build integration

package service

import (
	"context"
	"net/http"
	"regexp"
	"runtime"
	"strings"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/host/hosttest"
	"github.com/longshore-go/longshore/host/pgjournal"
	"github.com/longshore-go/longshore/internal/app/serve"
	"github.com/longshore-go/longshore/internal/testkit/postgres"
	"github.com/longshore-go/longshore/internal/testkit/waittest"
)

func TestSharedPool(t *testing.T) {
	server := postgres.New(t, "fsync=off")
	var pool *pgxpool.Pool
	var journal *pgjournal.Journal
	onPostgres := func(t *testing.T, opts ...host.Option) *application {
		a := newApplication(t, opts...)
		a.Journal = server.Database(t)
		a.setup = func(ctx context.Context, app *App) (err error) {
			if pool, journal, err = app.Postgres(); err != nil {
				return err
			}
			app.Cleanup(pool.Ping)
			leaked, err := pool.Acquire(ctx)
			if err == nil {
				t.Cleanup(leaked.Release)
			}
			return err
		}
		return a
	}

	t.Run("works during shutdown and closes despite a leaked connection", func(t *testing.T) {
		a := onPostgres(t, host.WithDrainLimit(0))
		a.request = func(_ http.ResponseWriter, r *http.Request) {
			a.events <- "request"
			waittest.Within(waittest.Timeout, a.portClosed)
			err := pgx.BeginFunc(r.Context(), pool, func(tx pgx.Tx) error { return a.placed.PublishTx(r.Context(), journal.Tx(tx), 1) })
			if err != nil || !waittest.Within(waittest.Timeout, func() bool { return len(a.broker.Published("placed")) > 0 }) {
				t.Errorf("the outbox did not publish: %v", err)
			}
		}
		a.run()
		a.get()
		a.expect("request")
		a.stop()
		a.expectExit(serve.ExitOK, "", "cleanup 2", "cleanup 1")
		if pool.Ping(t.Context()) == nil {
			t.Error("the pool is still open")
		}
	})
	for setting, want := range map[string]int{"": max(16, runtime.NumCPU()), "&pool_max_conns=4": 4} {
		t.Run("limits the inbox's connections"+setting, func(t *testing.T) {
			a := onPostgres(t)
			a.Journal += setting
			a.run()
			a.expectResponse(a.get())
			if got := journal.Shared().InboxLimit(); got != want {
				t.Errorf("the inbox may open %d connections, want %d", got, want)
			}
			if got, want := pool.Config().MaxConns, postgres.Pool(t, a.Journal).Config().MaxConns; got != want {
				t.Errorf("the application's pool has %d connections, want %d", got, want)
			}
			a.stop()
			a.expectExit(serve.ExitOK, "", "cleanup 2", "cleanup 1")
		})
	}
	t.Run("doctor warns of a large inbox without failing", func(t *testing.T) {
		a := onPostgres(t)
		a.Register = func(h *host.Host) {
			shop := h.Endpoint("shop", a.broker.Plugin(hosttest.Session()), nil)
			host.Handle(shop.Subscription("orders"), giveUp, host.Inbox(host.InboxRetention(1000*24*time.Hour)))
		}
		db := postgres.Pool(t, a.Journal)
		if _, _, err := pgjournal.Migrate(t.Context(), db); err != nil {
			t.Fatal(err)
		}
		for _, tt := range []struct {
			marks int
			want  string
		}{{0, `skip +inbox`}, {6, `ok +inbox .* 0\.1 messages a second.* 1\.4 GiB`}, {594, `warn +inbox .* 136\.8 GiB; .*InboxRetention`}} {
			_, err := db.Exec(t.Context(), `INSERT INTO longshore.inbox
				SELECT uuid_send(gen_random_uuid()), $1, now() + interval '24000 hours' FROM generate_series(1, $2)`, a.Name, tt.marks)
			var out strings.Builder
			if err == nil {
				err = a.execute(t.Context(), []string{"doctor", "--strict"}, &out)
			}
			if err != nil || !regexp.MustCompile(tt.want).MatchString(out.String()) {
				t.Errorf("got %v, want no error and %q in:\n%s", err, tt.want, &out)
			}
		}
	})
	t.Run("closes while the database is frozen", func(t *testing.T) {
		a := onPostgres(t, host.WithDrainLimit(100*time.Millisecond))
		a.run()
		a.expectResponse(a.get())
		server.Freeze(t)
		a.stop()
		a.expectExit(serve.ExitShutdownTimeout, "cleanup 3 of 3 did not finish")
	})
}
