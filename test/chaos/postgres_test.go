// SPDX-License-Identifier: Apache-2.0

//go:build integration && unix

package chaos

import (
	"context"
	"errors"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"
	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/longshore-go/longshore/internal/testkit/daemon"
	"github.com/longshore-go/longshore/internal/testkit/postgres"
	transport "github.com/longshore-go/longshore/plugins/postgres"
)

// postgresPoll is the average time between the queries of the test's own readers.
const postgresPoll = 100 * time.Millisecond

// postgresBroker implements broker for the postgres transport. The native client uses a plain table as its queue.
type postgresBroker struct{}

func (postgresBroker) String() string { return "PostgresQueue" }

func (postgresBroker) start(t *testing.T, _ daemon.Route) nodes {
	primary, standby := postgres.NewPair(t)
	primary.Exec(t, transport.MigrationSQL())
	primary.Exec(t, "CREATE TABLE bare_queue (topic text, id int, PRIMARY KEY (topic, id))")
	return &postgresPair{servers: [2]*postgres.Server{primary, standby}}
}

// dialPostgres connects to the primary among the URL's hosts.
func dialPostgres(ctx context.Context, url string) (*pgx.Conn, error) {
	config, err := pgx.ParseConfig(url)
	if err != nil {
		return nil, err
	}
	config.ConnectTimeout, config.ValidateConnect = requestTimeout, pgconn.ValidateConnectTargetSessionAttrsReadWrite
	return pgx.ConnectConfig(ctx, config)
}

// pollPostgres repeats a query, and passes the values that it returns to found. Its pauses are
// random, because at a fixed pace one reader could always come just before another and take every row.
func pollPostgres[T any](ctx context.Context, url, query, topic string, found func(T)) error {
	conn, err := dialPostgres(ctx, url)
	if err != nil {
		return err
	}
	defer conn.Close(ctx)
	for {
		limited, cancel := context.WithTimeout(ctx, requestTimeout)
		rows, _ := conn.Query(limited, query, topic) // CollectRows returns the error
		values, err := pgx.CollectRows(rows, pgx.RowTo[T])
		cancel()
		if err != nil {
			return err
		}
		for _, value := range values {
			found(value)
		}
		time.Sleep(rand.N(2 * postgresPoll))
	}
}

// create has nothing to do, because a topic keeps its messages for its first group.
func (postgresBroker) create(context.Context, []string, topics) error { return nil }

// askPrimary runs a query that returns one row on the primary.
func askPrimary(ctx context.Context, url, query string, result any) error {
	conn, err := dialPostgres(ctx, url)
	if err != nil {
		return err
	}
	defer conn.Close(ctx)
	return conn.QueryRow(ctx, query).Scan(result)
}

func (postgresBroker) leader(ctx context.Context, urls []string, _ topics) (int, error) {
	var port uint16
	err := askPrimary(ctx, urls[0], "SELECT inet_server_port()", &port)
	return slices.IndexFunc(urls, func(url string) bool {
		config, err := pgconn.ParseConfig(url)
		return err == nil && config.Port == port // config.Port is the port of the URL's first host
	}), err
}

func (postgresBroker) checkReplicas(ctx context.Context, urls []string, _ topics) error {
	var ok bool
	err := askPrimary(ctx, urls[0], "SELECT EXISTS (SELECT FROM pg_stat_replication WHERE sync_state = 'sync' AND state = 'streaming')", &ok)
	if err == nil && !ok {
		return errors.New("the primary has no synchronous standby")
	}
	return err
}

func (postgresBroker) dial(url string, t topics) (producer, error) {
	const publish = "WITH bare AS (INSERT INTO bare_queue VALUES ($1, $2)) SELECT longshore_queue.publish($1, $3::bytea)"
	conn, err := dialPostgres(context.Background(), url)
	if err != nil {
		return producer{}, err
	}
	socket := conn.PgConn().Conn() // unlike conn, it may be closed during a query
	return producer{close: func() { socket.Close() }, publish: func(ctx context.Context, id int) error {
		_, err := conn.Exec(ctx, publish, t.source(), id, payload(id))
		return err
	}}, nil
}

// read deletes nothing, because a query that times out would lose its rows.
func (postgresBroker) read(ctx context.Context, url string, t topics, found func(int)) error {
	const list = "SELECT ARRAY[id, encode(payload, 'escape')::int] FROM longshore_queue.messages WHERE topic = $1"
	seen := map[int]bool{} // keyed by row ID, so that a duplicate message is reported twice
	return pollPostgres(ctx, url, list, t.destination(serviceTeam), func(pair []int) {
		row, message := pair[0], pair[1]
		if !seen[row] {
			seen[row] = true
			found(message)
		}
	})
}

func (postgresBroker) configure(j job) (object, string, object) {
	return object{"url": j.URLs[0]}, j.Topics.source(), object{"group": j.Topics.group(serviceTeam)}
}

// forward deletes each message instead of forwarding it. That commit waits for the standby, as a publish would.
func (postgresBroker) forward(ctx context.Context, j job, forwarded func(int)) error {
	const take = `DELETE FROM bare_queue WHERE topic = $1
		AND id IN (SELECT id FROM bare_queue WHERE topic = $1 FOR UPDATE SKIP LOCKED) RETURNING id`
	return pollPostgres(ctx, j.URLs[0], take, j.Topics.source(), forwarded)
}

func (postgresBroker) startNode(t *testing.T) string {
	return postgres.New(t, "fsync=off", "max_connections=500").Database(t)
}

func (postgresBroker) layout() layout {
	return layout{shards: activeKeys, secondRole: consumerRole, keysMove: true}
}

func (postgresBroker) orderedOptions(topic string) object { return object{"group": topic} }

func (postgresBroker) dialOrdered(t *testing.T, url string) orderedClient {
	pool := postgres.Pool(t, url)
	_, err := pool.Exec(t.Context(), transport.MigrationSQL())
	check(t, err)
	return postgresClient{pool}
}

type postgresClient struct{ pool *pgxpool.Pool }

func (postgresClient) create(context.Context, string) error { return nil }

func (c postgresClient) publish(ctx context.Context, topic string, u update) error {
	_, err := c.pool.Exec(ctx, "SELECT longshore_queue.publish($1, $2::bytea, $3, $4)", topic, u.encode(), u.Key, object{idHeader: u.name()})
	return err
}

// read also deletes the deduplication IDs, because they would hide a late publish.
func (c postgresClient) read(ctx context.Context, topic string, found func(string, []byte)) error {
	const take = `WITH forgotten AS (
			DELETE FROM longshore_queue.dedup_ids WHERE digest IN (SELECT digest FROM longshore_queue.dedup_ids FOR UPDATE SKIP LOCKED)
		), taken AS (DELETE FROM longshore_queue.messages WHERE topic = $1 RETURNING *)
		SELECT headers[array_position(headers, $2) + 1], payload FROM taken ORDER BY id`
	for pace := time.Tick(postgresPoll); ; <-pace {
		var id, payload []byte
		rows, _ := c.pool.Query(ctx, take, topic, []byte(idHeader)) // ForEachRow returns the error
		_, err := pgx.ForEachRow(rows, []any{&id, &payload}, func() error {
			found(string(id), payload)
			return nil
		})
		if err != nil {
			return err
		}
	}
}
