// SPDX-License-Identifier: Apache-2.0

//go:build integration && unix

package chaos

import (
	"context"
	"errors"
	"log/slog"
	"time"

	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/host/pgjournal"
	"github.com/longshore-go/longshore/host/service"
	"github.com/longshore-go/longshore/internal/testkit/history"
)

const (
	endpointName    = "broker"
	orderedWorkers  = 8
	slowHandlerTime = 1500 * time.Millisecond
	// One update in failEvery fails its first attempt, so that it is retried through the journal.
	failEvery = 37
)

// A handler locks its key's row before it inserts an effect, so a key's effects are numbered in commit order.
const (
	effectsSchema = `
		CREATE TABLE state (key text PRIMARY KEY, version int NOT NULL);
		CREATE TABLE effects (number serial PRIMARY KEY, key text NOT NULL, version int NOT NULL, replica text NOT NULL)`
	setState    = `INSERT INTO state VALUES ($1, $2) ON CONFLICT (key) DO UPDATE SET version = $2`
	addEffect   = `INSERT INTO effects (key, version, replica) VALUES ($1, $2, $3)`
	takeEffects = `WITH e AS (DELETE FROM effects RETURNING *) SELECT key, version, replica FROM e ORDER BY number`
)

// role is what a replica does in a network partition test. Every replica can relay the outbox.
type role string

const (
	consumerRole role = "consumer"
	relayRole    role = "relay only"
)

// step is an event in a replica, such as the start or the end of a handler run.
type step struct {
	Flow    flow
	Update  update
	Kind    history.Kind
	Outcome history.Outcome
}

func (c child) runOrdered(log *slog.Logger) error {
	return runUntilSIGTERM(service.Service{
		Name: serviceName, Journal: c.Journal, Logger: log, Register: c.registerOrdered,
		Options: []host.Option{host.WithOutboxOrderByKey()}, // so that several publishes are in flight when the network is cut
	})
}

func (c child) registerOrdered(h *host.Host) {
	b := brokers[c.Broker]
	settings, _, _ := b.configure(c.job)
	e := h.Endpoint(endpointName, c.Plugin, settings)
	host.To[update](h, e.To(c.Topics.of(outboxFlow)))
	subscribe := func(f flow, handle host.Handler[update], rules ...host.Rule) {
		topic := c.Topics.of(f)
		rules = append(rules, host.Workers(orderedWorkers), host.ByKey(), host.KeepOrder())
		host.Handle(e.Subscription(topic, host.Options(b.orderedOptions(topic))), c.reporting(f, handle), rules...)
	}
	if c.Role == consumerRole {
		subscribe(plainFlow, work)
		subscribe(inboxFlow, c.transact, host.Inbox())
	}
	go c.watchHealth(h)
}

// reporting returns a handler that reports each run of handle.
func (c child) reporting(f flow, handle host.Handler[update]) host.Handler[update] {
	return func(ctx context.Context, m *host.Message[update]) error {
		c.send(report{Step: &step{Flow: f, Update: m.Value, Kind: history.Started}})
		end := step{Flow: f, Update: m.Value, Kind: history.Finished}
		err := handle(ctx, m)
		if err != nil {
			end.Outcome = history.Failed
		}
		c.send(report{Step: &end})
		return err
	}
}

// transact runs one SQL statement before the work and one after it. A network cut then leaves a row
// locked on the server, and the handler waiting for a reply.
func (c child) transact(ctx context.Context, m *host.Message[update]) error {
	u, tx := m.Value, pgjournal.InboxTx(ctx)
	if _, err := tx.Exec(ctx, setState, u.Key, u.Version); err != nil {
		return err
	}
	if err := work(ctx, m); err != nil {
		return err
	}
	_, err := tx.Exec(ctx, addEffect, u.Key, u.Version, c.Name)
	return err
}

// work simulates the handler's work. It returns when ctx ends, as the manual asks of handlers.
func work(ctx context.Context, m *host.Message[update]) error {
	u := m.Value
	takes := handlerTime
	if time.Now().Before(u.SlowUntil) {
		takes = slowHandlerTime
	}
	select {
	case <-time.After(takes):
	case <-ctx.Done():
	}
	// Slow updates never fail. A retry would move their key's backlog to the journal, and leave none unacked.
	if u.SlowUntil.IsZero() && u.Version%failEvery == 0 && m.Attempt() == 1 {
		return errors.New("planned failure")
	}
	return ctx.Err()
}
