// SPDX-License-Identifier: Apache-2.0

//go:build integration && unix

package compat_test

import (
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/internal/testkit/filetest"
	"github.com/longshore-go/longshore/internal/testkit/postgres"
	"github.com/longshore-go/longshore/internal/testkit/servicetest"
	"github.com/longshore-go/longshore/pluginapi"
	pgqueue "github.com/longshore-go/longshore/plugins/postgres"
	"github.com/longshore-go/longshore/plugins/postgres/settings"
)

// queueWait is the length of the recorded delays and leases.
const queueWait = time.Hour

// queueRecord is the JSON data that is saved with each release's dump of the PostgreSQL queue.
type queueRecord struct {
	Migrations []string   `json:"migrations"` // the result of migrationDigests
	Received   []received `json:"received"`   // the deliveries that drainQueue returned
}

func TestPostgreSQLQueuesOfEarlierReleases(t *testing.T) {
	server := postgres.New(t, "fsync=off")
	each(t, "releases/*/queue.sql", func(t *testing.T, dump string) {
		var want queueRecord
		check(t, json.Unmarshal(read(t, filepath.Join(filepath.Dir(dump), "queue.json")), &want))

		t.Run("every message is delivered whole", func(t *testing.T) {
			if diff := cmp.Diff(drainQueue(t, restore(t, server, dump)), want.Received); diff != "" {
				t.Errorf("deliveries (-got +want):\n%s", diff)
			}
		})
		t.Run("the documented SQL works", func(t *testing.T) {
			checkQueueSQL(t, restore(t, server, dump))
		})
		// A released migration must not change, because existing databases would never run it again.
		t.Run("released migrations are unchanged", func(t *testing.T) {
			got := migrationDigests(t)
			for i, digest := range want.Migrations {
				if i >= len(got) || got[i] != digest {
					t.Errorf("plugins/postgres/schema/%d has changed: restore it, and add a version instead", i+1)
				}
			}
		})
	})
}

func TestToolsReportAnOldQueueAsNotSearched(t *testing.T) {
	t.Parallel()
	url := restore(t, postgres.New(t, "fsync=off"), "testdata/releases/2fb84b73/queue.sql")
	service := filetest.Temp(t, "service.yaml", fmt.Appendf(nil, `
journal: {postgres: %[1]q, service: shop}
endpoints:
  bus: {transport: postgres, settings: {url: %[1]q}}
subscriptions:
  - {from: bus, name: orders, options: {group: shipping}, forward: {to: bus, name: shipped}}
`, url))
	longshore(t, "", "", "journal", "migrate", service)
	q := openQueue(t, url)
	const state = "SELECT max(version), (SELECT count(*) FROM longshore_queue.messages) FROM longshore_queue.migrations"
	before := q.rows(state)
	const advice, incomplete = "longshore-transport-postgres --migrations", 11
	wantExit(t, incomplete, advice, "find", service, "alice")
	wantExit(t, incomplete, advice, "erase", service, "--key", "alice", "--queued", "--yes")
	wantExit(t, incomplete, advice, "retries", "list", service)
	wantExit(t, incomplete, advice, "scheduled", "list", service)
	wantExit(t, 0, "bus", "doctor", service)
	q.wantRows(state, before)

	_, err := q.pool.Exec(q.ctx, pgqueue.MigrationSQL())
	check(t, err)
	wantExit(t, 0, "alice 2", "find", service, "alice")
	wantExit(t, 0, "Looked in the journal", "retries", "list", service)
}

// recordQueue saves a dump of a queue with a message in every state. [drainQueue] expects the same messages
// in every release's dump.
func recordQueue(t *testing.T, server *postgres.Server, release string) {
	url := server.Database(t)
	q := openQueue(t, url)
	shipping := q.join("orders", "shipping")

	// Acking a key's last message sometimes leaves a marker row. Repeat until there is one.
	for q.rows("SELECT count(*) FROM longshore_queue.deliveries WHERE message_id < 0") == "(0)" {
		q.publish(order("acked", "carol"))
		q.consume(shipping, "acked, attempt 1")
	}
	q.publish(order("retried", ""), order("alice 1", "alice"))
	for range 2 {
		q.settle(shipping, pluginapi.Verdict{Handle: q.next(shipping).Handle, Kind: core.VerdictRequeue, Delay: queueWait})
	}
	q.publish(order("alice 2", "alice"), delayed(order("delayed", "dave")), order("requeued", ""))
	q.settle(shipping, pluginapi.Verdict{Handle: q.next(shipping).Handle, Kind: core.VerdictRequeue})
	check(t, shipping.Close(q.ctx))

	// These two subscriptions are open during the dump, as if their replica had crashed.
	q.subscribe("news", settings.SubscribeOptions{Temporary: true})
	crashed := q.join("payments", "billing")
	q.publish(servicetest.Message("payments", "leased"), servicetest.Message("payments", "bob 1", "partition-key", "bob"))
	q.next(crashed)
	q.next(crashed)

	// No group has fetched the remaining messages.
	q.wantRows("SELECT longshore_queue.create_group('orders', 'billing')", "(t)")
	unread := order("unread \x00\xff", "carol")
	unread.DedupID = "from Go"
	q.publish(unread, delayed(order("delayed and unread", "")), servicetest.Message("news", ""))
	q.wantRows(`SELECT longshore_queue.publish('orders', 'from SQL', key => '7', headers => '{"type": "paid"}', dedup_id => 'from SQL')`, "(t)")

	dump := filepath.Join(release, "queue.sql")
	recordDump(t, url, dump)
	writeJSON(t, filepath.Join(release, "queue.json"), queueRecord{migrationDigests(t), drainQueue(t, restore(t, server, dump))})
	checkQueueSQL(t, restore(t, server, dump))
}

// drainQueue acks the messages of a restored queue, and returns the deliveries of the recorded ones.
func drainQueue(t *testing.T, url string) (all []received) {
	q := openRestoredQueue(t, url)
	duplicate := order("duplicate", "")
	duplicate.DedupID = "from Go"
	q.publish(duplicate, order("new alice", "alice"), order("new", ""))
	q.publish(servicetest.Message("payments", "new bob", "partition-key", "bob"), servicetest.Message("payments", "new"))
	drain := func(topic, group string, want ...string) {
		t.Helper()
		sub := q.join(topic, group)
		for _, d := range q.consume(sub, want...) {
			if !strings.HasPrefix(string(d.Message.Payload), "new") {
				all = append(all, receivedFrom(d))
			}
		}
		check(t, sub.Close(q.ctx))
	}

	// The stored delays and leases still block their messages and keys, so "new" overtakes them.
	drain("orders", "shipping", "requeued, attempt 2", "unread \x00\xff, attempt 1", "from SQL, attempt 1", "new, attempt 1")
	drain("orders", "billing", "unread \x00\xff, attempt 1", "from SQL, attempt 1", "new alice, attempt 1", "new, attempt 1")
	drain("payments", "billing", "new, attempt 1")
	drain("news", "first", ", attempt 1")
	q.wantRows("SELECT longshore_queue.remove_group(topic, group_name) FROM longshore_queue.status WHERE group_name LIKE 'temporary-%'", "(1)")

	shiftTimes(t, q.pool, -2*queueWait)
	drain("orders", "shipping", "retried, attempt 2", "alice 1, attempt 2", "delayed, attempt 1", "delayed and unread, attempt 1",
		"alice 2, attempt 1", "new alice, attempt 1")
	drain("orders", "billing", "delayed and unread, attempt 1")
	drain("payments", "billing", "leased, attempt 2", "bob 1, attempt 2", "new bob, attempt 1")
	q.wantRows("SELECT * FROM longshore_queue.status WHERE messages > 0", "")
	return all
}

// checkQueueSQL runs the statements of docs/reference/transports/postgres.md on a restored queue.
func checkQueueSQL(t *testing.T, url string) {
	q := openRestoredQueue(t, url)
	// Privileges granted before the migration must still be enough after it.
	service := addRole(t, url, `GRANT USAGE ON SCHEMA longshore_queue TO %[1]s;
		GRANT SELECT, INSERT, UPDATE, DELETE ON ALL TABLES IN SCHEMA longshore_queue TO %[1]s`)
	publisher := addRole(t, url, `GRANT USAGE ON SCHEMA longshore_queue TO %[1]s;
		GRANT SELECT ON longshore_queue.groups TO %[1]s;
		GRANT INSERT ON longshore_queue.messages TO %[1]s;
		GRANT SELECT, INSERT, UPDATE ON longshore_queue.dedup_ids TO %[1]s`)
	_, err := q.pool.Exec(q.ctx, pgqueue.MigrationSQL())
	check(t, err)
	q = openQueue(t, service)
	web := queue{q.client, postgres.Pool(t, publisher)}

	q.wantRows(`SELECT topic, left(group_name, 9), messages, oldest IS NOT NULL, seen_at IS NOT NULL FROM longshore_queue.status ORDER BY 1, 2`,
		"(news,temporary,1,t,t) (news,,1,t,f) (orders,billing,3,t,t) (orders,shipping,8,t,t) (payments,billing,2,t,t)")
	q.wantRows("SELECT longshore_queue.create_group('orders', 'billing')", "(f)")
	q.wantRows("SELECT longshore_queue.create_group('orders', 'audit')", "(t)")
	web.wantRows("SELECT longshore_queue.publish('orders', 'duplicate', dedup_id => 'from SQL')", "(f)")
	web.wantRows("SELECT longshore_queue.publish('orders', '{}'::jsonb, delay => '1 hour', notify => false)", "(t)")
	web.wantRows(`SELECT longshore_queue.publish('orders', '{"ID": 7}', key => '7', headers => '{"type": "order.paid"}')`, "(t)")
	web.wantRows(`SELECT longshore_queue.publish('orders', '\x00ff'::bytea, dedup_id => 'x')`, "(t)")
	paid := q.consume(q.join("orders", "audit"), `{"ID": 7}, attempt 1`, "\x00\xff, attempt 1")[0]
	servicetest.Expect(t, "headers", receivedFrom(paid).Headers, `type="order.paid"`, `partition-key="7"`)
	q.wantRows("SELECT longshore_queue.remove_group('orders', 'billing')", "(6)")
	q.wantRows("SELECT longshore_queue.remove_group('news', NULL)", "(1)")
}

// migrationDigests returns a digest of the SQL of each schema version.
func migrationDigests(t *testing.T) (digests []string) {
	parts := strings.Split(pgqueue.MigrationSQL(), "$step$")
	for i := 1; i < len(parts); i += 2 {
		digests = append(digests, fmt.Sprintf("%x", sha256.Sum256([]byte(parts[i]))))
	}
	if len(digests) == 0 {
		t.Fatal("the migration script has no version between $step$ quotes")
	}
	return digests
}

// order returns a message for the topic orders. The key may be empty.
func order(payload, key string) pluginapi.Outgoing {
	m := sample(payload)
	if key != "" {
		m = m.With("partition-key", key)
	}
	out := servicetest.Message("orders", payload)
	out.Message.Headers = m.Headers
	return out
}

func delayed(m pluginapi.Outgoing) pluginapi.Outgoing {
	m.DeliverAfter = queueWait
	return m
}

// queue accesses a database both through the postgres transport and with SQL.
type queue struct {
	client
	pool *pgxpool.Pool
}

func openQueue(t *testing.T, url string) queue {
	return queue{connect(t, pgqueue.New(), settings.Settings{URL: core.NewSecret(url)}), postgres.Pool(t, url)}
}

// openRestoredQueue opens a queue as if it had just been dumped, so that nothing in it has expired.
func openRestoredQueue(t *testing.T, url string) queue {
	pool := postgres.Pool(t, url)
	var lastPublish time.Time
	check(t, pool.QueryRow(t.Context(), "SELECT max(published_at) FROM longshore_queue.messages").Scan(&lastPublish))
	shiftTimes(t, pool, time.Since(lastPublish))
	return openQueue(t, url)
}

// shiftTimes moves the queue's due and expiry times by the given duration. No subscription may be open.
func shiftTimes(t *testing.T, pool *pgxpool.Pool, by time.Duration) {
	columns := map[string]string{"messages": "not_before", "deliveries": "due", "cursors": "due_from", "dedup_ids": "expires_at", "groups": "seen_at"}
	for table, column := range columns {
		_, err := pool.Exec(t.Context(), fmt.Sprintf("UPDATE longshore_queue.%s SET %[2]s = %[2]s + $1::interval", table, column), by)
		check(t, err)
	}
}

func (q queue) join(topic, group string) pluginapi.Subscription {
	return q.subscribe(topic, settings.SubscribeOptions{Group: group, Lease: core.Duration(queueWait)})
}

// consume receives and acks the wanted messages, one at a time.
func (q queue) consume(sub pluginapi.Subscription, want ...string) (deliveries []pluginapi.Delivery) {
	q.t.Helper()
	for _, text := range want {
		d := q.next(sub)
		if got := fmt.Sprintf("%s, attempt %d", d.Message.Payload, d.Attempt); got != text {
			q.t.Fatalf("got %q, want %q", got, text)
		}
		q.settle(sub, pluginapi.Verdict{Handle: d.Handle, Kind: core.VerdictAck})
		deliveries = append(deliveries, d)
	}
	return deliveries
}

func (q queue) settle(sub pluginapi.Subscription, v pluginapi.Verdict) {
	q.t.Helper()
	if result := sub.Settle(q.ctx, []pluginapi.Verdict{v})[0]; result.Status != pluginapi.ResultDone {
		q.t.Fatalf("%v: got %+v, want it done", v.Kind, result)
	}
}

// rows returns the rows of a query as PostgreSQL prints records, separated by spaces.
func (q queue) rows(query string) (rows string) {
	q.t.Helper()
	check(q.t, q.pool.QueryRow(q.ctx, "SELECT coalesce(string_agg(r::text, ' '), '') FROM ("+query+") r").Scan(&rows))
	return rows
}

func (q queue) wantRows(query, want string) {
	q.t.Helper()
	if got := q.rows(query); got != want {
		q.t.Fatalf("%s\ngot  %s\nwant %s", query, got, want)
	}
}
