// SPDX-License-Identifier: Apache-2.0

//go:build integration && unix

package main

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"
	natsgo "github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"
	amqp "github.com/rabbitmq/amqp091-go"

	"github.com/longshore-go/longshore/cmd/longshore/internal/retries"
	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/host/admin"
	"github.com/longshore-go/longshore/host/hosttest"
	"github.com/longshore-go/longshore/host/pgjournal"
	"github.com/longshore-go/longshore/internal/testkit/daemon"
	"github.com/longshore-go/longshore/internal/testkit/logtest"
	"github.com/longshore-go/longshore/internal/testkit/natsbroker"
	"github.com/longshore-go/longshore/internal/testkit/postgres"
	"github.com/longshore-go/longshore/internal/testkit/rabbitmqbroker"
	"github.com/longshore-go/longshore/internal/testkit/waittest"
	"github.com/longshore-go/longshore/plugins/nats"
	"github.com/longshore-go/longshore/plugins/rabbitmq"
)

// outboxService is a service with a PostgreSQL journal, whose endpoint is called bus.
type outboxService struct {
	*host.Host
	t       *testing.T
	url     string
	pool    *pgxpool.Pool
	journal *pgjournal.Journal
	log     logtest.Log
}

func newOutboxService(t *testing.T) *outboxService {
	s := &outboxService{t: t, url: postgres.New(t, "fsync=off").Database(t)}
	s.pool = postgres.Pool(t, s.url)
	s.journal = must(pgjournal.Open(t.Context(), s.pool, "shop"))
	t.Cleanup(func() { s.journal.Close(context.Background()) })
	s.Host = host.New(host.WithJournal(s.journal), host.WithDefaults(host.Lossy()), host.WithLogger(s.log.Logger()))
	return s
}

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

func (s *outboxService) commit(name, payload string, times int) {
	s.t.Helper()
	ctx := s.t.Context()
	if err := pgx.BeginFunc(ctx, s.pool, func(tx pgx.Tx) error {
		for range times {
			if err := host.PublishTx(ctx, s.journal.Tx(tx), core.Destination{Endpoint: "bus", Name: name}, []byte(payload)); err != nil {
				return err
			}
		}
		return nil
	}); err != nil {
		s.t.Fatal(err)
	}
}

// limitedBroker is a broker with two destinations: "orders" has room for about 300 KB, and "large" has no limit.
type limitedBroker struct {
	plugin host.Plugin
	url    string
	count  func(name string) int
}

func limitedRabbitMQ(t *testing.T) limitedBroker {
	url := daemon.Start(t, rabbitmqbroker.Config{}.Setup).URL
	conn := must(amqp.Dial(url))
	t.Cleanup(func() { conn.Close() })
	channel := must(conn.Channel())
	must(channel.QueueDeclare("orders", true, false, false, false, amqp.Table{"x-max-length-bytes": 300_000, "x-overflow": "reject-publish"}))
	must(channel.QueueDeclare("large", true, false, false, false, nil))
	return limitedBroker{host.Plugin{InProcess: rabbitmq.New()}, url, func(name string) int {
		return must(channel.QueueDeclarePassive(name, true, false, false, false, nil)).Messages
	}}
}

func nearlyFullNATS(t *testing.T) limitedBroker {
	ctx, url := t.Context(), daemon.Start(t, natsbroker.Config{}.Setup).URL
	conn := must(natsgo.Connect(url, natsgo.Timeout(waittest.Timeout)))
	t.Cleanup(conn.Close)
	js := must(jetstream.New(conn, jetstream.WithDefaultTimeout(waittest.Timeout)))
	must(js.CreateStream(ctx, jetstream.StreamConfig{Name: "orders", Subjects: []string{"orders", "old"}, MaxBytes: 1_000_000, Discard: jetstream.DiscardNew}))
	must(js.CreateStream(ctx, jetstream.StreamConfig{Name: "large"}))
	must(js.Publish(ctx, "old", make([]byte, 700_000)))
	return limitedBroker{host.Plugin{InProcess: nats.New()}, url, func(name string) int {
		return int(must(must(js.Stream(ctx, name)).Info(ctx, jetstream.WithSubjectFilter(name))).State.Subjects[name])
	}}
}

func TestOperatorGetsTheOutboxPastAMessageThatDoesNotFit(t *testing.T) {
	for name, start := range map[string]func(*testing.T) limitedBroker{"RabbitMQ": limitedRabbitMQ, "NATS": nearlyFullNATS} {
		t.Run(name, func(t *testing.T) {
			broker, s := start(t), newOutboxService(t)
			s.Endpoint("bus", broker.plugin, map[string]any{"url": broker.url})
			defer must(hosttest.Serve(s.Host))()
			sent, previous := 0, ""
			// block commits a message that is too large, then 300 small ones. It returns the large message's outbox ID.
			block := func() (id string) {
				s.commit("orders", strings.Repeat("x", 500_000), 1)
				s.commit("orders", "small", 300)
				waittest.Until(t, "health names the large message", func() bool {
					for _, d := range s.Health().Endpoints[0].Failing {
						id = d.OutboxID
					}
					return id != "" && id != previous
				})
				previous = id
				return id
			}
			awaitSmallOnes := func() {
				sent += 300
				waittest.Count(t, "small messages", sent, func() int { return broker.count("orders") })
			}

			id := block()
			waittest.Count(t, "warnings with the ID", 1, func() int { return len(s.log.Lines("L-DESTINATION", "outbox_id="+id)) })
			expect(t, 0, id, "retries", "list", s.url)
			expect(t, 0, "Continue with --after "+id, "retries", "list", s.url, "--outbox", "--destination", "orders", "--limit", "1")
			var page retries.OutboxPage
			rest := expect(t, 0, "", "retries", "list", s.url, "--outbox", "--after", id, "--limit", "1000", "-o", "json")
			if err := json.Unmarshal([]byte(rest), &page); err != nil || len(page.Messages) != 300 {
				t.Fatalf("got %d messages behind the large one, %v, want 300", len(page.Messages), err)
			}
			expect(t, 0, "500000", "retries", "show", s.url, id)
			expect(t, 2, "nothing was changed", "retries", "cancel", s.url, id, "outbox-999999")
			expect(t, 0, "Cancelled 1 outbox message.", "retries", "cancel", s.url, id)
			awaitSmallOnes()

			expect(t, 0, "Moved 1 outbox message.", "retries", "move", s.url, block(), "--to", "large")
			awaitSmallOnes()
			waittest.Count(t, "moved messages", 1, func() int { return broker.count("large") })

			expect(t, 0, "as retry 1.", "retries", "park", s.url, block())
			awaitSmallOnes()
			expect(t, 0, "an operator parked it", "retries", "show", s.url, "1")
		})
	}
}

func TestAdminAPIShowsParksMovesAndCancelsOneOutboxMessage(t *testing.T) {
	const token = "0123456789abcdef"
	s := newOutboxService(t)
	for i := range 4 {
		s.commit("orders", fmt.Sprint("payload ", i+1), 1)
	}
	server := httptest.NewServer(must(admin.New(s.Host, admin.Options{Token: token, Inspector: s.journal.Admin(), Logger: s.log.Logger()})))
	defer server.Close()
	for _, step := range []struct {
		route, body string
		status      int
		want        string
	}{
		{"GET outbox?limit=2", "", 200, `"next_after":"2"`},
		{"GET outbox?limit=1&after=2", "", 200, `"id":"outbox-3"`},
		{"GET outbox-2", "", 200, "payload 2"},
		{"POST outbox-1/run-now", "", 400, "park, move or cancel"},
		{"POST outbox-1/cancel", "", 200, `"changed":1`},
		{"POST outbox-1/cancel", "", 404, "no retry or other waiting message"},
		{"POST outbox-0/cancel", "", 400, "not the ID of an outbox message"},
		{"GET outbox-1", "", 404, "cancelled"},
		{"POST outbox-2/move", `{}`, 400, "the new name is missing"},
		{"POST outbox-2/move", `{"to":"large"}`, 200, `"changed":1`},
		{"POST outbox-2/move", `{"to_endpoint":"other"}`, 200, `"changed":1`},
		{"GET outbox?endpoint=other&destination=large", "", 200, `"destination":"large@other"`},
		{"POST 3/park", "", 404, "no such entry"},
		{"POST outbox-3/park", "", 200, `"retry":"1"`},
		{"GET 1", "", 200, "payload 3"},
		{"POST 1/park", "", 400, "holds up no publishes"},
		{"GET outbox?destination=orders", "", 200, `{"items":[{"id":"outbox-4"`},
	} {
		method, path, _ := strings.Cut(step.route, " ")
		request := must(http.NewRequestWithContext(t.Context(), method, server.URL+"/api/v1/retries/"+path, strings.NewReader(step.body)))
		request.Header.Set("Authorization", "Bearer "+token)
		response, err := server.Client().Do(request)
		if err != nil {
			t.Fatal(err)
		}
		got := string(must(io.ReadAll(response.Body)))
		response.Body.Close()
		if response.StatusCode != step.status || !strings.Contains(got, step.want) {
			t.Fatalf("%s: got %d %s, want %d and %s", step.route, response.StatusCode, got, step.status, step.want)
		}
	}
	if got := s.log.Lines("L-ADMIN", "id=outbox-"); len(got) != 4 {
		t.Errorf("logged %q, want the 4 changes", got)
	}
}
