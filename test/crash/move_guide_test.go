// SPDX-License-Identifier: Apache-2.0

//go:build integration && unix

package crash

import (
	"context"
	"encoding/json"
	"fmt"
	"log/slog"
	"strings"
	"testing"
	"time"

	amqp "github.com/rabbitmq/amqp091-go"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/internal/testkit/daemon"
	"github.com/longshore-go/longshore/internal/testkit/moto"
	"github.com/longshore-go/longshore/internal/testkit/natsbroker"
	"github.com/longshore-go/longshore/internal/testkit/rabbitmqbroker"
	"github.com/longshore-go/longshore/internal/testkit/waittest"
)

// The tests in this file follow the steps of docs/guides/change-brokers.md.

const (
	// The load is light, because the outbox sends one message at a time to these brokers, and moto is slow.
	lightLoad    = 250 * time.Millisecond
	lightBacklog = 600

	// longDelay is a message delay that is usually longer than the whole change of brokers.
	longDelay = 90 * time.Second

	// moveTimeout is long because SQS's approximate counts take minutes to show that a queue is empty.
	moveTimeout = "10m"
)

func TestMoveOfTwoServicesOnOneTopic(t *testing.T) {
	requireAllMoves(t)
	// Both services read what the shop publishes. NATS keeps key order only for a single replica.
	shop, billing := newMovingService(t, 2), newMovingService(t, 1)
	shop.unordered = true
	billing.config.Prefix, billing.committed = shop.config.Prefix, shop.committed
	services := []*movingService{shop, billing}
	queue := object{"url": shop.config.Database}
	nats := object{"url": daemon.Start(t, natsbroker.Config{}.Setup).URL, "auto_create": true}

	old := shop.inGroup("shop", "postgres", queue)
	shop.deploy(old)
	billing.deploy(billing.inGroup("billing", "postgres", queue))
	stopLoad := shop.startLoad(lightLoad)
	shop.delayAtBroker(old, jobsTopic, paymentsTopic)
	resumeBilling := billing.blockHandlers()
	shop.beginWithBacklog()
	shop.awaitDrain()
	billing.move("begin")
	resumeBilling()
	billing.awaitDrain()

	shop.deploy(shop.inGroup("shop", "nats", nats))
	// The shop reads the topic on NATS, but billing does not yet, so "move finish" must ask for confirmation.
	shop.expectRefusedFinish(shop.config.taskTopic(jobsTopic), "--wait", moveTimeout)
	billing.deploy(billing.inGroup("billing", "nats", nats))
	for _, m := range services {
		m.finish()
	}

	for _, m := range services {
		m.step()
		m.awaitEffects()
	}
	stopLoad()
	for _, m := range services {
		m.audit()
		m.forgetOldSources()
	}
	shop.removePostgresGroups()
}

func TestMoveThroughRabbitMQAndSQS(t *testing.T) {
	requireAllMoves(t)
	m := newMovingService(t, 2)
	m.config.Suffix = fifo // SQS requires it, and a move cannot rename a topic
	postgres := m.inGroup(serviceName, "postgres", object{"url": m.config.Database})
	rabbitMQ, awaitEmptyRabbitMQ := startRabbitMQ(t, m.config)
	sqs, expectEmptySQS := startSQS(t, m.config)
	m.deploy(postgres)
	stopLoad := m.startLoad(lightLoad)

	t.Log("from PostgreSQL to RabbitMQ")
	m.delayAtBroker(postgres, jobsTopic, paymentsTopic)
	m.moveTo(rabbitMQ)
	m.removePostgresGroups()
	m.forgetOldSources()

	t.Log("from RabbitMQ, which does not count unacked messages for a client, to SQS")
	m.beginWithBacklog()
	m.step()
	m.awaitMove("only the counts and the deploy are missing", func(p moveProgress) bool { return p.isUnknownWith(1) })
	awaitEmptyRabbitMQ()
	m.deploy(sqs)
	m.awaitMove("only the counts are missing", func(p moveProgress) bool { return p.isUnknownWith(0) })
	m.expectRefusedFinish("--assume-drained", "--yes")
	awaitEmptyRabbitMQ()
	m.finish("--assume-drained")
	m.step()
	m.awaitEffects()
	awaitEmptyRabbitMQ()
	m.forgetOldSources()

	t.Log("from SQS to PostgreSQL")
	m.delayAtBroker(sqs, paymentsTopic) // a FIFO queue cannot delay a message
	m.moveTo(postgres)
	expectEmptySQS()
	m.forgetOldSources()

	stopLoad()
	m.audit()
}

func requireAllMoves(t *testing.T) {
	if !*allMoves {
		t.Skip("it takes minutes; make release-check runs it with -moves")
	}
	t.Parallel()
}

// startRabbitMQ starts a broker, and returns r with its settings.
func startRabbitMQ(t *testing.T, r replica) (_ replica, awaitEmpty func()) {
	broker := daemon.Start(t, rabbitmqbroker.Config{}.Setup)
	r.Plugin, r.Settings = plugin(t, "rabbitmq"), object{"url": broker.URL, "auto_create": true}

	// Only a classic queue with a single active consumer keeps order when replicas crash.
	r.JobOptions = object{"queue_type": "classic"}
	conn, err := amqp.Dial(broker.URL)
	check(t, err)
	defer conn.Close()
	channel, err := conn.Channel()
	check(t, err)
	_, err = channel.QueueDeclare(r.taskTopic(jobsTopic), true, false, false, false, amqp.Table{amqp.SingleActiveConsumerArg: true})
	check(t, err)

	// This expression counts ready and unacked messages, as rabbitmqctl list_queues does. Eval retries until both are 0.
	const bothEmpty = `[[{messages, 0}], [{messages, 0}]] = rabbit_amqqueue:info_all(<<"/">>, [messages]).`
	return r, func() { rabbitmqbroker.Eval(t, broker, bothEmpty) }
}

// startSQS starts moto, and returns r with its settings.
func startSQS(t *testing.T, r replica) (_ replica, expectEmpty func()) {
	url := daemon.Start(t, moto.Setup).URL
	r.Plugin, r.Settings = sqsPlugin(t), moto.Settings(url)
	queues := []string{createQueue(t, url, r.taskTopic(jobsTopic)), createQueue(t, url, r.taskTopic(paymentsTopic))}
	return r, func() {
		for _, queue := range queues {
			if !isEmpty(t, url, queue) {
				t.Errorf("messages were left behind in %s", queue)
			}
		}
	}
}

// inGroup returns the service's configuration for a transport that has consumer groups.
func (m *movingService) inGroup(group, transport string, settings object) replica {
	r := m.config
	r.Plugin, r.Settings = plugin(m.t, transport), settings
	r.JobOptions, r.PaymentOptions = object{"group": group}, object{"group": group}
	return r
}

// moveTo runs a complete move from a broker that can count its backlog, and waits for the stored messages to run.
func (m *movingService) moveTo(next replica) {
	m.beginWithBacklog()
	m.awaitDrain()
	m.deploy(next)
	m.finish()
	m.step()
	m.awaitEffects()
}

func (m *movingService) awaitDrain() {
	m.step()
	m.move("status", "--wait", moveTimeout)
}

// beginWithBacklog begins a change of brokers while scheduled messages, retries and unread messages are waiting.
func (m *movingService) beginWithBacklog() {
	// Six consecutive IDs give each topic both named and unnamed timers.
	check(m.t, m.commit(6, func(id int) task { return task{ID: id, Due: time.Now().Add(longDelay)} }))
	resume := m.buildBacklog(lightBacklog)
	m.move("begin")
	resume()
}

// delayAtBroker publishes a delayed task to each topic. It uses no journal, so the broker does the delaying.
func (m *movingService) delayAtBroker(r replica, topics ...string) {
	h := host.New(patientOptions(slog.DiscardHandler)...)
	e := h.Endpoint("source", r.Plugin, r.Settings)
	var publishers []*host.Publisher[task]
	for _, topic := range topics {
		publishers = append(publishers, host.To[task](h, e.To(r.taskTopic(topic))))
	}
	ctx, cancel := context.WithCancel(m.t.Context())
	stopped := make(chan error, 1)
	go func() { stopped <- h.Run(ctx) }()
	defer func() {
		cancel()
		check(m.t, <-stopped)
	}()
	check(m.t, h.WaitReady(ctx))

	m.committing.Lock()
	defer m.committing.Unlock()
	for _, p := range publishers {
		t := task{ID: int(m.committed.Load()), Due: time.Now().Add(longDelay)}
		_, err := p.Publish(ctx, t, host.WithDelay(longDelay), host.WithHeader(core.IDHeader, fmt.Sprint("delayed-", t.ID)))
		check(m.t, err)
		m.committed.Add(1)
	}
}

// moveStatus is the part of "move status -o json" that the tests read.
type moveStatus struct {
	Moves   []moveProgress
	Changes []object
	Unread  []object
}

type moveProgress struct {
	Subscriptions []struct{ State string }
	Blockers      []string
}

// isUnknownWith reports whether every subscription's state is "unknown", and whether the move has the given
// number of blockers besides those subscriptions.
func (p moveProgress) isUnknownWith(otherBlockers int) bool {
	for _, s := range p.Subscriptions {
		if s.State != "unknown" {
			return false
		}
	}
	return len(p.Blockers) == len(p.Subscriptions)+otherBlockers
}

func (m *movingService) status() (s moveStatus) {
	check(m.t, json.Unmarshal([]byte(m.move("status", "-o", "json")), &s))
	return s
}

func (m *movingService) awaitMove(what string, done func(moveProgress) bool) {
	m.t.Helper()
	poll := time.Tick(2 * time.Second) // each poll starts a process
	waittest.Until(m.t, what, func() bool {
		<-poll
		return done(m.status().Moves[0])
	})
}

func (m *movingService) expectRefusedFinish(mention string, flags ...string) {
	m.t.Helper()
	out, err := m.longshore(append([]string{"move", "finish"}, flags...)...)
	if err == nil || !strings.Contains(out, mention) {
		m.t.Fatalf("move finish returned %v, want a refusal that mentions %s", err, mention)
	}
}

func (m *movingService) finish(flags ...string) {
	m.t.Helper()
	m.step()
	m.move(append([]string{"finish", "--yes", "--wait", moveTimeout}, flags...)...)
	m.expectNoReport()
}

func (m *movingService) expectNoReport() {
	m.t.Helper()
	if s := m.status(); len(s.Moves)+len(s.Changes)+len(s.Unread) > 0 {
		m.t.Errorf("got the status %+v, want no moves and no reports", s)
	}
}

func (m *movingService) forgetOldSources() {
	m.t.Helper()
	m.expectNoReport() // check first, because "queue forget" would clear an unexpected report
	_, err := m.longshore("queue", "forget", "--endpoint", "source")
	check(m.t, err)
}

// removePostgresGroups removes the groups of the queue in the service's database, which must be empty.
func (m *movingService) removePostgresGroups() {
	m.t.Helper()
	if n := m.count("longshore_queue.messages"); n > 0 {
		m.t.Errorf("%d messages were left behind in PostgreSQL", n)
	}
	_, err := m.pool.Exec(m.t.Context(), "SELECT longshore_queue.remove_group(topic, name) FROM longshore_queue.groups")
	check(m.t, err)
}
