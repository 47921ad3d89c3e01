// SPDX-License-Identifier: Apache-2.0

//go:build integration

package pgjournal

import (
	"context"
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/host/hosttest"
	"github.com/longshore-go/longshore/internal/testkit/postgres"
	"github.com/longshore-go/longshore/internal/testkit/waittest"
)

// cheapPassword is the password "x", hashed with one iteration instead of 4,096. The server enforces its
// connection limit only after the login, and on a busy machine that many slow logins make heartbeats time out.
const cheapPassword = "SCRAM-SHA-256$1:c2FsdA==$LzZnpJx9nyllHcButE6xdMfvR0D6Q/nY1+IfZB/t0N0=:DHjdQWhf2UfGb66KdZjVrwxEI6+FrasCnM9Yoswga4o="

func acked(n *node) uint64 { return n.Health().Endpoints[0].Subscriptions[0].Counters.Acked }

// limitedRole creates a role with a connection limit, which owns the ledger table. It returns a superuser's
// pool, a pool of 16 connections for the role, and the role's name.
func limitedRole(t *testing.T, connections int) (admin, limited *pgxpool.Pool, role string) {
	admin = newLedger(t)
	role = "role_of_" + admin.Config().ConnConfig.Database
	execute(t, admin, fmt.Sprintf(`CREATE ROLE %[1]s LOGIN PASSWORD '%[4]s' CONNECTION LIMIT %[2]d;
		GRANT CREATE ON DATABASE %[3]s TO %[1]s; ALTER TABLE ledger OWNER TO %[1]s`, role, connections, admin.Config().ConnConfig.Database, cheapPassword))
	url := strings.Replace(admin.Config().ConnString(), "postgres@", role+":x@", 1)
	return admin, postgres.Pool(t, url+"&pool_max_conns=16"), role
}

// busyNode is a replica with 16 inbox workers that never run out of messages.
type busyNode struct {
	*node
	running atomic.Int32 // the number of handlers that are running
	gate    sync.Mutex   // handlers block while the test holds this lock
	unready atomic.Pointer[string]
}

func startBusyNode(t *testing.T, pool *pgxpool.Pool, name string) *busyNode {
	n := &busyNode{node: newNode(t, pool)}
	var sent atomic.Int64
	send := func() { n.broker.Deliver("orders", identified(fmt.Sprint(name, sent.Add(1)), "x")) }
	n.start(func(ctx context.Context, _ *rawMessage) error {
		n.running.Add(1)
		defer n.running.Add(-1)
		if t.Context().Err() != nil {
			return nil
		}
		if h := n.Health(); !h.Ready {
			n.unready.Store(&h.Reason)
		}
		n.gate.Lock()
		send()
		n.gate.Unlock()
		return errorOf(InboxTx(ctx).Exec(ctx, "SELECT pg_sleep(0.1)"))
	}, host.Inbox(), host.Workers(16), host.MaxAttempts(1), host.StoreDeadLetters())
	for range 32 {
		send()
	}
	return n
}

// awaitAllWorkers blocks the handlers until all 16 have a connection. On a busy machine, they might
// otherwise never run at the same moment.
func (n *busyNode) awaitAllWorkers() {
	n.t.Helper()
	n.gate.Lock()
	defer n.gate.Unlock()
	waittest.Until(n.t, "all workers run", func() bool { return n.running.Load() == 16 })
}

// expectSteady checks that the replica keeps handling messages for three more heartbeats.
func (n *busyNode) expectSteady() {
	n.t.Helper()
	for range 3 {
		before, at := acked(n.node), n.journal.Shared().View().At
		n.until("the replica has made progress", func(host.Health) bool {
			view := n.journal.Shared().View()
			succeed(n.t, view.Err)
			return acked(n.node) > before && view.At != at
		})
	}
	if reason := n.unready.Load(); reason != nil {
		n.t.Errorf("the replica was unready: %s", *reason)
	}
}

func TestInboxGivesWayWhenTheRoleRunsOutOfConnections(t *testing.T) {
	t.Parallel()
	admin, pool, role := limitedRole(t, 14)
	a := startBusyNode(t, pool, "a")
	waittest.Until(t, "the cause is logged", func() bool { return len(a.log.Lines("WARN", "short of connections", "CONNECTION LIMIT")) > 0 })
	a.journal.db.pool.Reset() // simulates the journal's connections reaching their maximum lifetime
	a.expectSteady()

	b := startBusyNode(t, pool, "b")
	b.expectSteady()
	a.expectSteady()

	execute(t, admin, "ALTER ROLE "+role+" CONNECTION LIMIT -1")
	a.awaitAllWorkers()
}

func TestInboxMakesRoomForAQueryOutsideATransaction(t *testing.T) {
	t.Parallel()
	const connections = 6
	admin, pool, role := limitedRole(t, -1)
	d := open(t, pool, "shop").db
	var conns []*pgxpool.Conn
	for range connections {
		conn, err := d.inbox.Acquire(t.Context())
		succeed(t, err)
		conns = append(conns, conn)
	}
	for _, conn := range conns {
		conn.Release()
	}
	execute(t, admin, fmt.Sprintf("ALTER ROLE %s CONNECTION LIMIT %d", role, connections))
	d.pool.Reset()

	_, err := schemaVersion(t.Context(), d.pool)
	succeed(t, err)
}

func TestInboxMakesRoomForAReplicaThatTheServerRefuses(t *testing.T) {
	t.Parallel()
	admin, pool, role := limitedRole(t, -1)
	a := startBusyNode(t, pool, "a")
	a.awaitAllWorkers()
	execute(t, admin, "ALTER ROLE "+role+" CONNECTION LIMIT 14") // replica a already has its connections, so only replica b is refused
	startBusyNode(t, pool, "b").expectSteady()
	a.expectSteady()
}

func TestMessageWhoseDuplicateIsStuckWaitsAloneUntilThatReplicaStops(t *testing.T) {
	t.Parallel()
	for kind, register := range singleAndBatch {
		t.Run(kind, func(t *testing.T) {
			t.Parallel()
			pool := newLedger(t)
			started := make(chan struct{})
			stuck := newNode(t, pool, host.WithDrainLimit(time.Millisecond)).start(func(ctx context.Context, _ *rawMessage) error {
				close(started)
				<-ctx.Done()
				return ctx.Err()
			}, host.Inbox())
			stuck.broker.Deliver("orders", identified("twin", "stuck"))
			waittest.Receive(t, started)

			n := newNode(t, pool)
			register(n, book, host.Inbox(), host.MaxAttempts(1), host.StoreDeadLetters())
			n.start(nil).broker.Deliver("orders", identified("twin", "twin"), identified("1", "other"))
			n.awaitAcked(1)
			wantLedger(t, pool, "other")
			if len(n.log.Lines("WARN", "message_id=twin", "inbox row has been locked", "restart its replica")) == 0 {
				t.Error("the log does not name the waiting message")
			}

			stuck.service.Stop()
			n.awaitAcked(2)
			wantLedger(t, pool, "other twin")
		})
	}
}

func TestFullPoolStopsOnlyInboxHandlersUntilAConnectionIsFree(t *testing.T) {
	t.Parallel()
	n := newNode(t, poolOfSize(t, 1))
	var seen calls
	n.broker.Source("audit", hosttest.Session())
	host.Handle(n.bus.Subscription("audit"), failOnce(&seen), host.LocalRetries())
	n.start(func(_ context.Context, m *rawMessage) error {
		seen.add("%s", m.Value)
		return nil
	}, host.Inbox(), host.MaxAttempts(1), host.StoreDeadLetters())
	stuck, err := n.journal.Shared().BeginInbox(t.Context(), [][]byte{[]byte("stuck")}, nil, forAnHour)
	succeed(t, err)
	defer stuck.Rollback()

	n.broker.Deliver("orders", identified("1", "order"))
	n.broker.Deliver("audit", hosttest.Text("retried"))
	seen.await(t, "retried")
	stuck.Rollback()
	seen.await(t, "retried", "order")
}
