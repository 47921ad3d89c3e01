// SPDX-License-Identifier: Apache-2.0

//go:build integration && unix

package chaos

import (
	"context"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/host/pgjournal"
	"github.com/longshore-go/longshore/internal/testkit/postgres"
)

const (
	setupTopic   = "updates"
	inboxWorkers = 16
	// setupTimeout allows for several leases, and for handlers that take turns.
	setupTimeout = 5 * time.Minute
)

// setup is a database configuration that is common in practice, but not the recommended one.
type setup struct {
	name string
	run  func(*setupTrial)
	only broker // the one broker that it applies to; nil means all
}

func (s setup) String() string { return s.name }

var setups = []setup{
	{name: "commit-off", run: crashWithoutSynchronousCommit},
	{name: "async-failover", run: failOverToALaggingStandby, only: postgresBroker{}},
	{name: "small-pool", run: exhaustThePooler},
}

// The setups mostly wait, so they run in parallel.
func TestInboxHasEachEffectOnceInEveryDatabaseSetup(t *testing.T) {
	chosen := chooseFaults(t).setups
	if len(chosen) == 0 {
		t.Skip("no database setup is chosen: run make chaos FAULTS=setups")
	}
	for _, b := range choose(t, *clusterNames, brokers) {
		for _, s := range chosen {
			if s.only == nil || s.only == b {
				t.Run(b.String()+"/"+s.name, func(t *testing.T) {
					t.Parallel()
					tr := &setupTrial{T: t, broker: b, workers: inboxWorkers}
					s.run(tr)
					tr.checkEffects()
				})
			}
		}
	}
}

func crashWithoutSynchronousCommit(tr *setupTrial) {
	server := postgres.New(tr, "fsync=off", "synchronous_commit=off")
	tr.publish(server.URL("postgres"), 1500)
	server.Exec(tr, "CHECKPOINT") // makes the test's own asynchronous commits durable
	tr.startReplicas(100 * time.Millisecond)
	for crash := range 3 {
		tr.awaitRuns(300 * (crash + 1))
		server.Stop()
		server.Start(tr)
	}
}

// failOverToALaggingStandby lets handlers commit while the standby is down. It blocks their acks
// until the standby, which lacks those commits, is promoted.
func failOverToALaggingStandby(tr *setupTrial) {
	primary, standby := postgres.NewPair(tr)
	tr.publish(postgres.PairURL(primary, standby), 600)
	tr.startReplicas(100 * time.Millisecond)
	tr.awaitRuns(100)
	tr.gate.Lock()
	open := sync.OnceFunc(tr.gate.Unlock)
	defer open()
	tr.await("all workers are at the gate", func() bool { return tr.atGate.Load() == 2*inboxWorkers })
	primary.Set(tr, "synchronous_standby_names", "")
	standby.ShutDown(tr)

	tx, err := postgres.Pool(tr, primary.URL("postgres")).Begin(tr.Context())
	check(tr.T, err)
	defer tx.Rollback(context.Background())
	_, err = tx.Exec(tr.Context(), "SELECT pg_advisory_xact_lock('longshore_queue.cursors'::regclass::integer, id) FROM longshore_queue.groups")
	check(tr.T, err)
	countEffects := func() (n int) {
		check(tr.T, tx.QueryRow(tr.Context(), "SELECT count(*) FROM effects").Scan(&n))
		return n
	}
	replicated := countEffects()
	open()
	tr.await("the standby lacks commits", func() bool { return countEffects() >= replicated+inboxWorkers })
	primary.Stop()
	standby.Start(tr)
	standby.Promote(tr)
}

func exhaustThePooler(tr *setupTrial) {
	tr.workers = 24 // some brokers give all messages to one replica, which must exhaust the pool alone
	var server postgres.Shared
	tr.Cleanup(server.Close)
	tr.publish(server.PgBouncer(tr)+"&default_query_exec_mode=cache_describe", 100)
	tr.startReplicas(12 * time.Second)
	tr.await("health names the pool", func() bool {
		problems := slices.Concat(tr.hosts[0].Health().Problems, tr.hosts[1].Health().Problems)
		return slices.ContainsFunc(problems, func(p host.Problem) bool { return strings.Contains(p.Advice, "default_pool_size") })
	})
}

// setupTrial runs two replicas whose inbox handlers add a row for each message. The replicas run in
// the test's process, since only their database fails.
type setupTrial struct {
	*testing.T
	broker    broker
	brokerURL string
	url       string // the database's URL
	pool      *pgxpool.Pool
	messages  int
	workers   int // per replica
	hosts     []*host.Host
	runs      atomic.Int64 // handler calls
	failures  atomic.Int64 // runs that were not a message's first attempt
	gate      sync.RWMutex // the test locks this to block the handlers
	atGate    atomic.Int64
}

// publish creates the backlog. With the postgres transport, the backlog is in the journal's database.
func (tr *setupTrial) publish(url string, messages int) {
	tr.url, tr.brokerURL, tr.messages = url, url, messages
	tr.pool = postgres.Pool(tr, fmt.Sprint(url, "&target_session_attrs=read-write&pool_max_conns=", tr.workers))
	_, err := tr.pool.Exec(tr.Context(), "CREATE TABLE effects (version int NOT NULL)")
	check(tr.T, err)
	if tr.broker != (postgresBroker{}) {
		tr.brokerURL = tr.broker.startNode(tr.T)
	}
	client := tr.broker.dialOrdered(tr.T, tr.brokerURL)
	check(tr.T, client.create(tr.Context(), setupTopic))
	for i := range messages {
		check(tr.T, client.publish(tr.Context(), setupTopic, update{Key: fmt.Sprint(i), Version: i}))
	}
}

func (tr *setupTrial) startReplicas(handlerTime time.Duration) {
	handle := func(ctx context.Context, m *host.Message[update]) error {
		if m.Attempt() > 1 {
			tr.failures.Add(1)
		}
		select {
		case <-time.After(handlerTime):
		case <-ctx.Done():
		}
		tr.atGate.Add(1)
		tr.gate.RLock()
		tr.atGate.Add(-1)
		tr.gate.RUnlock()
		tr.runs.Add(1)
		_, err := pgjournal.InboxTx(ctx).Exec(ctx, "INSERT INTO effects VALUES ($1)", m.Value.Version)
		return err
	}
	settings, _, _ := tr.broker.configure(job{URLs: []string{tr.brokerURL}})
	log := slog.New(slog.NewTextHandler(tr.Output(), &slog.HandlerOptions{Level: slog.LevelError}))
	for range 2 {
		journal, err := pgjournal.Open(tr.Context(), tr.pool, serviceName)
		check(tr.T, err)
		h := host.New(host.WithJournal(journal), host.WithLogger(log))
		sub := h.Endpoint(endpointName, buildPlugin(tr.T, tr.broker), settings).Subscription(setupTopic, host.Options(tr.broker.orderedOptions(setupTopic)))
		host.Handle(sub, handle, host.Inbox(), host.LocalRetries(), host.Workers(tr.workers))
		tr.hosts = append(tr.hosts, h)
		var running sync.WaitGroup
		running.Go(func() {
			if err := h.Run(tr.Context()); err != nil {
				tr.Errorf("a replica has ended with %v", err)
			}
		})
		tr.Cleanup(func() {
			running.Wait()
			journal.Close(context.Background())
		})
	}
}

func (tr *setupTrial) await(what string, done func() bool) {
	tr.Helper()
	for deadline := time.Now().Add(setupTimeout); !done(); time.Sleep(postgresPoll) {
		if time.Now().After(deadline) {
			tr.Fatalf("timed out waiting until %s", what)
		}
	}
}

func (tr *setupTrial) awaitRuns(n int) {
	tr.await(fmt.Sprint(n, " handlers have run"), func() bool { return tr.runs.Load() >= int64(n) })
}

func (tr *setupTrial) checkEffects() {
	var effects, distinct int
	defer func() {
		tr.Logf("%d messages, %d runs, %d effects of %d messages", tr.messages, tr.runs.Load(), effects, distinct)
	}()
	tr.await("every message has an effect", func() bool {
		return tr.pool.QueryRow(tr.Context(), "SELECT count(*), count(DISTINCT version) FROM effects").Scan(&effects, &distinct) == nil && distinct == tr.messages
	})
	if effects != distinct {
		tr.Errorf("%d effects are duplicates", effects-distinct)
	}
	if n := tr.failures.Load(); n > 0 {
		tr.Errorf("got %d handler calls that were not a first attempt, want none", n)
	}
}
