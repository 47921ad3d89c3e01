// SPDX-License-Identifier: Apache-2.0

//go:build integration

package postgres_test

import (
	"context"
	"errors"
	"fmt"
	"net/url"
	"strings"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/internal/testkit/logtest"
	pgtest "github.com/longshore-go/longshore/internal/testkit/postgres"
	"github.com/longshore-go/longshore/internal/testkit/servicetest"
	"github.com/longshore-go/longshore/internal/testkit/waittest"
	"github.com/longshore-go/longshore/pluginapi"
	"github.com/longshore-go/longshore/plugins/postgres"
	"github.com/longshore-go/longshore/plugins/postgres/settings"
)

// longLease is long enough never to expire during a test.
const longLease = core.Duration(time.Hour)

// reporter is what testing.T and rapid.T have in common.
type reporter interface {
	Helper()
	Fatalf(format string, args ...any)
}

func check(t reporter, err error) {
	t.Helper()
	if err != nil {
		t.Fatalf("%v", err)
	}
}

// client is a plain connection to the database, which fails the test on any error.
type client struct {
	reporter
	conn *pgx.Conn
}

func (c client) exec(sql string, args ...any) {
	c.Helper()
	_, err := c.conn.Exec(context.Background(), sql, args...)
	check(c, err)
}

// value runs a query that returns one row with one column, and returns that value.
func value[T any](c client, sql string, args ...any) (v T) {
	c.Helper()
	check(c, c.conn.QueryRow(context.Background(), sql, args...).Scan(&v))
	return v
}

// rows returns the rows of a query as PostgreSQL prints records, separated by spaces.
func (c client) rows(query string) string {
	c.Helper()
	return value[string](c, "SELECT coalesce(string_agg(r::text, ' '), '') FROM ("+query+") r")
}

func (c client) expectRows(query, want string) {
	c.Helper()
	if got := c.rows(query); got != want {
		c.Fatalf("%s\ngot  %s\nwant %s", query, got, want)
	}
}

func (c client) expectError(sql, code, text string) {
	c.Helper()
	_, err := c.conn.Exec(context.Background(), sql)
	if e, _ := errors.AsType[*pgconn.PgError](err); e == nil || e.Code != code || !strings.Contains(e.Message, text) {
		c.Fatalf("%s\ngot %v, want %s with %q", sql, err, code, text)
	}
}

// fixture gives a test its own database. Its helpers use the topic "t".
type fixture struct {
	*testing.T
	db       client
	settings settings.Settings
	log      logtest.Log
}

// newFixture returns a fixture with the transport's schema, and marks the test as parallel.
func newFixture(t *testing.T) *fixture {
	f := emptyFixture(t)
	f.db.exec(postgres.MigrationSQL())
	return f
}

// emptyFixture is like newFixture, without the schema.
func emptyFixture(t *testing.T) *fixture {
	t.Parallel()
	return fixtureAt(t, server.Database(t)+"&connect_timeout=60")
}

func fixtureAt(t *testing.T, url string) *fixture {
	f := &fixture{T: t, settings: settings.Settings{URL: core.NewSecret(url)}}
	f.db = f.newClient()
	return f
}

func (f *fixture) url() string { return f.settings.URL.Reveal() }

// editURL changes the URL for later connections.
func (f *fixture) editURL(edit func(*url.URL)) {
	u, err := url.Parse(f.url())
	check(f, err)
	edit(u)
	f.settings.URL = core.NewSecret(u.String())
}

// newClient returns a connection whose search path is the transport's schema.
func (f *fixture) newClient() client {
	f.Helper()
	conn, err := pgx.Connect(f.Context(), f.url())
	check(f, err)
	f.Cleanup(func() { _ = conn.Close(context.Background()) })
	c := client{f, conn}
	c.exec("SET search_path = longshore_queue")
	return c
}

func (f *fixture) psql(script string) error {
	if out, err := pgtest.Client(f, script, "psql", "--no-psqlrc", "--set=ON_ERROR_STOP=1", f.url()); err != nil {
		return fmt.Errorf("psql: %w\n%s", err, out)
	}
	return nil
}

// produce publishes by calling the SQL function publish directly.
func (f *fixture) produce(payloads ...string) {
	f.Helper()
	f.db.exec("SELECT longshore_queue.publish('t', p) FROM unnest($1::text[]) p", payloads)
}

// expectStored checks the payloads of all unacked messages.
func (f *fixture) expectStored(want ...string) {
	f.Helper()
	const query = "SELECT array_agg(convert_from(payload, 'UTF8') ORDER BY id) FROM longshore_queue.messages"
	servicetest.Expect(f, "stored messages", value[[]string](f.db, query), want...)
}

func (f *fixture) awaitRows(query, want string) {
	f.Helper()
	waittest.Until(f, query+" returns "+want, func() bool { return f.db.rows(query) == want })
}

func (f *fixture) awaitLog(words ...string) {
	f.Helper()
	waittest.Until(f, "a log line with "+strings.Join(words, ", "), func() bool { return len(f.log.Lines(words...)) > 0 })
}

func (f *fixture) dial() (pluginapi.Conn, error) {
	conn, err := servicetest.Configure(f, postgres.New(), f.settings, nil, &f.log).Connect(f.Context(), nil)
	if err == nil {
		f.Cleanup(func() { _, _ = conn.Close(context.Background()) })
	}
	return conn, err
}

func (f *fixture) connect() pluginapi.Conn {
	f.Helper()
	conn, err := f.dial()
	check(f, err)
	return conn
}

func message(payload string) pluginapi.Outgoing { return servicetest.Message("t", payload) }

// publish publishes through the transport, and expects confirmations.
func (f *fixture) publish(conn pluginapi.Conn, msgs ...pluginapi.Outgoing) {
	f.Helper()
	for _, r := range servicetest.Publish(f.Context(), f, conn, msgs...) {
		if r.Status != pluginapi.ReceiptConfirmed {
			f.Fatalf("publish: %v", r.Fault)
		}
	}
}

// startPublish publishes through the transport without waiting for the receipt.
func (f *fixture) startPublish(conn pluginapi.Conn, m pluginapi.Outgoing) <-chan pluginapi.Receipt {
	receipt := make(chan pluginapi.Receipt, 1)
	conn.Publish(f.Context(), []pluginapi.Outgoing{m}, func(_ int, r pluginapi.Receipt) { receipt <- r })
	return receipt
}

// roundTrip publishes, receives and acks a message through the transport.
func (f *fixture) roundTrip(conn pluginapi.Conn) {
	f.Helper()
	sub := f.subscribe(conn, options{Group: "g"})
	m := servicetest.Message("t", "round trip", "partition-key", "k")
	m.DedupID = "round trip"
	f.publish(conn, m)
	sub.ack(sub.expect("round trip"))
	f.expectStored()
}

// subscription adds helpers to an open subscription.
type subscription struct {
	pluginapi.Subscription
	t *testing.T
}

func (f *fixture) subscribe(conn pluginapi.Conn, o options) subscription {
	f.Helper()
	return f.subscribeWithOrder(conn, o, true)
}

func (f *fixture) subscribeWithOrder(conn pluginapi.Conn, o options, keepOrder bool) subscription {
	f.Helper()
	encoded, err := pluginapi.EncodeOptions(o)
	check(f, err)
	sub, err := conn.Subscribe(f.Context(), pluginapi.Registration{Name: "t", Options: encoded, KeepOrder: keepOrder})
	check(f, err)
	f.Cleanup(func() { _ = sub.Close(context.Background()) })
	return subscription{sub, f.T}
}

func (s subscription) receive(room pluginapi.Room) pluginapi.Batch {
	s.t.Helper()
	ctx, cancel := context.WithTimeout(s.t.Context(), waittest.Timeout)
	defer cancel()
	batch, err := s.Receive(ctx, room)
	check(s.t, err)
	return batch
}

func (s subscription) take(n int) (all []pluginapi.Delivery) {
	s.t.Helper()
	for len(all) < n {
		all = append(all, s.receive(pluginapi.Room{Messages: n - len(all), Bytes: 1 << 30}).Deliveries...)
	}
	return all
}

// expect receives messages with exactly these payloads.
func (s subscription) expect(want ...string) []pluginapi.Delivery {
	s.t.Helper()
	deliveries := s.take(len(want))
	servicetest.Expect(s.t, "payloads", servicetest.Payloads(deliveries), want...)
	return deliveries
}

func (s subscription) ack(deliveries []pluginapi.Delivery) {
	var verdicts []pluginapi.Verdict
	for _, d := range deliveries {
		verdicts = append(verdicts, pluginapi.Verdict{Handle: d.Handle, Kind: core.VerdictAck})
	}
	s.Settle(s.t.Context(), verdicts)
}
