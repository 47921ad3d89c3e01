// SPDX-License-Identifier: Apache-2.0

//go:build integration

package pgjournal

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/host/hosttest"
	"github.com/longshore-go/longshore/host/journal"
	"github.com/longshore-go/longshore/internal/testkit/logtest"
	"github.com/longshore-go/longshore/internal/testkit/postgres"
	"github.com/longshore-go/longshore/internal/testkit/waittest"
)

type rawMessage = host.Message[[]byte]

// node is one replica of a service. Each node has its own broker, so a test chooses which one gets a message.
type node struct {
	*host.Host
	t       *testing.T
	journal *Journal
	broker  *hosttest.Broker
	bus     *host.Endpoint
	orders  *host.Subscription
	service *hosttest.Service
	log     logtest.Log
}

func newNode(t *testing.T, pool *pgxpool.Pool, opts ...host.Option) *node {
	t.Helper()
	return newNodeOn(t, open(t, pool, "shop"), opts...)
}

func newNodeOn(t *testing.T, j *Journal, opts ...host.Option) *node {
	n := &node{t: t, journal: j, broker: hosttest.NewBroker(hosttest.WaitLimit(waittest.Timeout))}
	logger := slog.New(slog.NewTextHandler(io.MultiWriter(t.Output(), &n.log), nil))
	quickRetries := host.WithDefaults(host.Backoff(host.Constant(time.Millisecond)))
	n.Host = host.New(append(opts, n.broker.Replace(), host.WithJournal(n.journal), host.WithLogger(logger), quickRetries)...)
	n.bus = n.Endpoint("bus", host.Plugin{Name: "mqtt"}, nil)
	n.broker.Source("orders", hosttest.Session())
	return n
}

// start runs the node. If handler is not nil, start first registers it for "orders".
func (n *node) start(handler host.Handler[[]byte], rules ...host.Rule) *node {
	n.t.Helper()
	if handler != nil {
		n.orders = n.bus.Subscription("orders")
		host.Handle(n.orders, handler, rules...)
	}
	n.service = hosttest.Start(n.t, n.Host, n.broker)
	return n
}

func (n *node) until(what string, done func(h host.Health) bool) {
	n.t.Helper()
	if !waittest.Within(waittest.Timeout, func() bool { return done(n.Health()) }) {
		n.t.Fatalf("timed out waiting until %s; health is %+v", what, n.Health())
	}
}

func (n *node) published(name string) (payloads []string) {
	for _, m := range n.broker.Published(name) {
		payloads = append(payloads, string(m.Payload))
	}
	return payloads
}

// calls records handler calls as strings.
type calls struct {
	mu  sync.Mutex
	all []string
}

func (c *calls) add(format string, args ...any) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.all = append(c.all, fmt.Sprintf(format, args...))
}

func (c *calls) await(t *testing.T, want ...string) {
	t.Helper()
	var got []string
	waittest.Within(waittest.Timeout, func() bool {
		c.mu.Lock()
		defer c.mu.Unlock()
		got = slices.Clone(c.all)
		return len(got) >= len(want)
	})
	if !slices.Equal(got, want) {
		t.Fatalf("got calls %q, want %q", got, want)
	}
}

func succeed(t *testing.T, errs ...error) {
	t.Helper()
	if err := errors.Join(errs...); err != nil {
		t.Fatal(err)
	}
}

var errRefused = errors.New("refused")

func inAnHour() host.Rule { return host.Backoff(host.Constant(time.Hour).Jitter(0)) }

func TestLocalRetriesReplaceCopiesButNotNativeRequeues(t *testing.T) {
	t.Parallel()
	pool := newPool(t)
	for source, verdicts := range map[*core.Capabilities][]core.VerdictKind{
		new(hosttest.Session()): {core.VerdictAck},
		new(hosttest.NATS()):    {core.VerdictRequeue, core.VerdictAck},
	} {
		n := newNode(t, pool)
		n.broker.Source("orders", *source)
		var seen calls
		n.start(func(_ context.Context, m *rawMessage) error {
			seen.add("%d", m.Attempt())
			if m.Attempt() == 1 {
				return errRefused
			}
			return nil
		})
		n.broker.Deliver("orders", hosttest.Text("x"))
		seen.await(t, "1", "2")
		succeed(t, n.service.Stop())
		var got []core.VerdictKind
		for _, v := range n.broker.Verdicts("orders") {
			got = append(got, v.Kind)
		}
		if copies := n.published("orders"); !slices.Equal(got, verdicts) || len(copies) > 0 {
			t.Errorf("got verdicts %v and copies %q, want %v and none", got, copies, verdicts)
		}
	}
}

func TestExplainDescribesTheSharedJournalAndTheInbox(t *testing.T) {
	t.Parallel()
	n := newNode(t, newPool(t))
	host.Handle(n.bus.Subscription("orders"), book, host.Inbox(), host.Forward(n.bus.To("done")))
	tables, err := n.Explain(t.Context())
	succeed(t, err)
	text := tables[0].Summary()
	retries := tables[0].Profiles[0].Overview.Retries
	if !strings.Contains(retries, "they run on any replica") || !strings.Contains(text, "commit the inbox transaction, ack") {
		t.Errorf("got:\n%s", text)
	}
}

func TestKeyStaysHeldWhenItMovesToAnotherReplica(t *testing.T) {
	t.Parallel()
	pool := newPool(t)
	var seen calls
	handler := func(_ context.Context, m *rawMessage) error {
		seen.add("%s#%d", m.Value, m.Attempt())
		if string(m.Value) == "a1" && m.Attempt() == 1 {
			return errRefused
		}
		return nil
	}
	keyed := func(payload string) hosttest.Message {
		return hosttest.Text(payload).With("partition-key", payload[:1])
	}
	rules := []host.Rule{host.ByKey(), host.KeepOrder(), host.Workers(4), inAnHour()}
	a, b := newNode(t, pool).start(handler, rules...), newNode(t, pool).start(handler, rules...)
	a.broker.Deliver("orders", keyed("a1"))
	a.broker.WaitVerdicts(t, "orders", 1)
	b.broker.Deliver("orders", keyed("a2"), keyed("b1"), keyed("a3"))
	b.broker.WaitVerdicts(t, "orders", 3)
	seen.await(t, "a1#1", "b1#1")
	_, err := b.journal.Admin().RunNow(t.Context(), journal.Filter{})
	succeed(t, err)
	seen.await(t, "a1#1", "b1#1", "a1#2", "a2#1", "a3#1")
}

func TestMessagesThatArriveWithAFailingOneWaitBehindIt(t *testing.T) {
	t.Parallel()
	var seen calls
	n := newNode(t, newPool(t)).start(func(_ context.Context, m *rawMessage) error {
		seen.add("%s", m.Value)
		return errRefused
	}, host.ByKey(), host.KeepOrder(), host.Workers(4), inAnHour())
	var messages []hosttest.Message
	for i := range 50 {
		messages = append(messages, hosttest.Text(fmt.Sprint(i)).With("partition-key", "k"))
	}
	n.broker.Deliver("orders", messages...)
	n.broker.WaitVerdicts(t, "orders", len(messages))
	seen.await(t, "0")
}

func TestReplicaThatWasTakenOverStartsNoneOfItsOldClaims(t *testing.T) {
	t.Parallel()
	pool := newPool(t)
	var seen calls
	blocked, release := make(chan struct{}), make(chan struct{})
	a := newNode(t, pool).start(func(_ context.Context, m *rawMessage) error {
		if string(m.Value) == "block" {
			close(blocked)
			<-release
		} else if m.Attempt() == 1 {
			return errRefused
		}
		seen.add("a:%s", m.Value)
		return nil
	}, inAnHour())
	a.broker.Deliver("orders", hosttest.Text("x"), hosttest.Text("block"))
	waittest.Receive(t, blocked)
	a.broker.WaitVerdicts(t, "orders", 1)
	admin := a.journal.Admin()
	_, err := admin.RunNow(t.Context(), journal.Filter{})
	succeed(t, err)
	waittest.Until(t, "a has claimed the retry", func() bool {
		claimed, _ := admin.List(t.Context(), journal.Filter{State: journal.StateRunning}, "", 1)
		return len(claimed) == 1
	})

	owner, thaw := a.journal.Shared().View().Lease.Owner, expire(t, a.journal)
	newNode(t, pool).start(func(_ context.Context, m *rawMessage) error { seen.add("b:%s#%d", m.Value, m.Attempt()); return nil })
	seen.await(t, "b:x#2")
	thaw()
	waittest.Until(t, "a has joined again", func() bool { return a.journal.Shared().View().Lease.Owner != owner })
	close(release)
	a.service.Wait()
	seen.await(t, "b:x#2", "a:block")
}

func TestRetryThatCrashesThreeReplicasIsDeadLettered(t *testing.T) {
	t.Parallel()
	pool := newPool(t)
	var runs atomic.Int32
	hanging := make(chan struct{})
	// Simulate a crash: the handler hangs, and expire stops the replica's heartbeats.
	handler := func(ctx context.Context, m *rawMessage) error {
		if m.Attempt() > 1 {
			runs.Add(1)
			hanging <- struct{}{}
			<-t.Context().Done()
		}
		return errRefused
	}
	n := newNode(t, pool).start(handler, host.MaxAttempts(9), host.StoreDeadLetters())
	n.broker.Deliver("orders", hosttest.Text("poison"))
	for range 4 { // four runs, because the first crash happens before a crash mark is set
		waittest.Receive(t, hanging)
		expire(t, n.journal)
		n = newNode(t, pool).start(handler, host.MaxAttempts(9), host.StoreDeadLetters())
	}
	var letters []journal.DeadLetter
	waittest.Until(t, "a dead letter", func() bool {
		letters, _ = n.journal.Admin().DeadLetters(t.Context(), journal.DeadLetterFilter{}, journal.Page{Limit: 9})
		return len(letters) > 0
	})
	if !strings.Contains(letters[0].Error, "crashed 3 times") || runs.Load() != 4 {
		t.Errorf("got %q after %d runs", letters[0].Error, runs.Load())
	}
}

func TestReplicasAreListedAndPausedTogether(t *testing.T) {
	t.Parallel()
	pool := newPool(t)
	ack := func(context.Context, *rawMessage) error { return nil }
	a, b := newNode(t, pool).start(ack), newNode(t, pool).start(ack)
	a.until("both are listed", func(h host.Health) bool { return len(h.Replicas) == 2 && h.Replicas[0].Self && !h.Replicas[1].Self })
	succeed(t, a.orders.PauseAll(t.Context()))
	waittest.Until(t, "b is paused", b.orders.Paused)
	succeed(t, b.service.Stop())
	c := newNode(t, pool).start(ack)
	if replicas := c.Health().Replicas; !c.orders.Paused() || len(replicas) != 2 {
		t.Errorf("a later replica is paused: %v, and lists %v", c.orders.Paused(), replicas)
	}
	succeed(t, c.orders.ResumeAll(t.Context()))
	waittest.Until(t, "a has resumed", func() bool { return !a.orders.Paused() })

	d := newNode(t, pool)
	orders := d.bus.Subscription("orders")
	orders.Pause()
	host.Handle(orders, ack)
	d.start(nil)
	if !orders.Paused() {
		t.Error("an earlier ResumeAll undid the pause that a replica starts with")
	}
}

func TestOutageAcksNothingUnstoredAndEndsByItself(t *testing.T) {
	t.Parallel()
	own := postgres.New(t, "fsync=off")
	pool := postgres.Pool(t, own.Database(t))
	var seen calls
	n := newNode(t, pool)
	n.broker.Source("payments", hosttest.Session())
	host.Handle(n.bus.Subscription("payments"), func(context.Context, *rawMessage) error { return nil }, host.Inbox(), host.MaxAttempts(1), host.StoreDeadLetters())
	n.start(func(_ context.Context, m *rawMessage) error {
		seen.add("%d", m.Attempt())
		if m.Attempt() == 1 {
			return errRefused
		}
		return nil
	}, host.LocalRetries())

	own.Stop()
	n.broker.Deliver("orders", hosttest.Text("x"))
	n.broker.Deliver("payments", hosttest.Text("y"))
	seen.await(t, "1")
	n.until("the host is unready", func(h host.Health) bool {
		return !h.Ready && strings.Contains(h.Reason, "check that PostgreSQL is running")
	})
	n.until("the host has one problem, and stale counts", func(h host.Health) bool {
		return len(h.Problems) == 1 && h.Problems[0].Headline == "PostgreSQL is unreachable" && h.CountsStale
	})
	if verdicts := append(n.broker.Verdicts("orders"), n.broker.Verdicts("payments")...); len(verdicts) > 0 {
		t.Errorf("got verdicts %v during the outage", verdicts)
	}
	own.Start(t)
	seen.await(t, "1", "2")
	n.until("both are handled", func(h host.Health) bool {
		return h.Ready && h.Endpoints[0].Subscriptions[0].Counters.Acked == 1 && h.Endpoints[0].Subscriptions[1].Counters.Acked == 1
	})
}
