// SPDX-License-Identifier: Apache-2.0

//go:build integration && unix

package console

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/url"
	"os/exec"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/host/admin"
	"github.com/longshore-go/longshore/host/hosttest"
	"github.com/longshore-go/longshore/host/localretry"
	"github.com/longshore-go/longshore/host/pgjournal"
	"github.com/longshore-go/longshore/internal/base/monitor"
	"github.com/longshore-go/longshore/internal/journal/search"
	"github.com/longshore-go/longshore/internal/journal/stored"
	"github.com/longshore-go/longshore/internal/testkit/postgres"
	"github.com/longshore-go/longshore/internal/testkit/programtest"
	"github.com/longshore-go/longshore/internal/testkit/servicetest"
	"github.com/longshore-go/longshore/internal/testkit/waittest"
	transport "github.com/longshore-go/longshore/plugins/postgres"
	"github.com/longshore-go/longshore/plugins/postgres/settings"
)

// shop is a running service with PostgreSQL as its journal and its broker. Each payload is a person's
// name, followed by the place where the message should wait, as named in the variable places.
type shop struct {
	*testing.T
	*servicetest.Service
	url, link string
	pool      *pgxpool.Pool
	journal   *pgjournal.Journal
	to        map[string]*host.Publisher[[]byte]
	unblock   func() // lets all handlers succeed from now on

	subscriptions map[string]*host.Subscription

	mu      sync.Mutex
	blocked int
	handled []string
}

func startShop(t *testing.T) *shop {
	s := &shop{T: t, url: postgres.New(t, "fsync=off").Database(t), to: map[string]*host.Publisher[[]byte]{}}
	s.pool = postgres.Pool(t, s.url)
	var err error
	s.journal, err = pgjournal.Open(t.Context(), s.pool, "shop")
	must(t, err)
	t.Cleanup(func() { s.journal.Close(context.Background()) })
	s.Service = servicetest.New(t, host.WithJournal(s.journal), host.WithDefaults(host.MaxAttempts(5), host.Workers(4)))
	broker := s.Endpoint("broker", host.Plugin{InProcess: transport.New()}, settings.Settings{URL: core.NewSecret(s.url)})
	s.Endpoint("events", hosttest.NewBroker().Plugin(hosttest.Kafka()), nil)

	unblocked, unblock := context.WithCancel(t.Context())
	s.unblock = unblock
	s.subscriptions = make(map[string]*host.Subscription)
	byName := host.ByKeyFunc(func(m core.Message) string { return strings.Fields(string(m.Payload))[0] })
	for topic, rules := range map[string][]host.Rule{
		"orders": nil, "ordered": {host.ByKey(), host.KeepOrder()}, "payments": {host.ByKey(), host.KeepOrder(), host.LocalRetries()},
		"local": {host.LocalRetries()}, "refunds": {byName, host.AllowReordering()}, "receipts": {host.Inbox()},
	} {
		sub := broker.Subscription(topic, host.Options(settings.SubscribeOptions{Group: "shipping"}))
		s.subscriptions[topic] = sub
		host.Handle(sub, func(_ context.Context, m *host.Message[[]byte]) error { return s.handle(unblocked.Done(), m) }, rules...)
		s.to[topic] = host.To[[]byte](s.Host, broker.To(topic))
	}
	for _, topic := range []string{"invoices", "invoces"} {
		s.to[topic] = host.To[[]byte](s.Host, broker.To(topic))
	}
	s.Start()
	s.sql("SELECT longshore_queue.create_group('invoices', 'billing')")

	const token = "0123456789abcdef"
	handler, err := admin.New(s.Host, admin.Options{Token: token, Inspector: s.journal.Admin(), Logger: s.Log.Logger()})
	must(t, err)
	server := httptest.NewServer(handler)
	t.Cleanup(server.Close)
	s.link = server.URL + "/#token=" + token
	return s
}

func (s *shop) handle(unblocked <-chan struct{}, m *host.Message[[]byte]) error {
	payload := string(m.Value)
	switch _, place, _ := strings.Cut(payload, " "); {
	case monitor.Closed(unblocked):
	case place == "retry running" && m.Attempt() == 1:
		return host.RetryAfter(time.Millisecond, errors.New("bank is busy"))
	case strings.HasSuffix(place, "running"):
		s.locked(func() { s.blocked++ })
		<-unblocked
	case strings.HasSuffix(place, "waiting"):
		return host.RetryAfter(time.Hour, errors.New("bank is busy"))
	case place == "dead_letter":
		return host.DeadLetter(errors.New("card declined"))
	}
	s.locked(func() { s.handled = append(s.handled, payload) })
	return nil
}

func (s *shop) locked(f func()) {
	s.mu.Lock()
	defer s.mu.Unlock()
	f()
}

func (s *shop) sql(statement string) {
	s.Helper()
	_, err := s.pool.Exec(s.Context(), statement)
	must(s.T, err)
}

// longshore runs the CLI, replacing the word URL in args with the database's URL. It checks the exit status
// and the wanted strings, and returns the standard output.
func (s *shop) longshore(status int, args string, want ...string) string {
	s.Helper()
	cmd := exec.Command(programtest.Path(s.T, "./cmd/longshore"), strings.Fields(strings.Replace(args, "URL", s.url, 1))...)
	var stderr strings.Builder
	cmd.Stderr = &stderr
	out, _ := cmd.Output()
	all := string(out) + stderr.String()
	if cmd.ProcessState.ExitCode() != status || slices.ContainsFunc(want, func(text string) bool { return !strings.Contains(all, text) }) {
		s.Fatalf("longshore %s: got %v, want status %d and %q:\n%s", args, cmd.ProcessState, status, want, all)
	}
	return string(out)
}

// A putFunc puts a message into one of the places where messages can wait.
type putFunc func(s *shop, m core.Message)

func publish(topic string, opts ...host.SendOption) putFunc {
	return func(s *shop, m core.Message) {
		_, err := s.to[topic].Publish(s.Context(), m.Payload, append(opts, host.WithKey(stored.KeyOf(&m)))...)
		must(s.T, err)
	}
}

// block publishes a message to topic, and waits until a handler is blocked on it.
func block(topic string) putFunc {
	return func(s *shop, m core.Message) {
		count := func() (n int) {
			s.locked(func() { n = s.blocked })
			return n
		}
		want := count() + 1
		publish(topic)(s, m)
		waittest.Count(s.T, "blocked handlers", want, count)
	}
}

// copyTo returns a retry copy for an endpoint. The tests pass an unknown endpoint, so the copy stays stored.
func copyTo(endpoint string, m core.Message) host.Copy {
	return host.Copy{To: core.Destination{Endpoint: endpoint, Name: "letters"}, Message: m}
}

func store(endpoint, subscription string, failures int) putFunc {
	return func(s *shop, m core.Message) {
		e := host.JournalEntry{Copy: copyTo(endpoint, m), Due: time.Now().Add(-time.Minute), Failures: failures}
		e.Copy.Subscription = subscription
		_, err := s.journal.Write(s.Context(), host.JournalBatch{Add: []host.JournalEntry{e}})
		must(s.T, err)
	}
}

// places lists every way in which a message can wait. A name is the kind, the state and an optional detail.
var places = []struct {
	name string
	put  putFunc
}{
	{"outbox waiting", func(s *shop, m core.Message) {
		must(s.T, pgx.BeginFunc(s.Context(), s.pool, func(tx pgx.Tx) error { return s.journal.Tx(tx).Enqueue(s.Context(), copyTo("mail", m), 0) }))
	}},
	{"scheduled scheduled", store("mail", "", 0)},
	{"scheduled scheduled by name", func(s *shop, m core.Message) {
		publish("orders", host.WithDelay(time.Hour), host.WithScheduleName("#1  of "+stored.KeyOf(&m)+"'s $HOME"))(s, m)
	}},
	{"queued scheduled", publish("orders", host.WithDelay(time.Hour))},
	{"queued waiting", publish("orders")},
	{"queued running", block("ordered")},
	{"queued held", publish("ordered")},
	{"queued held too", publish("ordered")},
	{"queued ready for billing", publish("invoices")},
	{"queued ready for nobody", publish("invoces")},
	{"retry waiting", publish("payments")},
	{"retry held", publish("payments")},
	{"retry running", block("local")},
	{"retry waiting as a copy", store("mail", "orders", 0)},
	{"retry parked", store("mail", "orders", 1)},
	{"retry publishing", func(s *shop, m core.Message) {
		store("fax", "orders", 0)(s, m)
		_, err := s.journal.Claim(s.Context(), host.JournalClaim{Endpoint: "fax", Now: time.Now(), Lease: time.Hour, Messages: 1, Bytes: 1 << 20})
		must(s.T, err)
	}},
	{"retry waiting to publish", func(s *shop, m core.Message) {
		data := stored.HostData{Publishes: stored.EncodePublishes([]stored.Outgoing{{Copy: copyTo("mail", m)}})}
		own := core.Message{Payload: []byte("nobody retry waiting to publish")}
		must(s.T, s.journal.WriteLocal(s.Context(), localretry.Batch{Add: []localretry.Entry{{Endpoint: "mail", Subscription: "in", Message: own, Due: time.Now(), State: data.Encode()}}}))
	}},
	{"dead_letter", func(s *shop, m core.Message) {
		_, err := s.to["refunds"].Publish(s.Context(), m.Payload) // no key header: only ByKeyFunc can derive the key
		must(s.T, err)
	}},
}

// put creates a message for a person in each waiting place whose name starts with prefix. It returns
// those names once "longshore find" shows the messages.
func (s *shop) put(person, prefix string) (names []string) {
	for _, p := range places {
		if strings.HasPrefix(p.name, prefix) {
			p.put(s, core.Message{Payload: fmt.Append(nil, person, " ", p.name), Headers: servicetest.Headers("partition-key", person)})
			names = append(names, p.name)
		}
	}
	s.awaitFound(person, names...)
	return names
}

func (s *shop) find(args string) (page search.Page) {
	s.Helper()
	must(s.T, json.Unmarshal([]byte(s.longshore(0, "find -o json "+args)), &page))
	return page
}

// findInAPI returns the first page of matches for a term, which may have spaces.
func (s *shop) findInAPI(term string) []search.Match {
	s.Helper()
	base, token, _ := strings.Cut(s.link, "#token=")
	request, err := http.NewRequestWithContext(s.Context(), http.MethodGet, base+"api/v1/find?limit=2&q="+url.QueryEscape(term), nil)
	must(s.T, err)
	request.Header.Set("Longshore-Token", token)
	response, err := http.DefaultClient.Do(request)
	must(s.T, err)
	defer response.Body.Close()
	var page search.Page
	must(s.T, json.NewDecoder(response.Body).Decode(&page))
	return page.Items
}

// placesOf returns the sorted place names in the matches' payloads. A wrong match is returned in full instead.
func placesOf(matches []search.Match) (names []string) {
	for _, m := range matches {
		_, name, _ := strings.Cut(m.Preview, " ")
		if actual := strings.TrimSpace(fmt.Sprint(m.Kind, " ", m.State)); !strings.HasPrefix(name, actual) || m.Where == "" || m.Why == "" || m.Next == "" {
			name = fmt.Sprintf("%+v", m)
		}
		names = append(names, name)
	}
	return slices.Sorted(slices.Values(names))
}

func (s *shop) awaitFound(person string, want ...string) {
	s.Helper()
	slices.Sort(want)
	var got []string
	if !waittest.Within(waittest.Timeout, func() bool {
		got = placesOf(s.find("URL --key " + person).Items)
		return slices.Equal(got, want)
	}) {
		s.Fatalf("%s's messages (-want +got):\n%s", person, cmp.Diff(want, got))
	}
}

// idOf returns the ID of a person's message in a place.
func (s *shop) idOf(person, place string) string {
	all := s.find("URL --key " + person).Items
	return all[slices.IndexFunc(all, func(m search.Match) bool { return m.Preview == person+" "+place })].ID
}
