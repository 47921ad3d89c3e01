// SPDX-License-Identifier: Apache-2.0

//go:build integration && unix

package e2e

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"sync/atomic"
	"testing"

	amqp "github.com/rabbitmq/amqp091-go"

	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/host/pgjournal"
	"github.com/longshore-go/longshore/internal/testkit/daemon"
	"github.com/longshore-go/longshore/internal/testkit/mosquitto"
	"github.com/longshore-go/longshore/internal/testkit/postgres"
	"github.com/longshore-go/longshore/internal/testkit/programtest"
	"github.com/longshore-go/longshore/internal/testkit/rabbitmqbroker"
	"github.com/longshore-go/longshore/internal/testkit/waittest"
	"github.com/longshore-go/longshore/plugins/rabbitmq/settings"
)

// responders are the subscriptions of startResponder. Each has one kind of handler, and replies "pong".
var responders = []string{"command", "worker", "server"}

// startResponder runs a service file whose subscriptions reply. Its HTTP server fails while failing is set.
func startResponder(t *testing.T, endpoint string, failing *atomic.Bool) *process {
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		if failing.Load() {
			w.WriteHeader(http.StatusServiceUnavailable)
		}
		io.WriteString(w, "pong")
	}))
	t.Cleanup(server.Close)
	p := startProgram(t, serviceFile(t, fmt.Sprintf(`
journal: {path: %q}
endpoints: {broker: %s}
subscriptions:
  - {from: broker, name: command, reply: true, exec: printf pong}
  - from: broker
    name: worker
    reply: true
    exec: {persistent: true, command: [sh, -c, 'while read -r line; do echo "${line%%%%,*},\"payload\":\"pong\"}"; done']}
  - {from: broker, name: server, reply: true, http: {url: %q}}
`, filepath.Join(t.TempDir(), "journal.db"), endpoint, server.URL)), nil, nil)
	p.awaitReady()
	return p
}

func TestServiceFileAnswersMQTTClients(t *testing.T) {
	t.Parallel()
	mqttPlugin(t)
	b := mosquitto.Start(t, mosquitto.Config{})
	p := startResponder(t, fmt.Sprintf("{transport: mqtt, settings: {url: %q, client_id: responder, session_expiry: 1h}}", b.URL()), new(atomic.Bool))
	client := b.Subscribe(1, []string{"answers/7"})
	for _, name := range responders {
		b.Publish(mosquitto.Message{Topic: name, Payload: []byte("ping"), QoS: 1, ResponseTopic: "answers/7", Correlation: name})
		if got := client.Messages(1)[0]; string(got.Payload) != "pong" || got.Correlation != name {
			t.Errorf("%s: got the reply %v", name, got)
		}
	}
	p.terminate()
}

// requester is a plain AMQP client with a reply address.
type requester struct {
	t       *testing.T
	ch      *amqp.Channel
	address string
	replies <-chan amqp.Delivery
}

// newRequester connects a client. If address is empty, it gets a temporary queue.
func newRequester(t *testing.T, url, address string) *requester {
	r := &requester{t: t, address: address}
	conn, err := amqp.Dial(url)
	r.check(err)
	t.Cleanup(func() { _ = conn.Close() })
	r.ch, err = conn.Channel()
	r.check(err)
	if address == "" {
		queue, err := r.ch.QueueDeclare("", false, true, true, false, nil)
		r.check(err)
		r.address = queue.Name
	}
	r.replies, err = r.ch.Consume(r.address, "", true, false, false, false, nil)
	r.check(err)
	return r
}

func (r *requester) check(err error) {
	r.t.Helper()
	if err != nil {
		r.t.Fatal(err)
	}
}

func (r *requester) ask(queue string) {
	r.check(r.ch.Publish("", queue, false, false, amqp.Publishing{ReplyTo: r.address, CorrelationId: queue, MessageId: r.address}))
}

func (r *requester) giveUp() {
	_, err := r.ch.QueueDelete(r.address, false, false, false)
	r.check(err)
}

func TestRepliesOverRabbitMQ(t *testing.T) {
	t.Parallel()
	plugin := programtest.Path(t, "github.com/longshore-go/longshore/plugins/rabbitmq/longshore-transport-rabbitmq")
	url := daemon.Start(t, rabbitmqbroker.Config{}.Setup).URL
	endpoint := fmt.Sprintf("{transport: rabbitmq, settings: {url: %q, auto_create: true}}", url)

	t.Run("a service file answers temporary queues and direct reply-to", func(t *testing.T) {
		p := startResponder(t, endpoint, new(atomic.Bool))
		for _, address := range []string{"", "amq.rabbitmq.reply-to"} {
			client := newRequester(t, url, address)
			for _, name := range responders {
				client.ask(name)
				if got := waittest.Receive(t, client.replies); string(got.Body) != "pong" || got.CorrelationId != name {
					t.Errorf("%s to %s: got the reply %+v", name, client.address, got)
				}
			}
		}
		p.terminate()
	})

	t.Run("the reply is dropped if the client leaves while its request waits in the journal", func(t *testing.T) {
		var failing atomic.Bool
		failing.Store(true)
		p, client := startResponder(t, endpoint, &failing), newRequester(t, url, "")
		client.ask("server")
		p.awaitLog("code", "L-ERR")
		client.giveUp()
		failing.Store(false)
		p.awaitLog("code", "L-REPLY", "reply", client.address, "correlation_id", "server")
		p.terminate()
		if lines := p.log.withCode("L-REPLY", ""); len(lines) != 1 {
			t.Errorf("got %v, want only the line about the dropped reply", lines)
		}
	})

	t.Run("a reply to a client that has left does not stay in the outbox", func(t *testing.T) {
		pool := postgres.Pool(t, postgres.New(t).Database(t))
		j, err := pgjournal.Open(t.Context(), pool, "responder")
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { _ = j.Close(context.Background()) })
		s, client := newService(t, host.WithJournal(j)), newRequester(t, url, "")
		rabbit := s.Endpoint("rabbit", host.Plugin{Name: "rabbitmq", Path: plugin}, settings.Settings{URL: settings.URL(url), AutoCreate: true})
		host.HandleReply(rabbit.Subscription("inbox"), func(context.Context, *host.Message[[]byte]) ([]byte, error) {
			return []byte("pong"), nil
		}, host.Inbox(), host.MaxAttempts(3))
		s.serve()
		client.giveUp()
		client.ask("inbox")
		waittest.Until(t, "the reply is dropped", func() bool { return len(s.log.withCode("L-REPLY", "")) == 1 })
		waittest.Until(t, "the outbox is empty", func() bool {
			var n int
			client.check(pool.QueryRow(t.Context(), "SELECT count(*) FROM longshore.outbox").Scan(&n))
			return n == 0
		})
		s.shutdown()
	})
}
