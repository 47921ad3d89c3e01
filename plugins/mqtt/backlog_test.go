// SPDX-License-Identifier: Apache-2.0

//go:build integration

package mqtt_test

import (
	"context"
	"fmt"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/host/journal"
	"github.com/longshore-go/longshore/internal/testkit/mosquitto"
	"github.com/longshore-go/longshore/internal/testkit/servicetest"
	"github.com/longshore-go/longshore/pluginapi"
	"github.com/longshore-go/longshore/plugins/mqtt/settings"
)

// backlog is a journal full of due retry copies for the topic "orders", plus a broker with default queue limits.
type backlog struct {
	t      *testing.T
	broker *mosquitto.Broker
	path   string
	n      int

	receiveMaximum int
	duplicates     int // the number of duplicate runs that the test tolerates

	handled atomic.Int64 // the number of retries handled, including duplicates
	seen    sync.Map     // the payloads of the handled retries
}

func newBacklog(t *testing.T, n int) *backlog {
	t.Helper()
	b := &backlog{
		t: t, n: n, path: filepath.Join(t.TempDir(), "journal.db"),
		broker: mosquitto.Start(t, mosquitto.Config{DefaultLimits: true, Quiet: true}),
	}
	var batch host.JournalBatch
	for i := range n {
		batch.Add = append(batch.Add, host.JournalEntry{Due: time.Now(), Copy: host.Copy{
			To: core.Destination{Endpoint: "in", Name: b.broker.Name("orders")}, Purpose: pluginapi.PurposeRetry,
			Endpoint: "in", Subscription: b.broker.Name("orders"),
			Message: core.Message{Payload: []byte(strconv.Itoa(i)), Headers: servicetest.Headers(core.CountHeader, "1")},
		}})
	}
	j := servicetest.OpenJournal(t, b.path)
	if _, err := j.Write(t.Context(), batch); err != nil {
		t.Fatal(err)
	}
	if err := j.Close(); err != nil {
		t.Fatal(err)
	}
	return b
}

// service returns a service with a persistent session, and its journal. The handler calls onMessage.
func (b *backlog) service(onMessage func(retry bool)) (*servicetest.Service, *journal.Journal) {
	j := servicetest.OpenJournal(b.t, b.path)
	s := servicetest.New(b.t, host.WithJournal(j))
	s.CloseAtExit(j)
	set := persistent(settingsFor(b.broker.URL(), clientID))
	set.ReceiveMaximum = b.receiveMaximum
	in := s.Endpoint("in", host.Plugin{Name: "mqtt", Path: pluginPath(b.t)}, set)
	host.Handle(in.Subscription(b.broker.Name("orders")), func(_ context.Context, m *host.Message[[]byte]) error {
		onMessage(m.Attempt() > 1)
		if m.Attempt() > 1 {
			b.seen.Store(string(m.Value), true)
			b.handled.Add(1)
		}
		return nil
	}, host.RetryTo(in.To(b.broker.Name("orders"))))
	return s, j
}

// finish runs a service until the journal is empty, and checks that each retry ran once.
func (b *backlog) finish(each func(retry bool)) {
	b.t.Helper()
	s, j := b.service(each)
	s.Launch()
	s.Eventually("the journal is empty", func() bool {
		stats, err := j.Stats(b.t.Context())
		return err == nil && len(stats) == 0
	})
	b.t.Logf("took %v", time.Since(s.LaunchedAt))
	s.Stop()
	distinct := 0
	b.seen.Range(func(any, any) bool { distinct++; return true })
	if got := int(b.handled.Load()); got > b.n+b.duplicates || distinct != b.n {
		b.t.Errorf("got %d runs of %d retries, want each of %d once\n%s", got, distinct, b.n, s.Log)
	}
}

func TestBurstOfDueRetriesLosesNone(t *testing.T) {
	t.Parallel()
	retries := 20_000
	if testing.Short() {
		retries = 3_000 // still three times the broker's queue limit
	}
	newBacklog(t, retries).finish(func(bool) {})
}

func TestShutdownDuringABurstDuplicatesNoRetry(t *testing.T) {
	t.Parallel()
	b := newBacklog(t, 3000)
	var s *servicetest.Service
	s, _ = b.service(func(bool) {
		if b.handled.Load() == 1000 {
			s.Cancel()
		}
	})
	s.Launch()
	if err := s.Wait(); err != nil {
		t.Fatal(err)
	}
	b.finish(func(bool) {})
}

// With a receive maximum of 1, retry copies wait in the broker's queue, which a broker restart discards.
func TestRetriesLostWithTheSessionArePublishedAgain(t *testing.T) {
	t.Parallel()
	b := newBacklog(t, 100)
	b.receiveMaximum, b.duplicates = 1, 8
	var once sync.Once
	b.finish(func(bool) {
		once.Do(func() {
			b.broker.Stop()
			b.broker.Start()
		})
	})
}

func TestNewMessageTakesTurnsWithDueRetries(t *testing.T) {
	t.Parallel()
	b := newBacklog(t, 500)
	var ahead atomic.Int64
	s, _ := b.service(func(retry bool) {
		switch n := b.handled.Load(); {
		case !retry:
			ahead.Store(n - 20)
		case n == 20:
			b.broker.Publish(mosquitto.Message{Topic: "orders", Payload: []byte("new"), QoS: 1})
		default:
			time.Sleep(20 * time.Millisecond) // simulate a slow handler
		}
	})
	s.Start()
	s.Eventually("the new message is handled", func() bool { return ahead.Load() > 0 })
	s.Stop()
	t.Logf("%d retries ran before the new message", ahead.Load())
	if ahead.Load() > 50 {
		t.Error("want at most 50")
	}
}

// The journal normally keeps a published retry until it is handled. With a shared subscription it cannot,
// because another group member may receive the retry. Explain must describe both cases.
func TestExplainSaysWhetherCopiesAreAwaited(t *testing.T) {
	t.Parallel()
	b := shared.For(t)
	for group, want := range map[string]string{"": "until they are handled", "workers": "rate limited"} {
		s := servicetest.New(t)
		in := s.Endpoint("in", host.Plugin{Name: "mqtt", Path: pluginPath(t)}, persistent(settingsFor(b.URL(), clientID)))
		s.Handle(in.Subscription("orders", host.Options(settings.SubscribeOptions{Group: group})), servicetest.Always(nil), host.RetryTo(in.To("orders")))
		tables, err := s.Explain(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		if got := fmt.Sprint(tables[0]); !strings.Contains(got, want) || !strings.Contains(got, "multiply") {
			t.Errorf("group %q: got no %q in\n%s", group, want, tables[0].Summary())
		}
	}
}
