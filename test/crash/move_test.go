// SPDX-License-Identifier: Apache-2.0

//go:build integration && unix

package crash

import (
	"context"
	"encoding/json"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/host/pgjournal"
	"github.com/longshore-go/longshore/internal/testkit/daemon"
	"github.com/longshore-go/longshore/internal/testkit/kafkabroker"
	"github.com/longshore-go/longshore/internal/testkit/postgres"
	"github.com/longshore-go/longshore/internal/testkit/programtest"
	"github.com/longshore-go/longshore/internal/testkit/tempdir"
	"github.com/longshore-go/longshore/internal/testkit/waittest"
)

var allMoves = flag.Bool("moves", false, "test all changes of brokers, with a kill at each step")

// A brokerSetup starts a broker and points a replica at it.
type brokerSetup func(t *testing.T, r *replica)

func usePostgres(t *testing.T, r *replica) {
	r.Plugin, r.Settings = plugin(t, "postgres"), object{"url": r.Database}
	r.JobOptions = object{"group": serviceName, "lease": takeover}
	r.PaymentOptions = r.JobOptions
}

func useKafka(t *testing.T, r *replica) {
	address := daemon.Start(t, kafkabroker.Config{Partitions: 4}.Setup).URL
	r.Plugin, r.Settings = plugin(t, "kafka"), object{"brokers": address, "auto_create": true, "session_timeout": takeover}
	r.JobOptions, r.PaymentOptions = object{"group": jobsTopic}, object{"group": paymentsTopic}
}

func useRenamedGroup(_ *testing.T, r *replica) {
	r.JobOptions = object{"group": "renamed", "start": "end"}
}

func usePulsar(t *testing.T, r *replica) {
	broker := pulsar.Broker(t)
	r.Plugin, r.Settings = plugin(t, "pulsar"), object{"url": broker.URL(), "admin_url": broker.WebURL()}
	r.JobOptions = object{"subscription": serviceName, "type": "failover"}
	r.PaymentOptions = r.JobOptions
}

func TestMoveLeavesNothingBehind(t *testing.T) {
	t.Parallel()
	moves := []struct {
		name     string
		from, to brokerSetup // to is nil for an aborted move
	}{
		{"PostgreSQL to Kafka", usePostgres, useKafka},
		{"Kafka to Pulsar", useKafka, usePulsar},
		{"Pulsar to PostgreSQL", usePulsar, usePostgres},
		{"renamed Kafka group", useKafka, useRenamedGroup},
		{"aborted on PostgreSQL", usePostgres, nil},
		{"aborted on Kafka", useKafka, nil},
	}
	if !*allMoves {
		moves = moves[:1]
	}
	for _, c := range moves {
		t.Run(c.name, func(t *testing.T) {
			m := newMovingService(t, 2)
			c.from(t, &m.config)
			old, next := m.config, m.config
			if c.to != nil {
				c.to(t, &next)
			}
			m.deploy(old)
			resume := m.buildBacklog(2000)
			stopLoad := m.startLoad(25 * time.Millisecond)
			m.move("begin")
			resume()
			m.drain()
			handled := m.count("effects")
			if c.to != nil {
				m.deploy(next)
			}
			m.step()
			if n := m.count("effects") - handled; n > 0 {
				t.Errorf("%d handlers ran during the move", n)
			}
			if c.to != nil {
				m.move("finish", "--yes", "--wait", "3m")
			} else {
				m.move("abort")
			}
			m.awaitRows("effects", handled+50)
			m.step()
			stopLoad()
			m.audit()
			if old.Plugin.Name != next.Plugin.Name {
				m.expectEmpty(old)
			}
		})
	}
}

// movingService drives the replicas of a service, and the application that writes to their outbox.
type movingService struct {
	t         *testing.T
	config    replica
	pool      *pgxpool.Pool
	journal   *pgjournal.Journal // the test's own connection to the journal; no host uses it
	replicas  []*daemon.Server
	kills     int
	unordered bool // the broker may give one key to several replicas

	committing sync.Mutex    // keeps the IDs in commit order
	committed  *atomic.Int64 // the next task ID; shared by the services that read the same topics
}

func newMovingService(t *testing.T, replicas int) *movingService {
	programtest.Path(t, "./cmd/longshore") // build now, because the retry delays would expire during a later build
	m := &movingService{t: t, replicas: make([]*daemon.Server, replicas), committed: new(atomic.Int64)}
	m.config = replica{Prefix: fmt.Sprintf("move%d-", clusters.Add(1)), Database: postgres.New(t, "fsync=off").Database(t), Dir: tempdir.Short(t)}
	m.pool = postgres.Pool(t, m.config.Database)
	_, err := m.pool.Exec(t.Context(), effectsSchema)
	check(t, err)
	m.journal, err = pgjournal.Open(t.Context(), m.pool, serviceName)
	check(t, err)
	t.Cleanup(func() { check(t, m.journal.Close(context.Background())) })
	return m
}

// deploy replaces the replicas one at a time. With -moves, it kills the last old replica.
func (m *movingService) deploy(config replica) {
	encoded, err := json.Marshal(config)
	check(m.t, err)
	for i, old := range m.replicas {
		m.replicas[i] = daemon.Start(m.t, func(s *daemon.Server) error {
			s.Ready = s.HasLogged("host is ready")
			s.Command = func() *exec.Cmd {
				cmd := exec.Command(os.Args[0])
				cmd.Env = childEnv(moverEnv, encoded, config.Dir)
				return cmd
			}
			return nil
		})
		switch {
		case old == nil:
		case *allMoves && i == 1:
			old.Process.Kill()
		default:
			check(m.t, old.Process.Stop())
		}
	}
}

// buildBacklog creates retries, blocked keys and unread messages. The handlers block until resume is called.
func (m *movingService) buildBacklog(unread int) (resume func()) {
	check(m.t, m.commit(8, slowRetry))
	check(m.t, m.commit(92, mixedTask))
	m.awaitRows("longshore.entries WHERE held", 1)
	resume = m.blockHandlers()
	check(m.t, m.commit(unread, mixedTask))
	waittest.Until(m.t, "the outbox is empty", func() bool { return m.count("longshore.outbox") == 0 })
	return resume
}

func (m *movingService) blockHandlers() (resume func()) {
	tx, err := m.pool.Begin(m.t.Context())
	check(m.t, err)
	resume = sync.OnceFunc(func() { check(m.t, tx.Rollback(context.Background())) })
	m.t.Cleanup(resume)
	_, err = tx.Exec(m.t.Context(), "LOCK effects")
	check(m.t, err)
	return resume
}

// startLoad commits tasks until stop is called.
func (m *movingService) startLoad(interval time.Duration) (stop func()) {
	ctx, cancel := context.WithCancel(m.t.Context())
	var load sync.WaitGroup
	load.Go(func() {
		for tick := time.Tick(interval); ctx.Err() == nil; <-tick {
			if err := m.commit(1, mixedTask); err != nil {
				m.t.Errorf("a transaction has failed: %v", err)
				return
			}
		}
	})
	stop = func() {
		cancel()
		load.Wait()
	}
	m.t.Cleanup(stop)
	return stop
}

func (m *movingService) commit(n int, newTask func(id int) task) error {
	m.committing.Lock()
	defer m.committing.Unlock()
	ctx, first := context.Background(), int(m.committed.Load())
	defer m.committed.Add(int64(n))
	return pgx.BeginFunc(ctx, m.pool, func(tx pgx.Tx) error {
		for id := first; id < first+n; id++ {
			if err := m.publish(ctx, tx, newTask(id)); err != nil {
				return err
			}
		}
		return nil
	})
}

func (m *movingService) publish(ctx context.Context, tx pgx.Tx, t task) error {
	topic, key := jobsTopic, fmt.Sprint("key-", t.ID%23)
	if t.ID%3 == 0 {
		topic = paymentsTopic
	}
	opts := []host.SendOption{host.WithKey(key)}
	switch {
	case !t.Due.IsZero():
		opts = append(opts, host.WithSendAt(t.Due))
		if t.ID%2 == 0 {
			opts = append(opts, host.WithScheduleName(fmt.Sprint("timer-", t.ID)))
		}
	case topic == jobsTopic:
		t.Key = key
	}
	return host.PublishTx(ctx, m.journal.Tx(tx), core.Destination{Endpoint: "source", Name: m.config.taskTopic(topic)}, t, opts...)
}

// slowRetry returns a task whose retry is still waiting when the move begins.
func slowRetry(id int) task { return task{ID: id, Retry: 25 * time.Second} }

// mixedTask returns a task of the usual load, which has a few short retries and timers.
func mixedTask(id int) task {
	t := task{ID: id}
	switch {
	case id%19 == 0:
		t.Retry = 50 * time.Millisecond
	case id%17 == 0:
		t.Due = time.Now().Add(time.Duration(id%8) * time.Second)
	}
	return t
}

// drain waits for the move to drain the old broker, and kills a replica midway.
func (m *movingService) drain() {
	m.step()
	m.awaitRows("longshore.entries WHERE local", 300)
	m.kill()
	m.move("status", "--wait", "3m")
	m.t.Logf("the journal has %d messages", m.count("longshore.entries WHERE local"))
	m.step()
}

// step waits for five more commits, to check that the service still works. With -moves, it first kills a replica.
func (m *movingService) step() {
	if *allMoves {
		m.kill()
	}
	waittest.Count(m.t, "committed tasks", int(m.committed.Load())+5, func() int { return int(m.committed.Load()) })
}

func (m *movingService) kill() {
	victim := m.replicas[m.kills%len(m.replicas)]
	m.kills++
	victim.Process.Kill()
	check(m.t, victim.Start())
}

// longshore runs the CLI on the service's journal.
func (m *movingService) longshore(args ...string) (output string, err error) {
	out, err := exec.Command(programtest.Path(m.t, "./cmd/longshore"), append(args, m.config.Database)...).CombinedOutput()
	m.t.Logf("longshore %s\n%s", strings.Join(args, " "), out)
	return string(out), err
}

func (m *movingService) move(args ...string) string {
	m.t.Helper()
	out, err := m.longshore(append([]string{"move"}, args...)...)
	check(m.t, err)
	return out
}

func (m *movingService) count(rows string) (n int) {
	check(m.t, m.pool.QueryRow(m.t.Context(), "SELECT count(*) FROM "+rows).Scan(&n))
	return n
}

func (m *movingService) awaitRows(rows string, n int) {
	m.t.Helper()
	waittest.Count(m.t, rows, n, func() int { return m.count(rows) })
}

// awaitEffects waits until the tasks that have been committed so far have run.
func (m *movingService) awaitEffects() {
	m.t.Helper()
	n := int(m.committed.Load())
	m.awaitRows(fmt.Sprintf("(SELECT DISTINCT id FROM effects WHERE id < %d) handled", n), n)
}

func (m *movingService) audit() {
	m.awaitEffects()
	waittest.Until(m.t, "the journal is empty", func() bool {
		return m.count("longshore.outbox")+m.count("longshore.scheduled")+m.count("longshore.entries") == 0
	})
	faults := map[string]string{
		"had several effects": "(SELECT FROM effects GROUP BY id HAVING count(*) > 1) e",
		"ran early":           "effects WHERE early",
		"are dead letters":    "longshore.letters",
	}
	if !m.unordered {
		faults["ran out of order"] = "(SELECT id, lag(id) OVER (PARTITION BY key ORDER BY number) FROM effects WHERE key <> '') e WHERE id < lag"
	}
	for fault, rows := range faults {
		if n := m.count(rows); n > 0 {
			m.t.Errorf("%d tasks %s", n, fault)
		}
	}
	if got := m.move("status"); got != "No endpoint is moving.\n" {
		m.t.Errorf("got the status %q, want no move and no unplanned change", got)
	}
	m.t.Logf("%d tasks through %d kills", m.committed.Load(), m.kills)
}

// expectEmpty subscribes to the old consumer groups, and checks that no message was left behind.
func (m *movingService) expectEmpty(old replica) {
	h := host.New(observerOptions()...)
	e := h.Endpoint("old", old.Plugin, old.Settings)
	for topic, options := range map[string]object{jobsTopic: old.JobOptions, paymentsTopic: old.PaymentOptions} {
		host.Handle(e.Subscription(old.taskTopic(topic), host.Options(options)), func(_ context.Context, stranded *host.Message[task]) error {
			m.t.Errorf("task %d was left behind", stranded.Value.ID)
			return nil
		})
	}
	stopped := make(chan error, 1)
	go func() { stopped <- h.Run(m.t.Context()) }()
	m.t.Cleanup(func() { check(m.t, <-stopped) })
	check(m.t, h.WaitReady(m.t.Context()))
	waittest.Until(m.t, "the old groups have no backlog", func() bool {
		return !slices.ContainsFunc(h.Health().Endpoints[0].Subscriptions, func(s host.SubscriptionHealth) bool {
			return s.Backlog == nil || *s.Backlog+s.QueuedDelayed > 0
		})
	})
}
