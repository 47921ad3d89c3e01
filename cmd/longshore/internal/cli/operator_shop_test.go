// SPDX-License-Identifier: Apache-2.0

package cli

import (
	"fmt"
	"maps"
	"net"
	"net/rpc"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"github.com/jackc/pgx/v5"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/host/dlq"
	"github.com/longshore-go/longshore/host/hosttest"
	"github.com/longshore-go/longshore/host/journal"
	"github.com/longshore-go/longshore/host/localretry"
	"github.com/longshore-go/longshore/host/pgjournal"
	"github.com/longshore-go/longshore/internal/app/postgres"
	"github.com/longshore-go/longshore/internal/app/storage"
	"github.com/longshore-go/longshore/internal/journal/operator"
	"github.com/longshore-go/longshore/internal/journal/search"
	"github.com/longshore-go/longshore/internal/journal/stored"
	"github.com/longshore-go/longshore/internal/testkit/faulty/queuebroker"
	"github.com/longshore-go/longshore/internal/testkit/filetest"
	"github.com/longshore-go/longshore/internal/testkit/programtest"
	"github.com/longshore-go/longshore/internal/testkit/servicetest"
	"github.com/longshore-go/longshore/internal/testkit/waittest"
)

const shopFile = `journal: %s
endpoints:
  in: {transport: queue, path: %q, settings: {address: %q, lease: 1h}}
subscriptions:
  - {from: in, name: orders, exec: sort, retry: local, max_attempts: 5}
`

// A test message's payload is payloadPrefix followed by the message's name.
const payloadPrefix = "order "

// places maps a message's name to its location, such as "dead_letter orders@in".
type places map[string]string

const (
	gone    = "gone"
	handled = "handled"
)

// shop is a test service with one message in every place where messages can wait. Its handler always succeeds.
type shop struct {
	*testing.T
	store                storage.Config
	dir, plugin, address string
	broker               queuebroker.Broker
	deployed             deployment
	ids                  map[string]string // message IDs by name

	// These fields are replaced each time the service starts.
	service   *servicetest.Service
	orders    *host.Subscription
	publisher *host.Publisher[[]byte]
	journal   host.Journal
	admin     journal.Inspector
	stop      func()
}

type deployment struct {
	endpoint       string
	otherTransport bool
}

// asInFile is the deployment that matches the service file shopFile.
var asInFile = deployment{endpoint: "in"}

func startShop(t *testing.T, store storage.Config) *shop {
	s := &shop{T: t, store: store, dir: t.TempDir(), deployed: asInFile, ids: make(map[string]string)}
	s.plugin = programtest.Path(t, "./internal/testkit/faulty/longshore-transport-queue")
	s.serveBroker()
	location := fmt.Sprintf("{path: %q}", store.Path)
	if store.Postgres != "" {
		location = fmt.Sprintf("{postgres: %q, service: %s}", store.Postgres, store.Service)
	}
	filetest.Write(t, s.path("service.yaml"), fmt.Sprintf(shopFile, location, s.plugin, s.address))

	s.openJournal()
	s.storeMessages()
	s.startHost()
	s.enqueue("shipped", "parcel")
	_, err := s.publisher.Publish(t.Context(), payload("timer"), host.WithScheduleName("reminder"), host.WithDelay(time.Hour))
	s.check(err)
	s.awaitPlaces(places{
		"retry": "retry waiting orders@in", "forward": "retry waiting orders@in", "orphan-retry": "retry waiting old@in",
		"letter": "dead_letter orders@in", "orphan-letter": "dead_letter old@in",
		"timer": "scheduled scheduled orders@in", "parcel": "queued shipped",
	})
	return s
}

func (s *shop) check(err error) {
	s.Helper()
	if err != nil {
		s.Fatal(err)
	}
}

func (s *shop) path(name string) string { return filepath.Join(s.dir, name) }

func (s *shop) serveBroker() {
	s.broker.Create("orders", 0)
	s.broker.Create("shipped", 0)
	server := rpc.NewServer()
	s.check(server.Register(&s.broker))
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	s.check(err)
	s.Cleanup(func() { listener.Close() })
	s.address = listener.Addr().String()
	go func() {
		for { // avoid server.Accept, which logs an error when the listener closes
			conn, err := listener.Accept()
			if err != nil {
				return
			}
			go server.ServeConn(conn)
		}
	}()
}

func (s *shop) start() {
	s.openJournal()
	s.startHost()
}

// openJournal opens the journal and creates a host, which closes the journal when it stops.
func (s *shop) openJournal() {
	if s.store.Postgres != "" {
		j, err := postgres.Open(s.Context(), s.store)
		s.check(err)
		s.journal, s.admin = j.Journal, j.Admin()
		s.service = servicetest.New(s.T, host.WithJournal(j.Journal))
		s.service.CloseAtExit(j)
		return
	}
	j, err := journal.Open(s.store.Path)
	s.check(err)
	admin, err := journal.OpenAdmin(s.store.Path)
	s.check(err)
	s.journal, s.admin = j, admin
	s.service = servicetest.New(s.T, host.WithJournal(j))
	s.service.CloseAtExit(admin, j)
}

func (s *shop) startHost() {
	service := s.service
	var e *host.Endpoint
	if s.deployed.otherTransport {
		e = service.Endpoint(s.deployed.endpoint, hosttest.NewBroker().Plugin(hosttest.Kafka()), nil)
	} else {
		e = service.Endpoint(s.deployed.endpoint, host.Plugin{Name: "queue", Path: s.plugin}, map[string]any{"address": s.address, "lease": "1h"})
	}
	s.orders = e.Subscription("orders")
	service.Handle(s.orders, servicetest.Always(nil), host.LocalRetries(), host.MaxAttempts(5))
	s.publisher = host.To[[]byte](service.Host, e.To("orders"))
	s.stop = sync.OnceFunc(func() {
		service.Cancel()
		service.ExpectCleanExit()
	})
	s.Cleanup(s.stop)
	service.Start()
}

func (s *shop) deploy(d deployment) {
	s.stop()
	s.deployed = d
	s.start()
}

func (s *shop) deployAndRollBack(d deployment) {
	s.deploy(d)
	s.deploy(asInFile)
}

func payload(name string) []byte { return []byte(payloadPrefix + name) }

func deadLetter(subscription, name string) host.JournalBatch {
	return host.JournalBatch{DeadLetters: []dlq.Letter{{
		Endpoint: "in", Subscription: subscription, Time: time.Now(), Error: "card declined",
		Message: core.Message{Name: subscription, Payload: payload(name)},
	}}}
}

func localRetry(subscription, name string) localretry.Entry {
	return localretry.Entry{
		Endpoint: "in", Subscription: subscription, Attempts: 1, Due: time.Now().Add(time.Hour),
		Message: core.Message{Name: subscription, Payload: payload(name)},
	}
}

func (s *shop) storeMessages() {
	for _, batch := range []host.JournalBatch{deadLetter("orders", "letter"), deadLetter("old", "orphan-letter")} {
		_, err := s.journal.Write(s.Context(), batch)
		s.check(err)
	}
	forward := localRetry("orders", "forward")
	publish := host.Copy{To: core.Destination{Endpoint: "in", Name: "shipped"}, Subscription: "orders", Message: forward.Message}
	data := stored.HostData{Publishes: stored.EncodePublishes([]stored.Outgoing{{Copy: publish}})}
	forward.State = data.Encode()
	entries := []localretry.Entry{localRetry("orders", "retry"), localRetry("old", "orphan-retry"), forward}
	s.check(s.journal.WriteLocal(s.Context(), localretry.Batch{Add: entries}))
}

func (s *shop) enqueue(queue, name string) {
	s.check(s.broker.Send(queuebroker.Request{Queue: queue, Messages: []queuebroker.Message{{Payload: payload(name)}}}, new(queuebroker.Reply)))
}

// commitMistyped commits an outbox message whose endpoint name is misspelled.
func (s *shop) commitMistyped() {
	ctx := s.Context()
	conn, err := pgx.Connect(ctx, s.store.Postgres)
	s.check(err)
	defer conn.Close(ctx)
	s.check(pgx.BeginFunc(ctx, conn, func(tx pgx.Tx) error {
		return host.PublishTx(ctx, s.journal.(*pgjournal.Journal).Tx(tx), core.Destination{Endpoint: "ni", Name: "orders"}, payload("mistyped"))
	}))
}

// replayWhilePaused starts a replay that stays pending.
func (s *shop) replayWhilePaused() {
	s.orders.Pause()
	out := s.longshore("dlq replay", "#letter --no-wait", ExitOK, "1 pending")
	s.ids["replay"] = strings.Fields(out)[1]
}

func (s *shop) changeWithoutMove() {
	s.deployAndRollBack(deployment{endpoint: "in", otherTransport: true})
	s.awaitProblem("source_changed", true)
	s.longshore("doctor", "--strict --accept-risk journal:file_system", ExitStart, "hosttest")
}

// holdRetryInMove begins a broker move and makes a retry due. The retry cannot run until the move ends.
func (s *shop) holdRetryInMove() {
	s.longshore("move begin", "", ExitOK, "is moving")
	s.awaitDrain()
	s.longshore("retries run-now", "#retry", ExitOK, "Made 1")
}

func (s *shop) awaitDrain() {
	s.longshore("move status", "--wait 2m -o json", ExitOK, `"drained": true`)
}

func (s *shop) awaitProblem(kind string, listed bool) {
	s.Helper()
	s.service.Eventually(fmt.Sprint("the problem ", kind, " is listed: ", listed), func() bool {
		return listed == slices.ContainsFunc(s.service.Health().Problems, func(p host.Problem) bool { return p.Kind == kind })
	})
}

// longshore runs a command on the service file, checks its status and a part of its output, and returns
// stdout. In args, #name stands for a message's ID, and ./name for a file in the shop's directory.
func (s *shop) longshore(command, args string, status int, want string) string {
	s.Helper()
	line := append(strings.Fields(command), s.path("service.yaml"))
	for _, arg := range strings.Fields(args) {
		switch {
		case strings.HasPrefix(arg, "#"):
			arg = s.ids[arg[1:]]
		case strings.HasPrefix(arg, "./"):
			arg = s.path(arg)
		}
		line = append(line, arg)
	}
	got, out, errs := call(s.T, line...)
	if got != status || !strings.Contains(singleSpaced(errs+out), want) {
		s.Fatalf("%s %s: got status %d, want %d and %q:\n%s%s", command, args, got, status, want, errs, out)
	}
	return out
}

func singleSpaced(text string) string { return strings.Join(strings.Fields(text), " ") }

// places locates every message in the journal, the broker and the handler's calls. It also updates s.ids.
func (s *shop) places() places {
	all := make(places)
	add := func(payload, place string) {
		name := strings.TrimPrefix(payload, payloadPrefix)
		all[name] = singleSpaced(all[name] + " " + place) // a duplicate is listed with both locations
	}
	var found search.Page
	for more := true; more; more = found.NextAfter != "" {
		page, err := search.Find(s.Context(), operator.Of(s.admin), search.Query{Text: payloadPrefix}, found.NextAfter, defaultListLimit)
		s.check(err)
		found.Append(page)
	}
	for _, m := range found.Items {
		add(m.Preview, fmt.Sprintf("%s %s %s@%s", m.Kind, m.State, m.Name, m.Endpoint))
		s.ids[strings.TrimPrefix(m.Preview, payloadPrefix)] = m.ID
	}
	for _, queue := range []string{"orders", "shipped"} {
		var reply queuebroker.Reply
		s.check(s.broker.List(queuebroker.Request{Queue: queue}, &reply))
		for _, m := range reply.Messages {
			add(string(m.Payload), "queued "+queue)
		}
	}
	for _, run := range s.service.Runs() {
		add(strings.SplitN(run, " ", 3)[2], handled) // run has the form "subscription attempt payload"
	}
	return all
}

func (s *shop) awaitPlaces(want places) {
	s.Helper()
	if !waittest.Within(waittest.Timeout, func() bool { return maps.Equal(s.places(), want) }) {
		s.Fatalf("messages (-want +got):\n%s%s", cmp.Diff(want, s.places()), s.service.Log)
	}
}
