// SPDX-License-Identifier: Apache-2.0

//go:build integration && unix

package docs_test

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/longshore-go/longshore/internal/testkit/daemon"
	"github.com/longshore-go/longshore/internal/testkit/filetest"
	"github.com/longshore-go/longshore/internal/testkit/postgres"
	"github.com/longshore-go/longshore/internal/testkit/programtest"
	"github.com/longshore-go/longshore/internal/testkit/waittest"
)

// newStoppingShop builds a copy of the shop with the guide's diff applied. Its handler suspends the
// process as a breakpoint would. The environment variable LEASE overrides the guide's lease.
func newStoppingShop(t *testing.T) string {
	t.Helper()
	program := applyDiff(t, filetest.Text(t, "../../examples/shop/main.go"), codeBlocks(t, filetest.Text(t, "../../docs/guides/testing.md"), "diff")[0])
	dir := newModule(t, strings.Replace(program, `"1h"`, `cmp.Or(os.Getenv("LEASE"), "1h")`, 1))
	for _, name := range []string{"api.go", "broker.go", "events.go", "json.go", "schema.go", "postgres_test.go"} {
		writeFile(t, dir, name, filetest.Text(t, "../../examples/shop/"+name))
	}
	const breakpoint = " \ttx := pgjournal.InboxTx(ctx)\n+\tbreakpoint(ctx, m.Attempt())\n"
	writeFile(t, dir, "worker.go", applyDiff(t, filetest.Text(t, "../../examples/shop/worker.go"), breakpoint))
	if err := os.CopyFS(dir, os.DirFS("testdata/debugging")); err != nil {
		t.Fatal(err)
	}
	if err := programtest.BuildInto(dir, "./plugins/postgres/longshore-transport-postgres"); err != nil {
		t.Fatal(err)
	}
	run(t, dir, "go build -o shop && go test -vet=off -tags integration -c -o shop.test")
	return dir
}

func startProgram(t *testing.T, readyText string, env []string, path string, args ...string) *daemon.Server {
	t.Helper()
	return daemon.Start(t, func(s *daemon.Server) error {
		s.Command = func() *exec.Cmd {
			cmd := exec.Command(path, args...)
			cmd.Env = append(cmd.Environ(), "KAFKA_BROKERS=", "SHOP_ADDRESS=127.0.0.1:0")
			cmd.Env = append(cmd.Env, env...)
			return cmd
		}
		s.Ready = s.HasLogged(readyText)
		return nil
	})
}

func awaitLog(t *testing.T, s *daemon.Server, text string) {
	t.Helper()
	waittest.Until(t, "the log has "+text, func() bool { return strings.Contains(s.Output(), text) })
}

// awaitQuery waits until a query returns true.
func awaitQuery(t *testing.T, url, query string) {
	t.Helper()
	pool := postgres.Pool(t, url)
	waittest.Until(t, query, func() (done bool) {
		if err := pool.QueryRow(t.Context(), query).Scan(&done); err != nil {
			t.Fatal(err)
		}
		return done
	})
}

// stoppedFor returns a query that is true once the handler's transaction has been idle for interval.
func stoppedFor(interval string) string {
	return `SELECT EXISTS (SELECT FROM pg_stat_activity
		WHERE state = 'idle in transaction' AND state_change < now() - interval '` + interval + `')`
}

// pastFixedTimers is longer than the plugin and replica heartbeat timeouts, which cannot be configured.
const pastFixedTimers = "11 seconds"

func TestDebuggingGuide(t *testing.T) {
	t.Parallel()
	dir := newStoppingShop(t)
	stopAtOrder := func(t *testing.T, env ...string) (shop *daemon.Server, url string) {
		url = postgres.New(t, "fsync=off").URL("postgres")
		shop = startProgram(t, "host is ready", append(env, "DATABASE_URL="+url), filepath.Join(dir, "shop"))
		awaitQuery(t, url, `SELECT longshore_queue.publish('orders', '{"order": 7, "item": "rope", "quantity": 1}', key => '7',
			headers => '{"ce-specversion": "1.0", "ce-id": "1", "ce-source": "/test", "ce-type": "order.placed"}')`)
		awaitLog(t, shop, "at the breakpoint")
		return shop, url
	}

	t.Run("a breakpoint that outlasts the lease cancels the handler", func(t *testing.T) {
		t.Parallel()
		shop, url := stopAtOrder(t, "LEASE=3s")
		awaitQuery(t, url, stoppedFor("3 seconds"))
		shop.Process.Signal(syscall.SIGCONT)
		awaitLog(t, shop, "continued with the cause: the message is being reassigned")
	})
	t.Run("the service survives a breakpoint", func(t *testing.T) {
		t.Parallel()
		shop, url := stopAtOrder(t)
		awaitQuery(t, url, stoppedFor(pastFixedTimers))
		awaitQuery(t, url, "SELECT due > now() + interval '50 minutes' FROM longshore_queue.deliveries")
		shop.Process.Signal(syscall.SIGCONT)
		awaitQuery(t, url, "SELECT NOT EXISTS (SELECT FROM longshore_queue.messages)")
		awaitQuery(t, url, "SELECT quantity = 99 FROM stock WHERE item = 'rope'")
		expectUndisturbed(t, shop.Output())
	})
	t.Run("the test survives a breakpoint", func(t *testing.T) {
		t.Parallel()
		url := postgres.New(t, "fsync=off").URL("postgres")
		test := startProgram(t, "at the breakpoint", []string{"DATABASE_URL=" + url}, filepath.Join(dir, "shop.test"), "-test.run=^TestOneOrder$")
		awaitQuery(t, url, stoppedFor(pastFixedTimers))
		test.Process.Signal(syscall.SIGCONT)
		waittest.Receive(t, test.Process.Exited())
		if test.Process.ExitCode() != 0 {
			t.Error("TestOneOrder has failed")
		}
		expectUndisturbed(t, test.Output())
	})
}

// expectUndisturbed checks that the handler ran once and that its context was not cancelled.
func expectUndisturbed(t *testing.T, log string) {
	t.Helper()
	if strings.Count(log, "handling attempt") != 1 || !strings.Contains(log, "continued with the cause: <nil>") {
		t.Error("want one call of the handler, with a context that is not cancelled")
	}
}
