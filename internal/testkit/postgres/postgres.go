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

	"github.com/longshore-go/longshore/internal/base/childproc"
	"github.com/longshore-go/longshore/internal/testkit/daemon"
	"github.com/longshore-go/longshore/internal/testkit/waittest"
)

// nobodyUID is the user and group id that the server runs as when the tests run as
// root. PostgreSQL refuses to run as root.
const nobodyUID = 65534

// Server is a PostgreSQL server. The superuser "postgres" needs no password, but other
// roles do.
type Server struct {
	daemon    *daemon.Server
	port      int
	settings  []string
	source    *Server // if not nil, the primary that this server starts as a standby of
	frozen    []int   // the child processes that Freeze has stopped
	databases atomic.Int64
}

// New starts a server that stops with the test. Settings have the form "name=value".
func New(tb testing.TB, settings ...string) *Server {
	tb.Helper()
	return launch(tb, &Server{settings: settings})
}

func launch(tb testing.TB, s *Server) *Server {
	tb.Helper()
	s.daemon = daemon.Start(tb, s.setup)
	tb.Cleanup(s.Stop) // runs before daemon's SIGKILL, which would leave shared memory behind
	return s
}

func (s *Server) setup(d *daemon.Server) error {
	postgres, err := findProgram("postgres")
	if err != nil {
		return err
	}
	if s.port, err = d.Port(); err != nil {
		return err
	}
	if err := chownForServer(d.Dir); err != nil {
		return err
	}
	args := []string{"-D", "data", "-p", strconv.Itoa(s.port), "-c", "listen_addresses=127.0.0.1", "-c", "unix_socket_directories="}
	for _, setting := range s.settings {
		args = append(args, "-c", setting)
	}
	d.Command = func() *exec.Cmd { return command(d.Dir, postgres, args...) }
	d.Ready = func(ctx context.Context) error { return execSQL(ctx, s.URL("postgres"), "SELECT") }
	if s.source != nil {
		return s.source.copyTo(d.Dir)
	}
	if err := run(d.Dir, "initdb", "-D", "data", "-U", "postgres", "-E", "UTF8", "--no-locale", "--no-sync"); err != nil {
		return err
	}
	const access = "host all,replication postgres 127.0.0.0/8 trust\nhost all all 127.0.0.0/8 scram-sha-256\n"
	return os.WriteFile(filepath.Join(d.Dir, "data", "pg_hba.conf"), []byte(access), 0o600)
}

// run runs one of PostgreSQL's programs in dir.
func run(dir, name string, args ...string) error {
	path, err := findProgram(name)
	if err != nil {
		return err
	}
	if out, err := command(dir, path, args...).CombinedOutput(); err != nil {
		return fmt.Errorf("%s: %w\n%s", name, err, out)
	}
	return nil
}

// findProgram returns the path of a program on PATH or in Debian's directories.
func findProgram(name string) (string, error) {
	versions, _ := filepath.Glob("/usr/lib/postgresql/*/bin/" + name) // fails only for an invalid pattern
	slices.Reverse(versions)                                          // newest first
	for _, candidate := range slices.Concat([]string{name}, versions, []string{"/usr/sbin/" + name}) {
		if path, err := exec.LookPath(candidate); err == nil {
			return path, nil
		}
	}
	return "", fmt.Errorf("%s is missing: run make needs", name)
}

// command returns a command that runs in dir, as nobody if the tests run as root.
func command(dir, path string, args ...string) *exec.Cmd {
	cmd := exec.Command(path, args...)
	cmd.Dir, cmd.SysProcAttr = dir, childproc.Attributes()
	if os.Getuid() == 0 {
		runAsNobody(cmd)
	}
	return cmd
}

// chownForServer gives a file or directory to the user that the server runs as.
func chownForServer(path string) error {
	if os.Getuid() != 0 {
		return nil
	}
	return os.Chown(path, nobodyUID, nobodyUID)
}

// Start starts a stopped server, and waits until it accepts connections.
func (s *Server) Start(tb testing.TB) {
	tb.Helper()
	if err := s.daemon.Start(); err != nil {
		tb.Fatal(err)
	}
}

// Stop ends the server without a checkpoint, like a crash. It also ends a frozen server.
func (s *Server) Stop() {
	s.daemon.Process.Signal(syscall.SIGQUIT)
	s.thaw()
	<-s.daemon.Process.Exited()
}

// ShutDown ends the server gracefully. It disconnects the clients instead of waiting for them.
func (s *Server) ShutDown(tb testing.TB) {
	tb.Helper()
	s.daemon.Process.Signal(syscall.SIGINT)
	if err := s.daemon.Process.Stop(); err != nil { // Stop sends SIGTERM; without the earlier SIGINT, the server would wait for its clients
		tb.Fatal(err)
	}
}

// Address returns the server's host and port.
func (s *Server) Address() string { return fmt.Sprint("127.0.0.1:", s.port) }

// URL returns the superuser's URL for a database.
func (s *Server) URL(database string) string {
	return fmt.Sprintf("postgres://postgres@127.0.0.1:%d/%s?sslmode=disable", s.port, database)
}

// Database creates an empty database and returns its URL.
func (s *Server) Database(tb testing.TB) string {
	tb.Helper()
	name := fmt.Sprint("test", s.databases.Add(1))
	if err := execSQL(context.Background(), s.URL("postgres"), "CREATE DATABASE "+name+" TEMPLATE template0"); err != nil {
		tb.Fatal(err)
	}
	return s.URL(name)
}

func execSQL(ctx context.Context, url, sql string) error {
	ctx, cancel := context.WithTimeout(ctx, waittest.Timeout)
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
	err    error
}

// Database starts the server on first use, and returns the URL of a new, empty database.
func (s *Shared) Database(tb testing.TB) string {
	tb.Helper()
	if _, err := s.URL(); err != nil {
		tb.Fatal(err)
	}
	return s.server.Database(tb)
}

// URL starts the server on first use, and returns the URL of the database "postgres".
func (s *Shared) URL() (string, error) {
	s.start.Do(func() {
		s.server.settings = []string{"fsync=off", "max_connections=300", "max_prepared_transactions=4"}
		s.server.daemon, s.err = daemon.New(s.server.setup)
	})
	return s.server.URL("postgres"), s.err
}

// Restart crashes the running server, and starts it again. No other test may be using it.
func (s *Shared) Restart() error {
	s.server.Stop()
	return s.server.daemon.Start()
}

// Close stops the server, if it was started.
func (s *Shared) Close() {
	if s.server.daemon != nil {
		s.server.Stop()
		_ = s.server.daemon.Close() // the next test run removes a leftover directory
	}
}
