// SPDX-License-Identifier: Apache-2.0

//go:build integration && unix

package crash

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"os"
	"os/signal"
	"path/filepath"
	"syscall"
	"time"

	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/host/localretry"
	"github.com/longshore-go/longshore/host/pgjournal"
)

// replicaEnv names the environment variable that makes the test binary run a replica. Its value is the JSON config.
const replicaEnv = "LONGSHORE_CRASH_REPLICA"

func init() { children[replicaEnv] = runReplica }

const (
	serviceName = "crash"

	// The topics, without the replica's prefix and suffix.
	jobsTopic     = "jobs"     // handled in the order of each key
	paymentsTopic = "payments" // published by the test's outbox, and handled with the inbox
	receiptsTopic = "receipts" // published by the inbox's transactions
)

// Each booking locks the balance row until it commits, so booking numbers are in commit order.
const (
	booksSchema = `
		CREATE TABLE payments (id int PRIMARY KEY);
		CREATE TABLE bookings (number int PRIMARY KEY, payment int NOT NULL);
		CREATE TABLE balance AS SELECT 0 AS booked`
	bookPayment = `
		WITH b AS (UPDATE balance SET booked = booked + 1 RETURNING booked)
		INSERT INTO bookings SELECT booked, $1 FROM b RETURNING number`
)

// receipt is a row of the table bookings, and the message that is published with it.
type receipt struct{ Number, Payment int }

// name returns the name that the receipt has in the history.
func (r receipt) name() string {
	return fmt.Sprintf("receipt %d for %s", r.Number, messageName(r.Payment))
}

// A trap is a point at which a replica can send itself a signal. The test arms a trap by creating
// a file, and the replica that removes the file becomes the victim.
type trap string

const (
	inRetry      trap = "in-retry" // in the handler of a retried job
	inInbox      trap = "in-inbox" // while holding the lock on the balance, which all payments need
	beforeAdding trap = "before-store"
	afterAdding  trap = "after-store" // after the retry is stored, before the original message is acked
	afterClaimed trap = "after-claim"
	beforeResult trap = "before-result" // before the result of a claimed entry is written
	inRelay      trap = "in-relay"      // at any time; the test signals the replica that relays the outbox
)

func (t trap) file(dir string, s syscall.Signal) string {
	return filepath.Join(dir, fmt.Sprintf("%s-%d", t, s))
}

// replica is the configuration of a child process that shares a PostgreSQL journal.
type replica struct {
	Plugin   host.Plugin
	Settings object
	Prefix   string // added to topic names
	Suffix   string
	Database string
	Dir      string

	JobOptions, PaymentOptions object // subscription options
	OutboxKey                  string // the key of all outbox messages, for a broker that keeps order only per key
}

func (r replica) topic(name string) string { return r.Prefix + name + r.Suffix }

func (r replica) outboxOptions() []host.SendOption {
	if r.OutboxKey == "" {
		return nil
	}
	return []host.SendOption{host.WithKey(r.OutboxKey)}
}

// runningReplica is the service in a child process. It also wraps the journal, to add traps and to
// report the jobs that are stored.
type runningReplica struct {
	replica
	*pgjournal.Journal
	events   *killer // used only to report events; it never kills
	receipts *host.Publisher[receipt]
}

// runReplica runs until it is killed, or until SIGTERM.
func runReplica(config string) error {
	r := new(runningReplica)
	if err := json.Unmarshal([]byte(config), &r.replica); err != nil {
		return err
	}
	r.events = &killer{events: signedWriter{os.NewFile(3, "events")}, endpoint: "source"}
	ctx := context.Background()
	pool, err := pgxpool.New(ctx, r.Database)
	if err != nil {
		return err
	}
	defer pool.Close()
	if r.Journal, err = pgjournal.Open(ctx, pool, serviceName); err != nil {
		return err
	}
	h := r.newHost()
	go func() {
		if h.WaitReady(ctx) == nil {
			r.events.report(eventReady, 0)
		}
	}()
	return errors.Join(host.RunUntilSignal(ctx, h), r.Close(ctx))
}

func (r *runningReplica) newHost() *host.Host {
	log := slog.NewJSONHandler(r.events, nil).WithAttrs([]slog.Attr{slog.Int("process", os.Getpid())})
	h := host.New(append(patientOptions(log), host.WithJournal(r))...)
	source := h.Endpoint("source", r.Plugin, r.Settings)

	// The broker moves a key to another consumer only once the previous one has acked or lost its
	// messages. After that, the journal must keep the key's order through stored retries.
	jobs := source.Subscription(r.topic(jobsTopic), host.Options(r.JobOptions))
	s := service{Mode: orderedStore, Workload: mixed, MaxAttempts: 4}
	host.Handle(jobs, func(_ context.Context, m *host.Message[int]) error {
		r.reportStart(m.Value)
		r.reach(m.Attempt() > 1, inRetry, m.Value)
		return s.handle(r.events, m)
	}, s.rules(h)...)

	// Duplicates can run at the same time on different replicas.
	payments := source.Subscription(r.topic(paymentsTopic), host.Options(r.PaymentOptions))
	r.receipts = host.To[receipt](h, source.To(r.topic(receiptsTopic)))
	host.Handle(payments, r.book, host.Inbox(), host.Publishes(r.receipts),
		host.Workers(workers), host.LocalRetries(), host.MaxAttempts(s.MaxAttempts), host.StoreDeadLetters())
	return h
}

// eventStartedEarlier means that a freeze came between the start of a job's handler and the report of that start.
const eventStartedEarlier = "started-earlier"

// reportStart reports that a job's handler has started. The report shares a pipe with that of a trap, so it can wait
// behind it and arrive after the freeze. The history must still show that the run began before.
func (r *runningReplica) reportStart(id int) {
	began := time.Now()
	r.events.report(eventStarted, id)
	if time.Since(began) > pastLease/2 {
		r.events.report(eventStartedEarlier, id)
	}
}

// book handles a payment. It writes its row and publishes its receipt before failing, so there is work to roll back.
func (r *runningReplica) book(ctx context.Context, m *host.Message[int]) error {
	booked := receipt{Payment: m.Value}
	if err := pgjournal.InboxTx(ctx).QueryRow(ctx, bookPayment, m.Value).Scan(&booked.Number); err != nil {
		return err
	}
	if err := r.receipts.PublishWith(m, booked, r.outboxOptions()...); err != nil {
		return err
	}
	r.reach(true, inInbox, m.Value)
	return mixed.script(m.Value).result(m.Attempt())
}

func (r *runningReplica) WriteLocal(ctx context.Context, b localretry.Batch) error {
	r.reach(len(b.Add) > 0, beforeAdding, 0)
	r.reach(len(b.Reschedule)+len(b.Remove)+len(b.DeadLetters) > 0, beforeResult, 0)
	if err := r.Journal.WriteLocal(ctx, b); err != nil {
		return err
	}
	for _, e := range b.Add {
		if e.OrderKey != "" {
			r.events.report(eventStored, string(e.Message.Payload))
		}
	}
	r.reach(len(b.Add) > 0, afterAdding, 0)
	return nil
}

func (r *runningReplica) ClaimLocal(ctx context.Context, c localretry.Claim) ([]localretry.Entry, error) {
	entries, err := r.Journal.ClaimLocal(ctx, c)
	r.reach(len(entries) > 0, afterClaimed, 0)
	return entries, err
}

// reach fires the trap t if ok is true and the test has armed it. It sends this process the trap's signal,
// and blocks until SIGCONT. If the signal is 0, the test process injects the fault instead.
func (r *runningReplica) reach(ok bool, t trap, id int) {
	if !ok || r.isVictim() {
		return
	}
	for _, s := range []syscall.Signal{syscall.SIGKILL, syscall.SIGSTOP, 0} {
		if os.Remove(t.file(r.Dir, s)) != nil {
			continue
		}
		resumed := make(chan os.Signal, 1)
		signal.Notify(resumed, syscall.SIGCONT)
		r.events.report(eventKill, id)
		if err := syscall.Kill(os.Getpid(), s); err != nil {
			panic(err)
		}
		<-resumed
		signal.Stop(resumed)
	}
}

// victimFile returns the path of a file that exists while a replica has a fault. The file prevents a second fault.
func victimFile(dir string, pid int) string { return filepath.Join(dir, fmt.Sprint("victim-", pid)) }

func (r *runningReplica) isVictim() bool {
	_, err := os.Stat(victimFile(r.Dir, os.Getpid()))
	return err == nil
}

// signedWriter prefixes each event with the process ID. All replicas write to one pipe, which gives
// their events a single order.
type signedWriter struct{ io.Writer }

func (w signedWriter) Write(event []byte) (int, error) {
	_, err := fmt.Fprintf(w.Writer, "%d %s", os.Getpid(), event)
	return len(event), err
}
