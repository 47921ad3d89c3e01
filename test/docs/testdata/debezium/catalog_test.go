// SPDX-License-Identifier: Apache-2.0

package catalog

import (
	"context"
	"crypto/rand"
	"net/http"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"
	"github.com/twmb/franz-go/pkg/sr/srfake"

	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/host/hosttest"
	"github.com/longshore-go/longshore/host/pgjournal"
	"github.com/longshore-go/longshore/host/schemaregistry"
	"github.com/longshore-go/longshore/host/service"
)

const topic = "shop.public.products"

// The CHECK constraint fails the first write of row 1, so that its later changes must wait for a retry.
const schema = `
	CREATE SEQUENCE tries;
	CREATE TABLE products (
		id bigint PRIMARY KEY, name text NOT NULL, note text, price numeric(10,2) NOT NULL, updated timestamp NOT NULL,
		CHECK (id <> 1 OR nextval('tries') > 1))`

func TestTableEqualsItsSource(t *testing.T) {
	t.Parallel()
	want := []string{
		`(1,"new rope",hemp,13.00,"2026-02-03 12:00:00.5")`,
		`(2,bouée,orange,99999999.99,"1969-12-31 23:59:59.999999")`,
		`(3,hook,,3.25,"2026-02-02 11:00:00.000001")`,
		`(9007199254740993,chain,,0.05,"2026-02-01 10:00:00")`,
	}
	quickRetries := host.Backoff(host.Constant(100 * time.Millisecond).Jitter(0))
	sample := readSample(t)
	for format, s := range services(t, sample.serveSchemas(t)) {
		t.Run(format, func(t *testing.T) {
			pool, messages := newDatabase(t), sample.messages(format)
			redelivered := slices.Clone(messages)
			slices.Reverse(redelivered) // without the inbox, the oldest version of each row would win

			consume(t, s, pool, slices.Concat(messages, redelivered), quickRetries)

			if diff := cmp.Diff(want, rows(t, pool)); diff != "" {
				t.Errorf("rows (-want +got):\n%s", diff)
			}
		})
	}
}

func TestTombstoneAloneDeletesItsRow(t *testing.T) {
	t.Parallel()
	sample := readSample(t)
	// The registry is down at first. With only one attempt, the Avro tombstone must wait for it.
	server := sample.serveSchemas(t)
	var requests atomic.Int32
	server.Intercept(func(w http.ResponseWriter, _ *http.Request) bool {
		down := requests.Add(1) == 1
		if down {
			w.WriteHeader(http.StatusServiceUnavailable)
		}
		return down
	})
	for _, format := range []string{"JSON", "Avro"} {
		t.Run(format, func(t *testing.T) {
			pool := newDatabase(t)
			exec(t, pool, "INSERT INTO products VALUES (4, 'chain', NULL, 0.05, '2026-02-01')")
			tombstones := slices.DeleteFunc(sample.messages(format), func(m hosttest.Message) bool { return m.Payload != nil })

			consume(t, services(t, server)[format], pool, tombstones, host.MaxAttempts(1))

			if got := rows(t, pool); len(got) != 0 {
				t.Errorf("got the rows %q, want none", got)
			}
		})
	}
}

// services returns the page's service for each format.
func services(t *testing.T, server *srfake.Registry) map[string]service.Service {
	t.Helper()
	registry, err := schemaregistry.New(server.URL())
	if err != nil {
		t.Fatal(err)
	}
	avro, events := catalog, catalog
	useAvro(&avro, registry)
	events.Register = registerCloudEvents
	return map[string]service.Service{"JSON": catalog, "Avro": avro, "CloudEvents": events}
}

// consume runs s until it has handled the messages.
func consume(t *testing.T, s service.Service, pool *pgxpool.Pool, messages []hosttest.Message, retries host.Rule) {
	t.Helper()
	journal, err := pgjournal.Open(t.Context(), pool, s.Name)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { journal.Close(context.Background()) })
	broker := hosttest.NewBroker()
	running := hosttest.StartService(t, s, broker, host.WithJournal(journal), host.WithDefaults(retries))
	broker.Deliver(topic, messages...)
	running.Wait()
}

func newDatabase(t *testing.T) *pgxpool.Pool {
	t.Helper()
	name := rand.Text()
	exec(t, connect(t, "postgres"), `CREATE DATABASE "`+name+`"`)
	pool := connect(t, name)
	exec(t, pool, schema)
	return pool
}

func connect(t *testing.T, database string) *pgxpool.Pool {
	t.Helper()
	config, err := pgxpool.ParseConfig(catalog.Journal)
	if err != nil {
		t.Fatal(err)
	}
	config.ConnConfig.Database = database
	pool, err := pgxpool.NewWithConfig(t.Context(), config)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(pool.Close)
	return pool
}

func exec(t *testing.T, pool *pgxpool.Pool, sql string) {
	t.Helper()
	if _, err := pool.Exec(t.Context(), sql); err != nil {
		t.Fatal(err)
	}
}

func rows(t *testing.T, pool *pgxpool.Pool) []string {
	t.Helper()
	result, _ := pool.Query(t.Context(), "SELECT products::text FROM products ORDER BY id") // CollectRows returns the error
	texts, err := pgx.CollectRows(result, pgx.RowTo[string])
	if err != nil {
		t.Fatal(err)
	}
	return texts
}
