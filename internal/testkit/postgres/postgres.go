// SPDX-License-Identifier: Apache-2.0

//go:build integration

// Package postgres starts PostgreSQL servers for tests, on loopback ports and with the default limits.
package postgres

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/longshore-go/longshore/internal/childproc"
	"github.com/longshore-go/longshore/internal/testkit/freeport"
	"github.com/longshore-go/longshore/internal/testkit/waittest"
)

// nobodyUID is the user and group id that the server runs as when the tests run as
// root. PostgreSQL refuses to run as root.
const nobodyUID = 65534

// Server is a PostgreSQL server. The superuser "postgres" needs no password, but other
// roles do.
type Server struct {
	dir       string
	port      int
	release   func() error // frees the port
	settings  []string
	process   *exec.Cmd
	exited    chan struct{}
	databases atomic.Int64
}

// New starts a server that stops with the test. Settings have the form "name=value".
func New(tb testing.TB, settings ...string) *Server {
	tb.Helper()
	s := &Server{settings: settings}
	tb.Cleanup(s.close)
	s.create(tb)
	return s
}

func (s *Server) create(tb testing.TB) {
	tb.Helper()
	var err error
	if s.port, s.release, err = freeport.Reserve(); err != nil {
		tb.Fatal(err)
	}
	if s.dir, err = os.MkdirTemp("", "postgres"); err == nil && os.Getuid() == 0 {
		err = os.Chown(s.dir, nobodyUID, nobodyUID)
	}
	if err != nil {
		tb.Fatal(err)
	}
	if out, err := s.command(tb, "initdb", "-D", "data", "-U", "postgres", "-E", "UTF8", "--no-locale", "--no-sync").CombinedOutput(); err != nil {
		tb.Fatalf("initdb: %v\n%s", err, out)
	}
	const access = "host all postgres 127.0.0.1/32 trust\nhost all all 127.0.0.1/32 scram-sha-256\n"
	if err := os.WriteFile(filepath.Join(s.dir, "data", "pg_hba.conf"), []byte(access), 0o600); err != nil {
		tb.Fatal(err)
	}
	s.Start(tb)
}

// command returns a command that runs a program found on PATH or in Debian's
// directories.
func (s *Server) command(tb testing.TB, program string, args ...string) *exec.Cmd {
	tb.Helper()
	path, err := exec.LookPath(program)
	if err != nil {
		found, _ := filepath.Glob("/usr/lib/postgresql/*/bin/" + program) // fails only for an invalid pattern
		found = slices.Concat([]string{"/usr/sbin/" + program}, found)
		if !exists(found[len(found)-1]) {
			tb.Fatalf("%s is missing: run make needs", program)
		}
		path = found[len(found)-1]
	}
	cmd := exec.Command(path, args...)
	cmd.Dir, cmd.SysProcAttr = s.dir, childproc.Attributes()
	if os.Getuid() == 0 {
		cmd.SysProcAttr.Credential = &syscall.Credential{Uid: nobodyUID, Gid: nobodyUID}
	}
	return cmd
}

func exists(path string) bool {
	_, err := os.Stat(path)
	return err == nil
}

// launch starts cmd with its output in a log file, and returns a channel that closes when it exits.
func (s *Server) launch(tb testing.TB, cmd *exec.Cmd) chan struct{} {
	tb.Helper()
	log, err := os.OpenFile(filepath.Join(s.dir, "log"), os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o600)
	if err != nil {
		tb.Fatal(err)
	}
	defer func() { _ = log.Close() }()
	cmd.Stdout, cmd.Stderr = log, log
	started, exited := make(chan error), make(chan struct{})
	go func() {
		defer close(exited)
		defer childproc.Pin()()
		started <- cmd.Start()
		_ = cmd.Wait() // a signal ends the process, so its exit status does not matter
	}()
	if err := <-started; err != nil {
		tb.Fatal(err)
	}
	return exited
}

// Start starts a stopped server, and waits until it accepts connections.
func (s *Server) Start(tb testing.TB) {
	tb.Helper()
	args := []string{"-D", "data", "-p", strconv.Itoa(s.port), "-c", "listen_addresses=127.0.0.1", "-c", "unix_socket_directories="}
	for _, setting := range s.settings {
		args = append(args, "-c", setting)
	}
	s.process = s.command(tb, "postgres", args...)
	s.exited = s.launch(tb, s.process)
	s.awaitReady(tb, s.URL("postgres"))
}

func (s *Server) awaitReady(tb testing.TB, url string) {
	tb.Helper()
	if !waittest.Within(waittest.Timeout, func() bool { return execSQL(url, "SELECT") == nil }) {
		tb.Fatalf("%s does not answer:\n%s", url, s.Log())
	}
}

// Stop ends the server without a checkpoint, like a crash.
func (s *Server) Stop() {
	if s.process != nil && s.process.Process != nil {
		_ = s.process.Process.Signal(syscall.SIGQUIT) // fails only if the process has already exited
		<-s.exited
	}
	s.process = nil
}

func (s *Server) close() {
	s.Stop()
	if s.release != nil {
		_ = s.release()
		_ = os.RemoveAll(s.dir)
	}
}

// Log returns what the server has logged.
func (s *Server) Log() string {
	b, _ := os.ReadFile(filepath.Join(s.dir, "log")) // a missing file gives an empty log
	return string(b)
}

// URL returns the superuser's URL for a database.
func (s *Server) URL(database string) string {
	return fmt.Sprintf("postgres://postgres@127.0.0.1:%d/%s?sslmode=disable", s.port, database)
}

// Database creates an empty database and returns its URL.
func (s *Server) Database(tb testing.TB) string {
	tb.Helper()
	name := fmt.Sprint("test", s.databases.Add(1))
	if err := execSQL(s.URL("postgres"), "CREATE DATABASE "+name+" TEMPLATE template0"); err != nil {
		tb.Fatal(err)
	}
	return s.URL(name)
}

func execSQL(url, sql string) error {
	ctx, cancel := context.WithTimeout(context.Background(), waittest.Timeout)
	defer cancel()
	conn, err := pgx.Connect(ctx, url)
	if err != nil {
		return err
	}
	_, err = conn.Exec(ctx, sql)
	return errors.Join(err, conn.Close(ctx))
}

// Pool returns a pool that closes with the test.
func Pool(tb testing.TB, url string) *pgxpool.Pool {
	tb.Helper()
	pool, err := pgxpool.New(context.Background(), url)
	if err != nil {
		tb.Fatal(err)
	}
	tb.Cleanup(pool.Close)
	return pool
}

// Shared is one server for all tests of a package. It does not sync its files. The zero value is
// ready to use. TestMain must call Close.
type Shared struct {
	start  sync.Once
	server Server
}

// Database starts the server on first use, and returns the URL of a new, empty database.
func (s *Shared) Database(tb testing.TB) string {
	tb.Helper()
	s.start.Do(func() {
		s.server.settings = []string{"fsync=off", "max_connections=300"}
		s.server.create(tb)
	})
	return s.server.Database(tb)
}

// Close stops the server, if it was started.
func (s *Shared) Close() { s.server.close() }
