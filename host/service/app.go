// SPDX-License-Identifier: Apache-2.0

package service

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"slices"
	"sync"

	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/longshore-go/longshore/host/pgjournal"
	"github.com/longshore-go/longshore/internal/app/postgres"
	"github.com/longshore-go/longshore/internal/base/monitor"
)

// App connects a program's own parts to its service. [Service].Setup receives it. It is safe for
// concurrent use. A service runs in these phases:
//
//  1. The journal opens, and Setup runs.
//  2. The host connects. Handlers, publishers and HTTP servers then start to work.
//  3. At shutdown, the HTTP servers finish their requests while the host still works.
//  4. The host finishes its messages.
//  5. The cleanups run, and then the journal and the pool close.
//
// Phases 3 to 5 share the timeout of host.WithDrainLimit. Requests may use half of it. Cleanups
// get the time that is left, and at least one second. If the host itself fails, phases 3 and 4
// overlap, so the last requests may be unable to publish.
//
// [Service.Main] exits with status 3 if Setup fails, 1 if a server fails, and 5 if a request or a
// cleanup runs out of time.
type App struct {
	log      *slog.Logger
	database *postgres.Journal // the PostgreSQL journal; nil if the journal is SQLite

	mu         sync.Mutex
	setupEnded bool
	servers    httpServers
	cleanups   []func(context.Context) error
}

// Postgres returns a connection pool for the journal's database, and the journal, whose Tx method
// gives the outbox. The service closes both. Postgres fails if the journal is a SQLite file.
//
// The pool tries the journal's primary first, unless the URL sets target_session_attrs. It accepts a
// standby, so reads work during a failover. It then looks for a primary every second, and returns to it.
// When a server refuses a write as read-only, that write
// fails. The pool then replaces its connections, if a new one can write. It checks that at
// most once a second.
func (a *App) Postgres() (*pgxpool.Pool, *pgjournal.Journal, error) {
	if a.database == nil {
		return nil, nil, errors.New("a SQLite journal has no connection pool or outbox: set Service.Journal to a PostgreSQL URL")
	}
	return a.database.Pool(), a.database.Journal, nil
}

// SQLDB returns the pool of [App.Postgres] for package database/sql, and fails when that does.
// The service closes it. The URL's pool_max_conns limits its connections, so it needs no
// SetMaxOpenConns. Such a limit is raised by one for each handler that uses [pgjournal.InboxSQLTx].
//
// Its queries are outside the inbox's transaction, even in a handler. Its prepared statements can
// run inside, through [sql.Tx.Stmt]. Prepare itself does not contact the server.
func (a *App) SQLDB() (*sql.DB, error) {
	pool, journal, err := a.Postgres()
	if err != nil {
		return nil, err
	}
	return journal.Shared().(sqlStore).SQLDB(pool), nil
}

// sqlStore gives access to a method of the journal that is not part of its public API.
type sqlStore interface{ SQLDB(*pgxpool.Pool) *sql.DB }

// Serve opens the port server.Addr and returns. The service starts the server once publishers
// work, and shuts it down before the host. The server uses TLS if it has a TLSConfig.
//
// A service with a server keeps running after its subscriptions have ended. It shuts down if the
// server fails or is closed. Call Serve only during Setup, once for each server.
//
// At shutdown, connections are closed after half of the timeout. End streams and WebSockets
// yourself, with [http.Server.RegisterOnShutdown].
func (a *App) Serve(server *http.Server) error {
	s, err := listen(server)
	if err != nil {
		return fmt.Errorf("serve HTTP: %w", err)
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.setupEnded {
		s.closeListener()
		return errors.New("serve HTTP: Setup has ended; call Serve before it returns")
	}
	a.servers = append(a.servers, s)
	return nil
}

// Cleanup adds a function to call after the last request and handler, or after a failed startup.
// The last one added runs first. It can use the pool, but not the publishers.
//
// Its error is added to the result of [Service.Run]. If it outlasts its context, the service
// abandons it and skips the remaining cleanups. A second signal also skips them.
func (a *App) Cleanup(f func(context.Context) error) {
	if f == nil {
		panic("longshore: Cleanup called with nil; pass a function")
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	a.cleanups = append(a.cleanups, f)
}

// endSetup returns the HTTP servers that Setup added, and makes later calls of Serve fail.
func (a *App) endSetup() httpServers {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.setupEnded = true
	return a.servers
}

func (a *App) runCleanups(ctx context.Context) error {
	a.mu.Lock()
	cleanups := a.cleanups
	a.mu.Unlock()
	var errs []error
	for i, cleanup := range slices.Backward(cleanups) {
		name := fmt.Sprintf("cleanup %d of %d", i+1, len(cleanups))
		if ctx.Err() == nil {
			if t := startTask(ctx, cleanup); monitor.Await(ctx, t.done) && t.err != nil {
				errs = append(errs, fmt.Errorf("%s: %w", name, t.err))
			}
		}
		if ctx.Err() != nil {
			return errors.Join(append(errs, unfinished(ctx, name))...)
		}
	}
	return errors.Join(errs...)
}
