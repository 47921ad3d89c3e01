// SPDX-License-Identifier: Apache-2.0

//go:build unix

package compat_test

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/host/hosttest"
	"github.com/longshore-go/longshore/host/journal"
	"github.com/longshore-go/longshore/internal/testkit/waittest"
)

// century is the delay of stored retries and the retention of inbox marks. It is so long that the
// recorded journals never expire.
const century = 100 * 365 * 24 * time.Hour

// sampleHeaders are the first headers of each message that the shop receives.
var sampleHeaders = core.Headers{
	{Name: "tag", Value: []byte("gift")},
	{Name: "tag", Value: []byte("fragile")},
	{Name: "Signature", Value: []byte("\x00\xff")},
}

// Filters that list a journal's retries and its scheduled messages.
var retries, scheduled = journal.Filter{}, journal.Filter{State: journal.StateScheduled}

var errOutOfStock = errors.New("item 7 is out of stock")

// shop is the service whose journals are stored with each release. Stored messages are keyed by
// its endpoint and subscription names, so those must not change.
type shop struct {
	t         *testing.T
	host      *host.Host
	bus       *host.Endpoint
	reminders *host.Publisher[[]byte]
	broker    *hosttest.Broker
	admin     journal.Inspector
	result    func(payload string) error // what the handlers return

	mu    sync.Mutex
	calls map[string][]string // handler calls by partition key, or by subscription if there is no key
}

// newEmptyShop returns a shop that has no endpoint yet.
func newEmptyShop(t *testing.T, j host.Journal, admin journal.Inspector, opts ...host.Option) *shop {
	return &shop{
		t:      t,
		host:   host.New(append(opts, host.WithJournal(j), hosttest.Logger(t))...),
		admin:  admin,
		result: func(string) error { return nil },
		calls:  make(map[string][]string),
	}
}

func newShop(t *testing.T, j host.Journal, admin journal.Inspector) *shop {
	broker := hosttest.NewBroker(hosttest.WaitLimit(waittest.Timeout))
	broker.Source(hosttest.Rest, hosttest.Session())
	s := newEmptyShop(t, j, admin, broker.Replace())
	s.broker = broker
	s.bus = s.host.Endpoint("bus", host.Plugin{Name: "mqtt"}, nil)
	s.reminders = host.To[[]byte](s.host, s.bus.To("reminders"))

	later := host.Backoff(host.Constant(century).Jitter(0))
	host.Handle(s.bus.Subscription("emails"), s.handle,
		host.RetryTo(s.bus.To("emails/retry")), later, host.MaxAttempts(3), host.StoreDeadLetters())
	host.Handle(s.bus.Subscription("audits"), s.handle,
		host.MaxAttempts(1), host.DeadLetterTo(s.bus.To("audits/dead")))
	host.Handle(s.bus.Subscription("invoices"), s.handle,
		host.LocalRetries(), later, host.MaxAttempts(3), host.StoreDeadLetters())
	host.Handle(s.bus.Subscription("accounts"), s.handle,
		host.Workers(4), host.ByKey(), host.KeepOrder(host.HoldOnDeadLetter()), later, host.MaxAttempts(3), host.StoreDeadLetters())
	host.Handle(s.bus.Subscription("orders"), s.handle,
		host.LocalRetries(), host.MaxAttempts(2), host.StoreDeadLetters())
	return s
}

func (s *shop) handle(_ context.Context, m *host.Message[[]byte]) error {
	wantSampleHeaders(s.t, m.Headers())
	group := m.Header("partition-key")
	if group == "" {
		group = m.Subscription()
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.calls[group] = append(s.calls[group], fmt.Sprintf("%s, attempt %d", m.Value, m.Attempt()))
	return s.result(string(m.Value))
}

// deliver delivers a message and waits until the host has acked it.
func (s *shop) deliver(subscription string, m hosttest.Message) {
	s.t.Helper()
	if verdict := s.broker.Handled(s.t, subscription, m); verdict.Kind != core.VerdictAck {
		s.t.Fatalf("%s: got %v, want an ack", m, verdict.Kind)
	}
}

// wantCalls waits for the handler calls of a partition key or subscription, and compares them.
func (s *shop) wantCalls(group string, want ...string) {
	s.t.Helper()
	var got []string
	waittest.Within(waittest.Timeout, func() bool {
		s.mu.Lock()
		defer s.mu.Unlock()
		got = slices.Clone(s.calls[group])
		return len(got) >= len(want)
	})
	if !slices.Equal(got, want) {
		s.t.Fatalf("calls for %s: got %q, want %q", group, got, want)
	}
}

// wantPublished waits for the messages of a destination, compares their payloads and returns them.
func (s *shop) wantPublished(name string, want ...string) []hosttest.Message {
	s.t.Helper()
	messages := s.broker.WaitPublished(s.t, name, len(want))
	var got []string
	for _, m := range messages {
		got = append(got, m.Text())
	}
	if !slices.Equal(got, want) {
		s.t.Fatalf("published to %s: got %q, want %q", name, got, want)
	}
	return messages
}

func (s *shop) entries(f journal.Filter) []journal.Entry {
	s.t.Helper()
	entries, err := s.admin.List(s.t.Context(), f, "", 100)
	check(s.t, err)
	return entries
}

func (s *shop) deadLetters() []journal.DeadLetter {
	s.t.Helper()
	letters, err := s.admin.DeadLetters(s.t.Context(), journal.DeadLetterFilter{}, journal.Page{Limit: 100})
	check(s.t, err)
	return letters
}

func sample(payload string) hosttest.Message {
	return hosttest.Message{Payload: []byte(payload), Headers: slices.Clone(sampleHeaders)}
}

func wantSampleHeaders(t *testing.T, got core.Headers) {
	t.Helper()
	first := got[:min(len(got), len(sampleHeaders))]
	if diff := cmp.Diff(first, sampleHeaders); diff != "" {
		t.Errorf("headers (-got +want):\n%s", diff)
	}
}

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
