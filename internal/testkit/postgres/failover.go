// SPDX-License-Identifier: Apache-2.0

//go:build integration

package postgres

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5"

	"github.com/longshore-go/longshore/internal/testkit/waittest"
)

// NewPair starts a primary and its synchronous standby, which stop with the test. Once promoted,
// the standby commits without a standby of its own.
func NewPair(tb testing.TB) (primary, standby *Server) {
	tb.Helper()
	primary = New(tb, "fsync=off")
	standby = launch(tb, &Server{settings: primary.settings, source: primary})
	primary.Set(tb, "synchronous_standby_names", "*")
	primary.await(tb, "SELECT EXISTS (SELECT FROM pg_stat_replication WHERE sync_state = 'sync')")
	return primary, standby
}

// PairURL returns the superuser's URL for the database "postgres", with both servers as its hosts.
func PairURL(first, second *Server) string {
	return strings.Replace(second.URL("postgres"), "@", fmt.Sprintf("@127.0.0.1:%d,", first.port), 1)
}

// Set changes a setting of the running server, and waits until new connections have it.
func (s *Server) Set(tb testing.TB, name, value string) {
	tb.Helper()
	s.Exec(tb, fmt.Sprintf("ALTER SYSTEM SET %s = '%s'", name, value))
	s.Exec(tb, "SELECT pg_reload_conf()")
	s.await(tb, fmt.Sprintf("SELECT current_setting('%s') = '%s'", name, value))
}

// Exec runs a statement as the superuser, in the database "postgres".
func (s *Server) Exec(tb testing.TB, sql string) {
	tb.Helper()
	if err := execSQL(context.Background(), s.URL("postgres"), sql); err != nil {
		tb.Fatal(err)
	}
}

// Promote makes a standby the primary, and waits until it accepts writes.
func (s *Server) Promote(tb testing.TB) {
	tb.Helper()
	s.Exec(tb, "SELECT pg_promote(wait => false)")
	s.await(tb, "SELECT NOT pg_is_in_recovery()")
}

// Follow discards the data of a stopped server, and starts it as a standby of primary.
func (s *Server) Follow(tb testing.TB, primary *Server) {
	tb.Helper()
	if err := os.RemoveAll(filepath.Join(s.daemon.Dir, "data")); err != nil {
		tb.Fatal(err)
	}
	if err := primary.copyTo(s.daemon.Dir); err != nil {
		tb.Fatal(err)
	}
	s.Start(tb)
}

// copyTo creates the data directory of a standby in dir.
func (s *Server) copyTo(dir string) error {
	return run(dir, "pg_basebackup", "-D", "data", "-d", s.URL("postgres"), "--write-recovery-conf", "--checkpoint=fast", "--no-sync", "--no-manifest")
}

func (s *Server) connect(tb testing.TB) *pgx.Conn {
	tb.Helper()
	conn, err := pgx.Connect(tb.Context(), s.URL("postgres"))
	if err != nil {
		tb.Fatal(err)
	}
	return conn
}

// await waits until a query returns true.
func (s *Server) await(tb testing.TB, query string) {
	tb.Helper()
	conn := s.connect(tb)
	defer func() { _ = conn.Close(context.Background()) }()
	waittest.Until(tb, query, func() (done bool) {
		if err := conn.QueryRow(tb.Context(), query).Scan(&done); err != nil {
			tb.Fatal(err)
		}
		return done
	})
}
