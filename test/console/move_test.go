// SPDX-License-Identifier: Apache-2.0

//go:build integration && unix

package console

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/host/hosttest"
	"github.com/longshore-go/longshore/host/journal"
	"github.com/longshore-go/longshore/host/pgjournal"
	"github.com/longshore-go/longshore/internal/testkit/programtest"
	"github.com/longshore-go/longshore/internal/testkit/servicetest"
	"github.com/longshore-go/longshore/internal/testkit/waittest"
	"github.com/longshore-go/longshore/pluginapi"
	transport "github.com/longshore-go/longshore/plugins/postgres"
	"github.com/longshore-go/longshore/plugins/postgres/settings"
)

func (s *shop) newReplica(rules ...host.Rule) *servicetest.Service {
	j, err := pgjournal.Open(s.Context(), s.pool, "shop")
	must(s.T, err)
	s.Cleanup(func() { j.Close(context.Background()) })
	return servicetest.New(s.T, host.WithJournal(j), host.WithDefaults(append(rules, host.MaxAttempts(5))...))
}

// startSuccessor starts a replica of the shop whose endpoint "broker" is on another transport.
func (s *shop) startSuccessor(b *hosttest.Broker) *servicetest.Service {
	next := s.newReplica(host.ByKey(), host.KeepOrder())
	broker := next.Endpoint("broker", b.Plugin(hosttest.Kafka()), nil)
	for _, topic := range []string{"orders", "ordered", "payments", "local", "refunds", "receipts"} {
		host.Handle(broker.Subscription(topic), func(_ context.Context, m *host.Message[[]byte]) error {
			s.locked(func() { s.handled = append(s.handled, fmt.Sprintf("%s, attempt %d", m.Value, m.Attempt())) })
			if strings.HasSuffix(string(m.Value), "fails") && m.Attempt() == 1 {
				return host.RetryAfter(time.Hour, errors.New("bank is busy"))
			}
			return nil
		})
	}
	next.Start()
	return next
}

func (s *shop) send(topic, payload string, opts ...host.SendOption) {
	_, err := s.to[topic].Publish(s.Context(), []byte(payload), append(opts, host.WithKey(strings.Fields(payload)[0]))...)
	must(s.T, err)
}

func (s *shop) commit(endpoint, topic, payload string, opts ...host.SendOption) {
	must(s.T, pgx.BeginFunc(s.Context(), s.pool, func(tx pgx.Tx) error {
		return host.PublishTx(s.Context(), s.journal.Tx(tx), core.Destination{Endpoint: endpoint, Name: topic}, []byte(payload), opts...)
	}))
}

func (s *shop) awaitHandled(payloads ...string) {
	s.Helper()
	for _, payload := range payloads {
		waittest.Until(s.T, payload+" is handled", func() (ok bool) {
			s.locked(func() { ok = slices.Contains(s.handled, payload) })
			return ok
		})
	}
}

// awaitRetry waits until the retry with the given payload is in the given state, and returns it.
func (s *shop) awaitRetry(payload string, state journal.State) (found journal.Entry) {
	s.Helper()
	waittest.Until(s.T, fmt.Sprint(payload, " is ", state), func() bool {
		all, err := s.journal.Admin().List(s.Context(), journal.Filter{State: state}, "", 100)
		must(s.T, err)
		return slices.ContainsFunc(all, func(e journal.Entry) bool {
			found = e
			return e.Local && string(e.Copy.Message.Payload) == payload
		})
	})
	return found
}

func awaitProblem(s *servicetest.Service, kind string, listed bool) {
	s.Eventually(fmt.Sprint("the problem ", kind, " is listed: ", listed), func() bool {
		h := s.Health()
		return h.Ready && listed == slices.ContainsFunc(h.Problems, func(p host.Problem) bool { return p.Kind == kind })
	})
}

func TestMoveCarriesEveryWaitingMessageToTheNewBroker(t *testing.T) {
	t.Parallel()
	s := startShop(t)
	due := time.Now().Add(time.Hour)
	s.send("orders", "ann waiting")
	s.send("ordered", "bob reminder", host.WithDelay(time.Hour))
	s.send("ordered", "cat dead_letter")
	s.send("local", "dan running")
	s.Eventually("the handlers have run", func() bool {
		out := s.longshore(0, "queue list URL") + s.longshore(0, "dlq list URL")
		return regexp.MustCompile(`(?s)running .*waiting  .*card declined`).MatchString(out)
	})

	s.longshore(2, "move begin URL", "add --endpoint")
	s.longshore(0, "move begin URL --endpoint broker", "up to 1000000 messages")
	awaitProblem(s.Service, "move", true)
	s.longshore(1, "move status URL --wait 1ms", "not drained", "finishing their handlers")
	s.unblock()
	s.Eventually("the replica has halted", func() bool { return !strings.Contains(s.longshore(0, "move status URL"), "finishing") })
	s.longshore(0, "dlq replay URL --all --yes --no-wait")
	s.send("ordered", "bob fails")
	s.send("ordered", "cat later")
	s.send("orders", "eve timer", host.WithDelay(time.Millisecond), host.WithScheduleName("eve"))
	s.commit("broker", "invoices", strings.Repeat("large", 100))
	s.commit("broker", "invoices", "small")
	s.longshore(0, "move status URL --wait 3m", "and is drained", "2 to ordered", "Stored messages: 4 ", "deploy the new settings")
	s.longshore(1, "move finish URL", "no replica has a new transport")
	for payload, state := range map[string]journal.State{"ann waiting": journal.StateWaiting, "bob reminder": journal.StateScheduled} {
		if got := s.awaitRetry(payload, state).Due; got.Sub(due).Abs() > time.Minute {
			t.Errorf("%s is due at %v, want %v", payload, got, due)
		}
	}
	s.longshore(0, "retries show URL "+s.awaitRetry("ann waiting", journal.StateWaiting).ID, "Last error", "bank is busy")

	b := hosttest.NewBroker()
	b.Destination("invoices", core.Publishing{Confirms: core.ConfirmStored, Headers: core.HeadersNativeBytes, MaxBytes: 200})
	next := s.startSuccessor(b)
	s.longshore(1, "move abort URL", "roll them back")
	s.longshore(1, "move finish URL", "still have the old settings")
	s.Stop()
	s.longshore(1, "move finish URL --wait 3m", "would refuse stored publishes")
	s.longshore(0, "move status URL", "outbox-1 to invoices", "limit of 200")
	s.longshore(0, "move status URL -o json", `"drained": true`, `"refused": 1`)
	s.longshore(0, "retries cancel URL --outbox outbox-1 --yes")
	s.longshore(2, "move finish URL", "must subscribe", "invoices", "  orders\n", "--yes")
	s.locked(func() { servicetest.Expect(t, "handled before the finish", s.handled, "dan running") })
	s.longshore(0, "move finish URL --yes")
	awaitProblem(next, "move", false)
	b.WaitPublished(t, "invoices", 1)
	s.awaitHandled("bob fails, attempt 1", "cat dead_letter, attempt 1", "cat later, attempt 1", "eve timer, attempt 1")

	// The scheduled reminder did not block its key. Once it is due, it is held behind that key's retry.
	s.awaitRetry("bob fails", journal.StateWaiting)
	s.longshore(0, "retries run-now URL "+s.awaitRetry("bob reminder", journal.StateScheduled).ID)
	s.awaitRetry("bob reminder", journal.StateHeld)
	s.longshore(0, "retries run-now URL --all")
	s.awaitHandled("ann waiting, attempt 2", "bob reminder, attempt 1")
	if got := b.Published("ordered"); len(got) > 0 {
		t.Errorf("stored messages were published again: %v", got)
	}
	s.longshore(0, "queue forget URL --endpoint broker")
}

// During a change of brokers, a due retry is read as a normal delivery, and not from the queue's listing.
func TestMoveCarriesTheErrorOfARetryThatIsDue(t *testing.T) {
	t.Parallel()
	s := startShop(t)
	s.put("ann", "queued waiting")
	s.sql("UPDATE longshore_queue.deliveries SET lease = 7") // a lease hides the retry until the handlers have halted
	s.longshore(0, "move begin URL --endpoint broker")
	awaitProblem(s.Service, "move", true)
	s.Eventually("the replica has halted", func() bool { return !strings.Contains(s.longshore(0, "move status URL"), "finishing") })
	s.sql("UPDATE longshore_queue.deliveries SET lease = NULL, due = now() + interval '3 seconds'")
	history := s.awaitRetry("ann queued waiting", journal.StateWaiting).History
	if len(history) != 1 || history[0].Number != 1 || history[0].Error != "bank is busy" {
		t.Errorf("got the history %+v, want the error of attempt 1", history)
	}
}

func TestMoveTurnsRetryCopiesIntoLocalRetries(t *testing.T) {
	t.Parallel()
	s := startShop(t)
	b, worker := hosttest.NewBroker(), s.newReplica()
	worker.Handle(worker.Endpoint("queues", b.Plugin(hosttest.RabbitMQ()), nil).Subscription("mails"), nil)
	worker.Start()
	retry := host.Copy{
		To: core.Destination{Endpoint: "queues", Name: "mails"}, Subscription: "mails", Purpose: pluginapi.PurposeRetry, Message: core.Message{Payload: []byte("ann")},
	}
	_, err := s.journal.Write(t.Context(), host.JournalBatch{Add: []host.JournalEntry{{Copy: retry, Attempt: 3, Due: time.Now().Add(time.Hour)}}})
	must(t, err)

	s.longshore(0, "move begin URL --endpoint queues")
	if e := s.awaitRetry("ann", journal.StateWaiting); e.Attempt != 3 || time.Until(e.Due) < 50*time.Minute {
		t.Errorf("got %d attempts and the due time %v, want 3 and about an hour", e.Attempt, e.Due)
	}
	s.longshore(0, "find URL ann", "Found 1")
	s.longshore(0, "move status URL", "mails from hosttest: unknown")
	s.longshore(0, "move status URL --endpoint broker", `Endpoint "broker" is not moving`)
	s.longshore(0, "move finish URL --force", "Ignored because of --force", "unknown number")
}

func TestMoveReportsNamesAndOptionsThatTheNewTransportRefuses(t *testing.T) {
	t.Parallel()
	s := startShop(t)
	s.longshore(0, "move begin URL --endpoint events")
	s.longshore(0, "move status URL --wait 3m")
	s.commit("events", "bad\x1bname", "x")
	s.commit("events", "audit", "x", host.WithOptions(map[string]any{"priority": 1}), host.WithScheduleName("audit"))
	next := s.newReplica()
	host.To[[]byte](next.Host, next.Endpoint("events", host.Plugin{InProcess: transport.New()}, settings.Settings{URL: core.NewSecret(s.url)}).To("audit"))
	next.Start()
	s.Stop()
	s.longshore(1, "move finish URL --wait 3m", "stored publishes (2)")
	if out := s.longshore(0, "move status URL", "not a valid name", "name:audit to audit: options"); strings.Contains(out, "\x1b") {
		t.Errorf("the output has a control character: %q", out)
	}
}

func TestUnplannedChangeIsReportedUntilItIsDismissed(t *testing.T) {
	t.Parallel()
	s := startShop(t)
	file := filepath.Join(t.TempDir(), "service.yaml")
	const text = `{journal: {postgres: %q, service: shop}, endpoints: {broker: {transport: postgres, path: %q, settings: {url: %[1]q}}},
  subscriptions: [{from: broker, name: orders, options: {group: renamed}, exec: {command: ["true"]}}]}`
	must(t, os.WriteFile(file, fmt.Appendf(nil, text, s.url, programtest.Path(t, "./plugins/postgres/longshore-transport-postgres")), 0o600))
	s.longshore(3, "doctor --strict "+file, `These settings change subscription "orders" from postgres (group "shipping") to postgres (group "renamed")`)

	s.send("orders", "ann reminder", host.WithDelay(time.Hour))
	next := s.startSuccessor(hosttest.NewBroker())
	awaitProblem(s.Service, "source_changed", true)
	s.longshore(0, "move status URL", `Replicas disagree on subscription "orders"`)
	s.longshore(1, "move begin URL --endpoint broker", "give all of them the old settings")
	s.Stop()
	awaitProblem(next, "source_changed", true)
	s.longshore(0, "move dismiss URL", `Subscription "orders" has changed from postgres (group "shipping") to hosttest outside a move`)
	awaitProblem(next, "source_changed", false)
}

// startMailer starts another process of the shop, which reads the topic "mails" on a separate endpoint.
func (s *shop) startMailer(schema, group string) *servicetest.Service {
	mailer := s.newReplica()
	post := mailer.Endpoint("post", host.Plugin{InProcess: transport.New()}, settings.Settings{URL: core.NewSecret(s.url), Schema: schema})
	mails := post.Subscription("mails", host.Options(settings.SubscribeOptions{Group: group}))
	host.Handle(mails, func(context.Context, *host.Message[[]byte]) error { return nil })
	mailer.Start()
	return mailer
}

func TestFormerQueueStoreIsReportedAndEraseDoesNotOverlookIt(t *testing.T) {
	t.Parallel()
	s := startShop(t)
	s.startMailer("first", "mailer").Stop()
	awaitProblem(s.Service, "source_unread", true)
	s.sql("SELECT first.publish('mails', 'alice')")
	s.startMailer("second", "mailer")
	s.longshore(0, "move status URL", `Subscription "mails" has changed from postgres (group "mailer") in the store "first@`)
	s.longshore(11, "erase URL --text alice --yes --queued", "could not search the endpoint post")
	s.longshore(0, "queue forget URL --endpoint post")
	s.longshore(0, "move status URL -o json", `"changes": []`, `"unread": []`)
	s.longshore(0, "find URL alice")
}

func TestFinishShowsWhatTheGroupOfAnAbortedMoveHasCollected(t *testing.T) {
	t.Parallel()
	s := startShop(t)
	old := s.startMailer("post", "first")
	s.longshore(0, "move begin URL --endpoint post")
	s.startMailer("post", "second").Stop()
	s.longshore(0, "move abort URL")
	s.longshore(0, "move status URL", `No replica reads subscription "mails" on postgres (group "second")`)
	s.sql("SELECT post.publish('mails', 'x') FROM generate_series(1, 5)")

	s.longshore(0, "move begin URL --endpoint post")
	s.longshore(0, "move status URL --wait 3m")
	old.Stop()
	s.startMailer("post", "second")
	s.longshore(0, "move finish URL --wait 3m", "mails: 5 unread", "already has a backlog of 5")
}
