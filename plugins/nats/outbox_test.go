// SPDX-License-Identifier: Apache-2.0

//go:build integration

package nats_test

import (
	"fmt"
	"slices"
	"testing"

	"github.com/jackc/pgx/v5"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/host/pgjournal"
	"github.com/longshore-go/longshore/internal/testkit/postgres"
)

func TestOutboxKeepsAKeysOrderAcrossTheSubjectsOfAStream(t *testing.T) {
	const keys = 100
	events := []string{"placed", "paid", "cancelled"}
	f := newFixture(t)
	f.createStream(jetstream.StreamConfig{})
	pool := postgres.Pool(t, postgres.New(t).Database(t))
	journal, err := pgjournal.Open(t.Context(), pool, "checkout")
	check(t, err)
	defer func() { check(t, journal.Close(t.Context())) }()
	s, out := f.service(host.WithJournal(journal), host.WithOutboxOrderAcrossNames())
	s.Start()
	defer s.Stop()

	for key := range keys {
		for _, event := range events {
			check(t, pgx.BeginFunc(t.Context(), pool, func(tx pgx.Tx) error {
				return host.PublishTx(t.Context(), journal.Tx(tx), out.To(f.name+"."+event), []byte(event), host.WithKey(fmt.Sprint(key)))
			}))
		}
	}
	total := uint64(keys * len(events))
	s.Eventually("the stream has all events", func() bool { return f.stream().CachedInfo().State.Msgs >= total })

	stream, byKey := f.stream(), make(map[string][]string)
	for sequence := range total {
		m, err := stream.GetMsg(t.Context(), sequence+1)
		check(t, err)
		if m.Header.Get(jetstream.MsgIDHeader) == "" {
			t.Fatalf("got the headers %v, want a deduplication ID", m.Header)
		}
		key := m.Header.Get("partition-key")
		byKey[key] = append(byKey[key], string(m.Data))
	}
	for key, got := range byKey {
		if !slices.Equal(got, events) {
			t.Errorf("key %s: got %q, want %q", key, got, events)
		}
	}
}
