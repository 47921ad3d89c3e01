// SPDX-License-Identifier: Apache-2.0

//go:build integration

package pgjournal

import (
	"context"
	"errors"
	"fmt"
	"net"
	"sync/atomic"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/host/internal/store/shared"
	"github.com/longshore-go/longshore/internal/journal/stored"
	"github.com/longshore-go/longshore/internal/testkit/postgres"
)

// countingConn counts round trips: the replies that follow a write.
type countingConn struct {
	net.Conn
	wrote atomic.Bool
	trips atomic.Int32
}

func (c *countingConn) Write(p []byte) (int, error) {
	c.wrote.Store(true)
	return c.Conn.Write(p)
}

func (c *countingConn) Read(p []byte) (int, error) {
	n, err := c.Conn.Read(p)
	if c.wrote.Swap(false) {
		c.trips.Add(1)
	}
	return n, err
}

func configuredPool(t *testing.T, url string, configure func(*pgxpool.Config)) *pgxpool.Pool {
	c := must(pgxpool.ParseConfig(url))
	configure(c)
	pool := must(pgxpool.NewWithConfig(t.Context(), c))
	t.Cleanup(pool.Close)
	return pool
}

func countRoundTrips(c *pgxpool.Config) {
	c.MaxConns = 1
	c.ShouldPing = func(context.Context, pgxpool.ShouldPingParams) bool { return false } // pings depend on timing, and would add round trips
	c.ConnConfig.DialFunc = func(ctx context.Context, network, address string) (net.Conn, error) {
		conn, err := new(net.Dialer).DialContext(ctx, network, address)
		return &countingConn{Conn: conn}, err
	}
}

func TestInboxTakesThreeRoundTrips(t *testing.T) {
	t.Parallel()
	urls := map[string]string{"direct": server.Database(t), "PgBouncer": server.PgBouncer(t)}
	for route, url := range urls {
		ledger := postgres.Pool(t, url+bouncerSetting)
		execute(t, ledger, "CREATE TABLE ledger (entry text)")
		for _, mode := range []string{"cache_statement", "cache_describe", "describe_exec", "exec", "simple_protocol"} {
			if route == "PgBouncer" && mode == "cache_statement" {
				continue // this mode does not work through PgBouncer
			}
			t.Run(route+" "+mode, func(t *testing.T) {
				pool := configuredPool(t, url+"&default_query_exec_mode="+mode, countRoundTrips)
				execute(t, ledger, "DELETE FROM ledger")
				n := newNode(t, pool)
				events := host.To[[]byte](n.Host, n.bus.To("events"))
				var conn atomic.Pointer[countingConn]
				n.start(func(ctx context.Context, m *rawMessage) error {
					conn.Store(ctx.Value(inboxKey{}).(*inboxTx).raw.Conn().(*socket).Conn.(*countingConn))
					if string(m.Value) == "quiet" {
						return book(ctx, m)
					}
					return errors.Join(book(ctx, m), events.PublishWith(m, m.Value))
				}, host.Inbox(), host.Publishes(events), host.ByKey(), host.KeepOrder())
				trips := func(payload string) int32 {
					n.broker.Handled(t, "orders", identified(mode+payload, payload))
					return conn.Load().trips.Swap(0)
				}
				trips("first") // the first transaction fills the statement caches
				want := "3 3 2"
				if mode == "describe_exec" { // this mode describes each statement before executing it
					want = "5 6 3"
				}
				if got := fmt.Sprint(trips("quiet"), trips("publishes"), trips("first")); got != want {
					t.Errorf("got %s round trips without a publish, with one and for a duplicate, want %s", got, want)
				}
				wantLedger(t, ledger, "first publishes quiet")
			})
		}
	}
}

var forAnHour = shared.InboxOptions{Retention: time.Hour}

// beginMarked begins an inbox transaction that inserts an inbox row for the ID in mark. It returns the
// transaction twice: as the host sees it, and as a handler sees it.
func beginMarked(t *testing.T, j *Journal, mark string) (shared.InboxTx, pgx.Tx) {
	tx := must(j.Shared().BeginInbox(t.Context(), [][]byte{[]byte(mark)}, nil, forAnHour))
	t.Cleanup(tx.Rollback)
	return tx, InboxTx(tx.Context(t.Context()))
}

func TestKeepalivesApplyOnlyToTheInbox(t *testing.T) {
	t.Parallel()
	ctx, direct := t.Context(), server.Database(t)+bouncerSetting
	for name, pool := range map[string]*pgxpool.Pool{
		"direct":    postgres.Pool(t, direct),
		"PgBouncer": postgres.Pool(t, server.PgBouncer(t)+bouncerSetting),
		"a hook resets the session": configuredPool(t, direct, func(c *pgxpool.Config) {
			c.PrepareConn = func(ctx context.Context, conn *pgx.Conn) (bool, error) {
				return true, errorOf(conn.Exec(ctx, "RESET ALL"))
			}
		}),
	} {
		const countSettings = "SELECT count(*) FROM pg_settings WHERE name LIKE 'tcp_keepalives%' AND source = 'session'"
		tx, handler := beginMarked(t, newNode(t, pool).start(nil).journal, name)
		var got int
		succeed(t, handler.QueryRow(ctx, countSettings).Scan(&got), tx.Commit(ctx, nil))
		if got != 3 {
			t.Errorf("%s: the transaction has %d keepalive settings, want 3", name, got)
		}
		for range 10 { // repeat, because PgBouncer rotates its server connections
			succeed(t, pool.QueryRow(ctx, countSettings).Scan(&got))
			if got != 0 {
				t.Fatalf("%s: %d settings have leaked to the application", name, got)
			}
		}
	}
}

func TestInboxPreparesItsStatementAgainAfterAHandlerDeallocatesIt(t *testing.T) {
	t.Parallel()
	n := newNode(t, postgres.Pool(t, server.Database(t)+bouncerSetting+"&pool_max_conns=1"))
	var prepared atomic.Int64
	n.start(func(ctx context.Context, _ *rawMessage) error {
		tag, err := InboxTx(ctx).Exec(ctx, "SELECT FROM pg_prepared_statements WHERE generic_plans + custom_plans > 0")
		prepared.Add(tag.RowsAffected())
		return errors.Join(err, errorOf(InboxTx(ctx).Exec(ctx, "DEALLOCATE ALL")))
	}, host.Inbox())
	n.broker.Handled(t, "orders", identified("1", "first"))
	n.broker.Handled(t, "orders", identified("2", "second"))
	equal(t, prepared.Load(), 2)
}

func TestEndOfAnInboxTransaction(t *testing.T) {
	t.Parallel()
	ctx, pool := t.Context(), newPool(t)
	execute(t, pool, "CREATE TABLE once (n int UNIQUE DEFERRABLE INITIALLY DEFERRED)")
	j := newNode(t, pool).start(nil).journal
	for name, messages := range map[string][]stored.Outgoing{"without a publish": nil, "with a publish": {{Copy: host.Copy{To: core.Destination{Endpoint: "other"}}}}} {
		t.Run("prevents further use "+name, func(t *testing.T) {
			for _, keep := range []func(pgx.Tx) (use func() error){
				func(tx pgx.Tx) func() error {
					return func() error { return errorOf(tx.Exec(ctx, "SELECT")) }
				},
				func(tx pgx.Tx) func() error {
					nested := must(tx.Begin(ctx))
					return func() error { return errorOf(nested.Exec(ctx, "SELECT")) }
				},
				func(tx pgx.Tx) func() error {
					objects := tx.LargeObjects()
					return func() error { return errorOf(objects.Create(ctx, 0)) }
				},
			} {
				tx, handler := beginMarked(t, j, "used")
				use := keep(handler)
				succeed(t, use(), tx.Commit(ctx, messages))
				equal(t, use(), pgx.ErrTxClosed)
			}
		})
		t.Run("reports a rollback "+name, func(t *testing.T) {
			for _, statement := range []string{"INSERT INTO once VALUES (1), (1)", "SELECT 1/0"} {
				tx, handler := beginMarked(t, j, "failed")
				equal(t, tx.Found([]byte("failed")), false)
				handler.Exec(ctx, statement)
				if err := tx.Commit(ctx, messages); err == nil || errors.Is(err, shared.ErrUnavailable) {
					t.Errorf("after %s: got %v, want a failure of the handler", statement, err)
				}
				tx.Rollback()
				equal(t, errorOf(handler.Exec(ctx, "SELECT")), pgx.ErrTxClosed)
			}
		})
	}
}

func TestTransactionThatReplacesTheInboxsOwnIsNotCommitted(t *testing.T) {
	t.Parallel()
	const chain = "ROLLBACK AND CHAIN"
	ctx, pool := t.Context(), newLedger(t)
	j := newNode(t, pool).start(nil).journal
	for name, replace := range map[string]func(pgx.Tx) error{
		"Exec":           func(tx pgx.Tx) error { return errorOf(tx.Exec(ctx, chain)) },
		"two statements": func(tx pgx.Tx) error { return errorOf(tx.Exec(ctx, "SELECT 1; ROLLBACK; BEGIN")) },
		"Conn":           func(tx pgx.Tx) error { return errorOf(tx.Conn().Exec(ctx, chain)) },
		"Begin":          func(tx pgx.Tx) error { return errorOf(must(tx.Begin(ctx)).Exec(ctx, chain)) },
		"Query":          func(tx pgx.Tx) error { return errorOf(pgx.CollectRows(must(tx.Query(ctx, chain)), pgx.RowTo[int])) },
		"SendBatch": func(tx pgx.Tx) error {
			return tx.SendBatch(ctx, &pgx.Batch{QueuedQueries: []*pgx.QueuedQuery{{SQL: chain}}}).Close()
		},
	} {
		inbox, tx := beginMarked(t, j, name)
		succeed(t, replace(tx), errorOf(tx.Exec(ctx, insertEntry, name)))
		if err := inbox.Commit(ctx, nil); !errors.Is(err, errRolledBack) {
			t.Errorf("%s: got %v, want %v", name, err, errRolledBack)
		}
		inbox.Rollback()
	}
	// After COMMIT AND CHAIN the inbox row is committed and a retry would be skipped, so Commit must succeed.
	inbox, tx := beginMarked(t, j, "committed")
	succeed(t, errorOf(tx.Exec(ctx, "COMMIT AND CHAIN")), errorOf(tx.Exec(ctx, insertEntry, "kept")), inbox.Commit(ctx, nil))
	wantLedger(t, pool, "kept")
}
