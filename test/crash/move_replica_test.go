// SPDX-License-Identifier: Apache-2.0

//go:build integration && unix

package crash

import (
	"context"
	"encoding/json"
	"errors"
	"log/slog"
	"os"
	"time"

	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/host/pgjournal"
)

// moverEnv holds a replica as JSON. It makes the test binary run a service that changes brokers.
const moverEnv = "LONGSHORE_CRASH_MOVER"

func init() { children[moverEnv] = runMover }

const effectsSchema = "CREATE TABLE effects (number bigserial, id int, key text, early boolean)"

// task is a message of the service that changes brokers.
type task struct {
	ID    int
	Key   string        // the ordering key; empty if the task's order is not checked
	Due   time.Time     // the due time, if the task is a scheduled message
	Retry time.Duration // if set, the first attempt fails and is retried after this delay
}

// taskTopic returns a topic's full name. Only jobs get the suffix, because payments need no FIFO queue on SQS.
func (r replica) taskTopic(name string) string {
	if name == paymentsTopic {
		return r.Prefix + name
	}
	return r.topic(name)
}

// runMover runs a replica of the service that changes brokers, until SIGTERM or a kill.
func runMover(config string) error {
	var r replica
	if err := json.Unmarshal([]byte(config), &r); err != nil {
		return err
	}
	ctx := context.Background()
	pool, err := pgxpool.New(ctx, r.Database)
	if err != nil {
		return err
	}
	defer pool.Close()
	j, err := pgjournal.Open(ctx, pool, serviceName)
	if err != nil {
		return err
	}
	rules := host.WithDefaults(host.Inbox(), host.Workers(2))
	h := host.New(append(patientOptions(slog.NewTextHandler(os.Stderr, nil)), host.WithJournal(j), rules)...)
	source := h.Endpoint("source", r.Plugin, r.Settings)
	host.Handle(source.Subscription(r.taskTopic(jobsTopic), host.Options(r.JobOptions)), runTask, host.ByKey(), host.KeepOrder())
	host.Handle(source.Subscription(r.taskTopic(paymentsTopic), host.Options(r.PaymentOptions)), runTask)
	return errors.Join(host.RunUntilSignal(ctx, h), j.Close(ctx))
}

// runTask is the handler. It is slow, so that most of the backlog is still unread when the replicas notice a move.
func runTask(ctx context.Context, m *host.Message[task]) error {
	const insert = "INSERT INTO effects (id, key, early) SELECT $1, $2, $3 FROM pg_sleep(0.01)"
	t := m.Value
	if _, err := pgjournal.InboxTx(ctx).Exec(ctx, insert, t.ID, t.Key, time.Now().Before(t.Due)); err != nil {
		return err
	}
	if t.Retry > 0 && m.Attempt() == 1 {
		return host.RetryAfter(t.Retry, errors.New("not yet"))
	}
	return nil
}
