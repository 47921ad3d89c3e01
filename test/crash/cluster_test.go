// SPDX-License-Identifier: Apache-2.0

//go:build integration && unix

package crash

import (
	"bufio"
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/host/pgjournal"
	"github.com/longshore-go/longshore/internal/base/childproc"
	"github.com/longshore-go/longshore/internal/testkit/history"
	"github.com/longshore-go/longshore/internal/testkit/postgres"
	"github.com/longshore-go/longshore/internal/testkit/tcpproxy"
	"github.com/longshore-go/longshore/internal/testkit/tempdir"
	"github.com/longshore-go/longshore/internal/testkit/waittest"
)

const replicas = 3

// clusters counts the clusters, to give each its own topic names on the shared broker.
var clusters atomic.Int64

// cluster controls the replicas of one service, their database, and a separate host that reads their topics.
type cluster struct {
	t        *testing.T
	config   replica
	broker   clusterBroker
	server   *postgres.Server
	pool     *pgxpool.Pool
	journal  *pgjournal.Journal // the test's own connection to the journal; no host uses it
	sender   *host.Publisher[int]
	events   *os.File // the write end of the pipe on which replicas report events
	log      *os.File
	takeover takeovers

	ctx    context.Context
	cancel context.CancelCauseFunc
	tasks  sync.WaitGroup

	mu                   sync.Mutex
	jobs                 ledger
	forced               int          // jobs below this ID are sent even if their key's backlog is full
	payments             ledger       // the history of payments and their receipts
	unbooked             map[int]bool // the payments, in progress or committed, that have no receipt yet
	receipts, rolledBack int
	members              map[int]*member // by process ID
	fault                fault           // the latest fault
	trapped              *member         // the replica that the latest fault affected
}

// member is a replica's process.
type member struct {
	process       *os.Process
	network       *tcpproxy.Proxy // the proxy between the replica and the database
	plugin        int             // the plugin's process ID
	ready, exited bool

	// These fields describe the replica's current fault, and are zero while it is healthy.
	fault     fault
	struck    time.Time
	job       int  // the ID of the message being handled when the fault began
	retrying  bool // that message is a claimed retry, which no other replica has run yet
	takenOver bool
}

// newCluster starts the database, the broker and the replicas, and waits until all replicas are ready.
func newCluster(t *testing.T, newBroker func(*cluster) clusterBroker) *cluster {
	c := &cluster{t: t, server: postgres.New(t), members: map[int]*member{}, unbooked: map[int]bool{}}
	atLeastOnce := map[core.Stage]core.Guarantee{core.StageInFlight: {MayDuplicate: true}}
	c.jobs = ledger{mode: orderedStore, workload: mixed, guarantees: atLeastOnce, keepsOrder: true}
	c.payments = ledger{mode: local, workload: mixed, guarantees: atLeastOnce, inbox: true}
	c.config = replica{Prefix: fmt.Sprintf("cluster%d-", clusters.Add(1)), Database: c.server.Database(t), Dir: tempdir.Short(t)}
	c.broker = newBroker(c)
	c.broker.paymentsTo = cmp.Or(c.broker.paymentsTo, c.config.topic(paymentsTopic))
	c.broker.peerPayments = cmp.Or(c.broker.peerPayments, c.config.topic(paymentsTopic))
	c.ctx, c.cancel = context.WithCancelCause(t.Context())
	c.pool = postgres.Pool(t, c.config.Database)
	_, err := c.pool.Exec(c.ctx, booksSchema)
	check(t, err)
	c.journal, err = pgjournal.Open(c.ctx, c.pool, serviceName)
	check(t, err)
	c.log, err = os.OpenFile(filepath.Join(c.config.Dir, "log"), os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o600)
	check(t, err)
	events, eventWriter, err := os.Pipe()
	check(t, err)
	c.events = eventWriter
	t.Cleanup(func() {
		events.Close()
		c.close()
	})
	c.tasks.Go(func() { c.read(events) })
	c.startPeer()
	c.start(replicas)
	return c
}

func (c *cluster) close() {
	c.cancel(nil)
	c.tasks.Wait()
	c.events.Close()
	c.log.Close()
	_ = c.journal.Close(context.Background()) // the error is harmless: this handle has no claims, and the server may be down
	if c.t.Failed() {
		log, _ := os.ReadFile(c.log.Name()) // best effort
		c.t.Logf("the end of the replicas' log:\n%s", log[max(0, len(log)-64<<10):])
	}
}

func (c *cluster) startPeer() {
	h := host.New(observerOptions()...)
	e := h.Endpoint("peer", c.config.Plugin, c.config.Settings)
	c.sender = host.To[int](h, e.To(c.config.topic(jobsTopic)))
	inOrder := host.Options(c.broker.peerOptions)
	host.Handle(e.Subscription(c.broker.peerPayments, inOrder), func(_ context.Context, m *host.Message[int]) error {
		c.locked(func() {
			c.payments.add(history.Event{Kind: history.Arrived, Message: messageName(m.Value), ID: m.Header(core.IDHeader)})
		})
		return nil
	}, c.broker.peerRules...)
	host.Handle(e.Subscription(c.config.topic(receiptsTopic), inOrder), func(_ context.Context, m *host.Message[receipt]) error {
		c.locked(func() {
			c.payments.add(history.Event{Kind: history.Arrived, Message: m.Value.name(), ID: m.Header(core.IDHeader)})
			c.receipts++
			delete(c.unbooked, m.Value.Payment)
		})
		return nil
	}, c.broker.peerRules...)
	c.tasks.Go(func() { c.cancel(h.Run(c.ctx)) })
	c.await("the peer", h.Ready)
}

// start adds n replicas and waits until they are ready. They share no local state with earlier replicas.
func (c *cluster) start(n int) {
	c.t.Helper()
	var want int
	c.locked(func() { want = len(c.members) + n })
	for range n {
		config, database := c.config, c.pool.Config().ConnConfig
		address := fmt.Sprintf("%s:%d", database.Host, database.Port)
		m := &member{network: tcpproxy.Start(c.t, address, tcpproxy.Chunks)}
		config.Database = strings.Replace(config.Database, address, m.network.Address(), 1)
		if config.Settings["url"] == c.config.Database { // the broker is the same database, so proxy it too
			config.Settings = object{"url": config.Database}
		}
		c.tasks.Go(func() {
			defer childproc.Pin()()
			if err := c.runProcess(m, config); err != nil {
				c.cancel(err)
			}
		})
	}
	c.await("replicas to start", func() bool { return c.count(func(m *member) bool { return m.ready }) == want })
}

func (c *cluster) runProcess(m *member, r replica) error {
	config, err := json.Marshal(r)
	if err != nil {
		return err
	}
	cmd := exec.CommandContext(c.ctx, os.Args[0])
	cmd.Env = childEnv(replicaEnv, config, c.config.Dir)
	cmd.Stderr, cmd.ExtraFiles, cmd.SysProcAttr = c.log, []*os.File{c.events}, childproc.Attributes()
	c.locked(func() { // register the process before its first event is read
		if err = cmd.Start(); err == nil {
			m.process, c.members[cmd.Process.Pid] = cmd.Process, m
		}
	})
	if err != nil {
		return err
	}
	err = cmd.Wait()
	c.locked(func() {
		// A shutdown exits with an error if another fault prevents it from draining.
		failedShutdown := m.fault.kind == shutDown && cmd.ProcessState.ExitCode() == 1
		if err != nil && !failedShutdown && cmd.ProcessState.Sys().(syscall.WaitStatus).Signal() != syscall.SIGKILL {
			c.cancel(fmt.Errorf("replica %d: %w", cmd.Process.Pid, err))
		}
		m.exited = true
	})
	return nil
}

// stop shuts the replicas down.
func (c *cluster) stop() {
	c.t.Helper()
	c.locked(func() {
		for _, m := range c.members {
			if !m.exited {
				check(c.t, m.process.Signal(syscall.SIGTERM))
			}
		}
	})
	c.await("the replicas to exit", func() bool { return c.count(func(m *member) bool { return !m.exited }) == 0 })
	check(c.t, context.Cause(c.ctx))
}

func (c *cluster) read(events io.Reader) {
	for lines := bufio.NewScanner(events); lines.Scan(); {
		var event string
		var pid, value int
		if _, err := fmt.Sscan(lines.Text(), &pid, &event, &value); err != nil {
			c.cancel(fmt.Errorf("event %q: %w", lines.Text(), err))
			return
		}
		c.locked(func() { c.record(c.members[pid], event, value) })
	}
}

func (c *cluster) record(m *member, event string, value int) {
	switch event {
	case eventReady:
		m.ready = true
	case eventUp:
		m.plugin = value
	case eventKill:
		c.trapped, m.struck, m.job, m.retrying = m, time.Now(), value, c.fault.trap == inRetry && c.fault.kind != shutDown
		c.addFault(c.fault.event(), m.process.Pid, "("+c.fault.String()+")")
	case eventStartedEarlier: // repeat the freeze's events, now that the history has the run
		c.jobs.addFault(history.Frozen, m.process.Pid, "(before the start of "+messageName(value)+" was reported)")
		c.jobs.addFault(history.Thawed, m.process.Pid, "")
	default:
		c.jobs.record(m.process.Pid, event, value)
		for _, victim := range c.members {
			if victim.retrying && victim.job == value && victim != m && event != eventStored {
				victim.retrying = false
				c.takeover.retries = append(c.takeover.retries, span{victim.struck, time.Now()})
			}
		}
	}
}

// addFault records a fault in both histories.
func (c *cluster) addFault(kind history.Kind, pid int, text string) {
	c.jobs.addFault(kind, pid, text)
	c.payments.addFault(kind, pid, text)
}

func (c *cluster) count(match func(*member) bool) (n int) {
	for _, m := range c.members {
		if match(m) {
			n++
		}
	}
	return n
}

// await waits for a condition, which it checks with the lock held. It gives up if a process fails.
func (c *cluster) await(what string, condition func() bool) {
	c.t.Helper()
	var ok bool
	waittest.Within(waittest.Timeout, func() bool {
		c.locked(func() { ok = condition() })
		return ok || c.ctx.Err() != nil
	})
	if !ok {
		c.t.Fatalf("waiting for %s: %v", what, cmp.Or(context.Cause(c.ctx), context.DeadlineExceeded))
	}
}

// poll waits until a query returns true. It keeps trying while the database is down.
func (c *cluster) poll(query string, args ...any) error {
	ctx, cancel := context.WithTimeout(c.ctx, waittest.Timeout)
	defer cancel()
	for tick := time.Tick(100 * time.Millisecond); ; <-tick {
		var ok bool
		err := c.pool.QueryRow(ctx, query, args...).Scan(&ok)
		if ok {
			return nil
		} else if ctx.Err() != nil {
			return fmt.Errorf("waiting for %s: %w (%w)", strings.Join(strings.Fields(query), " "), context.Cause(ctx), err)
		}
	}
}

func (c *cluster) locked(f func()) {
	c.mu.Lock()
	defer c.mu.Unlock()
	f()
}
