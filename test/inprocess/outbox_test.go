// SPDX-License-Identifier: Apache-2.0

//go:build integration

package inprocess

import (
	"context"
	"fmt"
	"slices"
	"testing"

	"github.com/jackc/pgx/v5"
	natsgo "github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/host/hosttest"
	"github.com/longshore-go/longshore/host/pgjournal"
	"github.com/longshore-go/longshore/internal/testkit/daemon"
	"github.com/longshore-go/longshore/internal/testkit/logtest"
	"github.com/longshore-go/longshore/internal/testkit/natsbroker"
	"github.com/longshore-go/longshore/internal/testkit/postgres"
	"github.com/longshore-go/longshore/internal/testkit/waittest"
	"github.com/longshore-go/longshore/plugins/nats"
)

func TestOutboxWaitsInOrderUntilItsStreamIsCreated(t *testing.T) {
	t.Parallel()
	ctx, url := t.Context(), daemon.Start(t, natsbroker.Config{}.Setup).URL
	conn, err := natsgo.Connect(url, natsgo.Timeout(waittest.Timeout))
	succeed(t, err)
	defer conn.Close()
	js, err := jetstream.New(conn, jetstream.WithDefaultTimeout(waittest.Timeout))
	succeed(t, err)
	createStream := func(subject string) jetstream.Stream {
		stream, err := js.CreateStream(ctx, jetstream.StreamConfig{Name: subject, Subjects: []string{subject}})
		succeed(t, err)
		return stream
	}
	audit := createStream("audit")

	pool := postgres.Pool(t, postgres.New(t, "fsync=off").Database(t))
	j, err := pgjournal.Open(ctx, pool, "shop")
	succeed(t, err)
	defer j.Close(context.Background())
	var log logtest.Log
	h := host.New(host.WithJournal(j), host.WithLogger(log.Logger()))
	h.Endpoint("bus", host.Plugin{InProcess: nats.New()}, values{"url": url})
	stop, err := hosttest.Serve(h)
	succeed(t, err)
	defer stop()
	commit := func(subject, payload string) {
		succeed(t, pgx.BeginFunc(ctx, pool, func(tx pgx.Tx) error {
			return host.PublishTx(ctx, j.Tx(tx), core.Destination{Endpoint: "bus", Name: subject}, []byte(payload), host.WithHeader("partition-key", "k"))
		}))
	}

	var want []string
	for i := range 30 {
		want = append(want, fmt.Sprint(i+1))
	}
	for _, payload := range want[:20] {
		commit("orders", payload)
	}
	waittest.Until(t, "health names the destination", func() bool {
		return slices.ContainsFunc(h.Health().Endpoints[0].Failing, func(d host.FailingDestination) bool { return d.Name == "orders" })
	})
	commit("audit", "other")
	wantStored(t, audit, []string{"other"})
	orders := createStream("orders")
	for _, payload := range want[20:] {
		commit("orders", payload)
	}
	wantStored(t, orders, want)
	if parked := log.Lines("outbox message could not be published"); len(parked) > 0 {
		t.Errorf("got %q, want no parked message", parked)
	}
}

// wantStored waits until a stream has as many payloads as want, and compares them. It ignores
// consecutive duplicates, because an unconfirmed publish is repeated.
func wantStored(t *testing.T, stream jetstream.Stream, want []string) {
	t.Helper()
	var got []string
	for sequence := uint64(1); len(got) < len(want); sequence++ {
		waittest.Until(t, fmt.Sprint("a message follows ", got), func() bool {
			m, err := stream.GetMsg(t.Context(), sequence)
			if err == nil {
				got = slices.Compact(append(got, string(m.Data)))
			}
			return err == nil
		})
	}
	if !slices.Equal(got, want) {
		t.Errorf("the stream has %q, want %q", got, want)
	}
}
