// SPDX-License-Identifier: Apache-2.0

//go:build integration && unix

package chaos

import (
	"context"
	"encoding/json"
	"fmt"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/host/pgjournal"
	"github.com/longshore-go/longshore/internal/testkit/history"
	"github.com/longshore-go/longshore/internal/testkit/postgres"
	"github.com/longshore-go/longshore/internal/testkit/waittest"
)

const (
	// The load sends one update for each of activeKeys keys every roundInterval.
	activeKeys    = 6
	roundInterval = time.Second
	// slowUpdates is the number of slow updates that sendBacklog sends for each key.
	slowUpdates = 10
)

// update is a message that sets a key's value. Versions grow with time, and are unique across keys.
type update struct {
	Key       string
	Version   int
	SlowUntil time.Time `json:",omitzero"` // the handler runs slowly if it starts before this time

	slot int // the key's index among the active keys
}

func (u update) name() string { return fmt.Sprint(u.Key, "#", u.Version) }

func (u update) encode() []byte {
	data, _ := json.Marshal(u)
	return data
}

// keyedLoad sends the same updates to the plain, inbox and outbox topics, and records their results.
// Its connections are never cut. Only the test's goroutine may call its methods.
type keyedLoad struct {
	t       *testing.T
	topics  topics
	client  orderedClient
	pool    *pgxpool.Pool
	journal *pgjournal.Journal
	ledgers map[flow]*flowLedger

	generation int // incremented for each new set of active keys
	version    int // the latest version sent
	lastRound  time.Time
}

func newKeyedLoad(t *testing.T, client orderedClient, names topics, databaseURL string) *keyedLoad {
	l := &keyedLoad{t: t, topics: names, client: client, pool: postgres.Pool(t, databaseURL), ledgers: map[flow]*flowLedger{}}
	_, err := l.pool.Exec(t.Context(), effectsSchema)
	check(t, err)
	l.journal, err = pgjournal.Open(t.Context(), l.pool, serviceName)
	check(t, err)
	t.Cleanup(func() { l.journal.Close(context.Background()) })
	ctx, cancel := context.WithTimeout(t.Context(), waittest.Timeout) // replaces the NATS client's short default
	defer cancel()
	for _, f := range flows {
		l.ledgers[f] = newFlowLedger(f)
		check(t, client.create(ctx, names.of(f)))
	}
	background(t, l.readArrivals)
	return l
}

// changeKeys switches to new keys, so that no later update can hide a stale value of an old key.
func (l *keyedLoad) changeKeys() { l.generation++ }

// runUntil sends updates until the function done returns true. It returns false if the deadline passes first.
func (l *keyedLoad) runUntil(deadline time.Time, done func() bool) bool {
	return waittest.Within(time.Until(deadline), func() bool {
		if time.Since(l.lastRound) >= roundInterval {
			l.readEffects()
			l.sendRound()
		}
		return done()
	})
}

func (l *keyedLoad) run(deadline time.Time) {
	l.runUntil(deadline, func() bool { return false })
}

// sendRound sends one update for each active key, and returns the last version.
func (l *keyedLoad) sendRound() int {
	l.lastRound = time.Now()
	var round []update
	for slot := range activeKeys {
		round = append(round, l.next(slot))
	}
	l.send(round)
	return l.version
}

// sendBacklog sends slow updates for the first n keys.
func (l *keyedLoad) sendBacklog(n int) {
	var backlog []update
	for i := range n * slowUpdates {
		u := l.next(i % n)
		u.SlowUntil = time.Now().Add(slowUpdates * slowHandlerTime)
		backlog = append(backlog, u)
	}
	l.send(backlog)
}

func (l *keyedLoad) next(slot int) update {
	l.version++
	return update{Key: fmt.Sprintf("%c%d", 'a'+l.generation, slot), Version: l.version, slot: slot}
}

func (l *keyedLoad) send(updates []update) {
	ctx, cancel := context.WithTimeout(l.t.Context(), waittest.Timeout)
	defer cancel()
	for _, u := range updates {
		for _, f := range consumedFlows {
			l.ledgers[f].record(u, history.Event{Kind: history.Published})
			check(l.t, l.client.publish(ctx, l.topics.of(f), u))
		}
	}
	to := core.Destination{Endpoint: endpointName, Name: l.topics.of(outboxFlow)}
	check(l.t, pgx.BeginFunc(ctx, l.pool, func(tx pgx.Tx) error {
		for _, u := range updates {
			l.ledgers[outboxFlow].record(u, history.Event{Kind: history.Committed})
			if err := host.PublishTx(ctx, l.journal.Tx(tx), to, u, host.WithKey(u.Key)); err != nil {
				return err
			}
		}
		return nil
	}))
}

// readEffects records what the inbox handlers have committed since the last call.
func (l *keyedLoad) readEffects() {
	rows, err := l.pool.Query(l.t.Context(), takeEffects)
	check(l.t, err)
	var u update
	var replica string
	_, err = pgx.ForEachRow(rows, []any{&u.Key, &u.Version, &replica}, func() error {
		l.ledgers[inboxFlow].record(u, history.Event{Kind: history.Effect, Process: replica})
		return nil
	})
	check(l.t, err)
}

// readArrivals records the messages at the outbox's destination, until ctx ends.
func (l *keyedLoad) readArrivals(ctx context.Context) {
	err := l.client.read(ctx, l.topics.of(outboxFlow), func(id string, payload []byte) {
		var u update
		if err := json.Unmarshal(payload, &u); err != nil {
			l.t.Error(err)
		}
		l.ledgers[outboxFlow].record(u, history.Event{Kind: history.Arrived, ID: id})
	})
	// The client closes with the test's context, which can end a moment before ctx.
	if ctx.Err() == nil && l.t.Context().Err() == nil {
		l.t.Errorf("read the outbox's destination: %v", err)
	}
}
