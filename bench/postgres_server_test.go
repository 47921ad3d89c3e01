// SPDX-License-Identifier: Apache-2.0

//go:build integration && unix

package bench

import (
	"bufio"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"
	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/host/pgjournal"
	"github.com/longshore-go/longshore/internal/testkit/postgres"
)

// insertRow is the application's own work in a transaction.
const insertRow = "INSERT INTO orders (customer, amount) VALUES ($1, $2)"

// A pgServer is a PostgreSQL server with default settings, so every commit is synced.
type pgServer struct{ *postgres.Server }

func newPGServer(b *testing.B, settings ...string) pgServer {
	return pgServer{postgres.New(b, settings...)}
}

// reset empties the server's main database and returns its URL. The checkpoint keeps the
// previous sample's writes out of this one.
func (pg pgServer) reset(s *sample) string {
	url := pg.URL("postgres")
	conn, err := pgx.Connect(s.ctx, url)
	s.check(err)
	// A killed program's last statement may still run, and could deadlock with DROP.
	_, err = conn.Exec(s.ctx, `SELECT pg_terminate_backend(pid) FROM pg_stat_activity
		WHERE datname = current_database() AND backend_type = 'client backend' AND pid <> pg_backend_pid()`)
	s.check(err)
	_, err = conn.Exec(s.ctx, `DROP SCHEMA IF EXISTS longshore, longshore_queue, public CASCADE; CREATE SCHEMA public;
		CREATE TABLE orders (id bigint GENERATED ALWAYS AS IDENTITY PRIMARY KEY, customer integer, amount float8); CHECKPOINT`)
	s.check(err)
	s.check(conn.Close(s.ctx))
	return url
}

func withConnections(url string, n int) string { return fmt.Sprint(url, "&pool_max_conns=", n) }

func (s *sample) pgJournal(pool *pgxpool.Pool) *pgjournal.Journal {
	j, err := pgjournal.Open(s.ctx, pool, "bench")
	s.check(err)
	s.Cleanup(func() { s.checkClosed(j.Close(context.Background())) })
	return j
}

// replica returns a service on the synthetic transport, with a pool and a journal of its own.
func (s *sample) replica(url string) *service {
	return s.synthetic(host.WithJournal(s.pgJournal(postgres.Pool(s, url))))
}

// shortened returns v, reduced in proportion if the scale is below 0.1 (a smoke run).
func shortened[T time.Duration | int](v T) T { return T(float64(v) * min(10**scale, 1)) }

// span starts a measurement of the given processes and the server. The returned function ends it
// and reports the figures for n messages.
func (s *sample) span(pids []int) (report func(n int)) {
	m := s.meter(0)
	m.pids = func() []int { return pids }
	server, start := serverCPU(), m.read()
	return func(n int) {
		end, server, count := m.read(), serverCPU()-server, float64(max(n, 1))
		s.ReportMetric(count/end.at.Sub(start.at).Seconds(), "msg/s")
		if end.cpu > 0 {
			s.ReportMetric(float64(end.cpu-start.cpu)/count, "cpu-ns/msg")
			s.ReportMetric(float64(server)/count, "postgres-cpu-ns/msg")
		}
	}
}

// A usage is what a consumer and the server have used up to some moment.
type usage struct {
	consumer reading
	server   time.Duration
	commits  int64
}

// usageReader returns a function that reads the usage of a program and the server. It connects in
// advance, so that the connection's cost is not measured.
//
// Commits are counted by transaction IDs, because the server's statistics lag by a second or more.
// Only transactions that write take an ID, and only those wait for the disk.
func (pg pgServer) usageReader(s *sample) (read func(pid int) usage) {
	pool := postgres.Pool(s, pg.URL("postgres"))
	s.check(pool.Ping(s.ctx))
	return func(pid int) usage {
		u := usage{consumer: s.read(withPlugins(pid)), server: serverCPU()}
		s.check(pool.QueryRow(s.ctx, "SELECT pg_snapshot_xmax(pg_current_snapshot())::text::bigint").Scan(&u.commits))
		return u
	}
}

// reportUsage reports the rate and the cost of n messages between two readings.
func (s *sample) reportUsage(n int, from, to usage) {
	s.reportRate(n, from.consumer, to.consumer)
	if to.server > 0 {
		s.ReportMetric(float64(to.server-from.server)/float64(n), "postgres-cpu-ns/msg")
	}
	s.ReportMetric(float64(to.commits-from.commits)/float64(n), "commits/msg")
}

// serverCPU returns the CPU time of this process's PostgreSQL server, on Linux.
func serverCPU() (total time.Duration) {
	const tick = 10 * time.Millisecond
	children := func(pid int) (pids []int) {
		files, _ := filepath.Glob("/proc/[0-9]*/stat")
		for _, file := range files {
			stat, _ := os.ReadFile(file) // empty if the process has exited
			var child, parent int
			var state string
			if _, err := fmt.Sscanf(string(stat), "%d (postgres) %s %d", &child, &state, &parent); err == nil && parent == pid {
				pids = append(pids, child)
				for _, field := range strings.Fields(string(stat))[15:17] { // cutime and cstime: the CPU time of children that have exited
					ticks, _ := strconv.Atoi(field)
					total += time.Duration(ticks) * tick
				}
				cpu, _ := cpuTime(child) // 0 if it has just exited
				total += cpu
			}
		}
		return pids
	}
	for _, postmaster := range children(os.Getpid()) {
		children(postmaster)
	}
	return total
}

// river runs one benchmark of the program in bench/river.
func (pg pgServer) river(s *sample, url string, args ...string) {
	cmd := exec.CommandContext(s.ctx, s.riverProgram(), slices.Concat([]string{"-url", url, "-n", strconv.Itoa(s.n), "-order", string(payload), "-row", insertRow}, args)...)
	cmd.Stderr = os.Stderr
	in, err := cmd.StdinPipe() // closes if this process dies, which stops the program
	s.check(err)
	pipe, err := cmd.StdoutPipe()
	s.check(err)
	s.check(cmd.Start())
	s.Cleanup(func() { _ = cmd.Wait() }) // the process is killed when s.ctx is cancelled
	var pids []int
	if runtime.GOOS == "linux" {
		pids = []int{cmd.Process.Pid}
	}
	out := bufio.NewReader(pipe)
	_, err = out.ReadBytes('\n')
	s.check(err)
	report := s.span(pids)
	_, err = in.Write([]byte{'\n'})
	s.check(err)
	var delays []time.Duration
	s.check(json.NewDecoder(out).Decode(&delays))
	if delays == nil {
		report(s.n)
	} else {
		s.reportDelays(delays)
	}
}

// checkClosed checks the result of closing a PostgreSQL journal. A sample ends by aborting its host, which
// leaves the replica so little time to deregister that a busy machine can miss it.
func (s *sample) checkClosed(err error) {
	if !errors.Is(err, context.DeadlineExceeded) && !pgconn.Timeout(err) {
		s.check(err)
	}
}
