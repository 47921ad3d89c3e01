// SPDX-License-Identifier: Apache-2.0

//go:build integration

package service

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"
	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/host/hosttest"
	"github.com/longshore-go/longshore/host/pgjournal"
	"github.com/longshore-go/longshore/internal/client/pgclient"
	"github.com/longshore-go/longshore/internal/testkit/postgres"
	"github.com/longshore-go/longshore/internal/testkit/tcpproxy"
	"github.com/longshore-go/longshore/internal/testkit/waittest"
)

// hostedApplication is an application that uses App.Postgres.
type hostedApplication struct {
	*application
	pool    *pgxpool.Pool
	journal *pgjournal.Journal
}

func newHostedApplication(t *testing.T, url string) *hostedApplication {
	a := &hostedApplication{application: newApplication(t)}
	a.Journal = url
	return a
}

// start returns once the service is ready. The service stops with the test.
func (a *hostedApplication) start() {
	a.t.Helper()
	connected := make(chan error, 1)
	a.setup = func(_ context.Context, app *App) (err error) {
		a.pool, a.journal, err = app.Postgres()
		connected <- err
		return err
	}
	a.run()
	a.t.Cleanup(func() { waittest.Receive(a.t, a.result) })
	if err := errors.Join(waittest.Receive(a.t, connected), a.host.WaitReady(a.t.Context())); err != nil {
		a.t.Fatal(err)
	}
}

// publishTx writes a message to the outbox in a transaction of the application's pool.
func (a *hostedApplication) publishTx() error {
	ctx := a.t.Context()
	return pgx.BeginFunc(ctx, a.pool, func(tx pgx.Tx) error { return a.placed.PublishTx(ctx, a.journal.Tx(tx), 1) })
}

// fillPool uses all of the pool's connections at once, and leaves them open.
func (a *hostedApplication) fillPool() {
	a.t.Helper()
	for range a.pool.Config().MaxConns {
		conn, err := a.pool.Acquire(a.t.Context())
		if err == nil {
			defer conn.Release()
			err = conn.Ping(a.t.Context())
		}
		if err != nil {
			a.t.Fatal(err)
		}
	}
}

// writerAddress returns a proxy for the server, and a URL that leads through it.
func writerAddress(t *testing.T, server *postgres.Server) (_ *tcpproxy.Proxy, url string) {
	writer := tcpproxy.Start(t, server.Address(), tcpproxy.Chunks)
	return writer, strings.Replace(server.URL("postgres"), server.Address(), writer.Address(), 1)
}

// As on Aurora, the old primary returns as a standby before the writer's address has moved.
func TestApplicationsPoolFollowsAFailoverWhoseAddressMovesLate(t *testing.T) {
	t.Parallel()
	old, next := postgres.NewPair(t)
	writer, url := writerAddress(t, old)
	a := newHostedApplication(t, url)
	a.start()
	old.Stop()
	next.Promote(t)
	old.Follow(t, next)
	a.fillPool() // reads work on the standby

	writer.SetTarget(next.Address())
	if err := a.publishTx(); !pgclient.IsReadOnly(err) {
		t.Errorf("got %v from the first write, want the old primary's refusal", err)
	}
	if err := a.publishTx(); err != nil {
		t.Fatal(err)
	}
	waittest.Until(t, "the outbox publishes", func() bool { return len(a.broker.Published("placed")) > 0 })
}

func TestApplicationsPoolReadsFromAStandbyUntilThereIsAPrimary(t *testing.T) {
	t.Parallel()
	old, next := postgres.NewPair(t)
	a := newHostedApplication(t, postgres.PairURL(old, next))
	a.start()
	old.Stop()
	a.fillPool()

	next.Promote(t)
	old.Follow(t, next)
	a.pool.Reset() // the first host in the URL is now a standby
	waittest.Until(t, "a write succeeds", func() bool { return a.publishTx() == nil })
}

// A pooler that is paused or busy accepts connections and queues their queries, so a query must not count
// against connect_timeout.
func TestApplicationsPoolConnectsWhileAPoolerIsPaused(t *testing.T) {
	t.Parallel()
	var server postgres.Shared
	t.Cleanup(server.Close)
	// The query mode skips the detection of poolers, which would wait for RESUME outside connect_timeout.
	url := server.PgBouncer(t, "admin_users=postgres") + "&connect_timeout=5&default_query_exec_mode=cache_describe"
	a := newHostedApplication(t, url)
	a.start()
	config := a.pool.Config().ConnConfig
	config.Database = "pgbouncer"
	console, err := pgconn.ConnectConfig(t.Context(), &config.Config)
	if err != nil {
		t.Fatal(err)
	}
	defer console.Close(t.Context())
	if err := console.Exec(t.Context(), "PAUSE").Close(); err != nil {
		t.Fatal(err)
	}
	conn, err := a.pool.Acquire(t.Context())
	if err == nil {
		conn.Release()
	}
	if err := errors.Join(err, console.Exec(t.Context(), "RESUME").Close()); err != nil {
		t.Error(err)
	}
}

// As in a planned switchover, the old primary keeps its connections and refuses their writes.
func TestApplicationsPoolLeavesAServerThatTurnsReadOnly(t *testing.T) {
	t.Parallel()
	for name, settings := range map[string]string{"by default": "", "with target_session_attrs": "&target_session_attrs=read-write"} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			old, next := postgres.NewPair(t)
			writer, url := writerAddress(t, old)
			a := newHostedApplication(t, url+settings)
			a.start()
			a.fillPool()
			old.Set(t, "default_transaction_read_only", "on")
			next.Promote(t)
			writer.SetTarget(next.Address())

			if err := a.publishTx(); !pgclient.IsReadOnly(err) {
				t.Errorf("got %v from the first write, want the old primary's refusal", err)
			}
			if err := a.publishTx(); err != nil {
				t.Errorf("the second write failed: %v", err)
			}
		})
	}
}

// A database can stay read-only for hours, as when its disk is full. Reads must not pay for a new connection each.
func TestApplicationsPoolReconnectsOnceASecondWhileWritesAreRefused(t *testing.T) {
	t.Parallel()
	var server postgres.Shared
	t.Cleanup(server.Close)
	a := newHostedApplication(t, server.Database(t))
	a.start()
	began := time.Now()
	for range 50 {
		err := pgx.BeginTxFunc(t.Context(), a.pool, pgx.TxOptions{AccessMode: pgx.ReadOnly}, func(tx pgx.Tx) error {
			_, err := tx.Exec(t.Context(), "CREATE TABLE refused ()")
			return err
		})
		if !pgclient.IsReadOnly(err) {
			t.Fatalf("got %v, want the write refused", err)
		}
	}
	if got, most := a.pool.Stat().NewConnsCount(), 2+int64(time.Since(began)/time.Second); got > most {
		t.Errorf("the pool opened %d connections, want at most %d", got, most)
	}
}

func TestApplicationsPoolKeepsItsConnectionsWhileNoServerIsWritable(t *testing.T) {
	t.Parallel()
	for name, settings := range map[string]string{"by default": "", "with target_session_attrs": "&target_session_attrs=read-write"} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			server := postgres.New(t, "fsync=off")
			a := newHostedApplication(t, server.URL("postgres")+settings)
			a.start()
			a.fillPool()
			server.Set(t, "default_transaction_read_only", "on")
			opened := a.pool.Stat().NewConnsCount()
			if err := a.publishTx(); !pgclient.IsReadOnly(err) {
				t.Fatalf("got %v, want the write refused", err)
			}
			a.fillPool()
			if got := a.pool.Stat().NewConnsCount() - opened; got > 0 {
				t.Errorf("the pool replaced %d connections, want none", got)
			}
		})
	}
}

func TestApplicationsPoolIsReplacedOnlyForAWritableServerIfConnectingIsSlow(t *testing.T) {
	t.Parallel()
	old, next := postgres.NewPair(t)
	writer, url := writerAddress(t, old)
	a := newHostedApplication(t, url)
	a.start()
	a.fillPool()
	old.Set(t, "default_transaction_read_only", "on")
	next.Set(t, "pre_auth_delay", "2s")
	writer.SetTarget(next.Address()) // still a standby
	opened := a.pool.Stat().NewConnsCount()
	if err := a.publishTx(); !pgclient.IsReadOnly(err) {
		t.Fatalf("got %v, want the write refused", err)
	}
	a.fillPool()
	if got := a.pool.Stat().NewConnsCount() - opened; got > 0 {
		t.Errorf("the pool replaced %d connections, want none", got)
	}

	next.Promote(t)
	waittest.Until(t, "a write succeeds", func() bool { return a.publishTx() == nil })
}

func TestApplicationsPoolFindsThePrimaryUnlessTheURLChooses(t *testing.T) {
	t.Parallel()
	primary, standby := postgres.NewPair(t)
	for settings, wantStandby := range map[string]bool{
		"":                                     false,
		"&target_session_attrs=any":            true,
		"&target_session_attrs=prefer-standby": true,
	} {
		t.Run(settings, func(t *testing.T) {
			a := newHostedApplication(t, postgres.PairURL(standby, primary)+settings)
			a.start()
			var onStandby bool
			if err := a.pool.QueryRow(t.Context(), "SELECT pg_is_in_recovery()").Scan(&onStandby); err != nil || onStandby != wantStandby {
				t.Errorf("got a standby: %t, want %t: %v", onStandby, wantStandby, err)
			}
		})
	}
}

func TestApplicationsPoolReturnsToARestartedPrimary(t *testing.T) {
	t.Parallel()
	primary, standby := postgres.NewPair(t)
	a := newHostedApplication(t, postgres.PairURL(primary, standby))
	a.start()
	readsFrom := func(wantStandby bool) func() bool {
		return func() bool {
			var onStandby bool
			err := a.pool.QueryRow(t.Context(), "SELECT pg_is_in_recovery()").Scan(&onStandby)
			return err == nil && onStandby == wantStandby
		}
	}
	primary.ShutDown(t)
	waittest.Until(t, "the pool reads from the standby", readsFrom(true))
	primary.Start(t)
	waittest.Until(t, "the pool reads from the primary", readsFrom(false))
}

// The settings are those of docs/reference/hosted.md.
func TestPoolMaxConnsLeavesRoomBehindASessionPooler(t *testing.T) {
	t.Parallel()
	const workers, inboxConnections = 16, 5
	var server postgres.Shared
	t.Cleanup(server.Close)
	url := server.PgBouncer(t, "pool_mode=session", "max_client_conn=15")
	a := newHostedApplication(t, fmt.Sprint(url, "&pool_max_conns=", inboxConnections))
	started, proceed := make(chan struct{}, workers), make(chan struct{})
	a.Register = func(h *host.Host) {
		a.host = h
		shop := h.Endpoint("shop", a.broker.Plugin(hosttest.Session()), nil)
		host.Handle(shop.Subscription("orders"), func(ctx context.Context, _ *host.Message[[]byte]) error {
			started <- struct{}{}
			select {
			case <-proceed:
			case <-t.Context().Done():
			}
			return a.pool.Ping(ctx)
		}, host.Inbox(), host.Workers(workers))
	}
	a.start()
	for i := range workers {
		a.broker.Deliver("orders", hosttest.Text("1").With(core.IDHeader, fmt.Sprint(i)))
	}
	for range inboxConnections {
		waittest.Receive(t, started)
	}
	a.fillPool()
	close(proceed)
	a.broker.WaitVerdicts(t, "orders", workers)
}
