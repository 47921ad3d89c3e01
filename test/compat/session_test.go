// SPDX-License-Identifier: Apache-2.0

//go:build integration && history && unix

package compat_test

import (
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/longshore-go/longshore/internal/testkit/daemon"
	"github.com/longshore-go/longshore/internal/testkit/mosquitto"
	"github.com/longshore-go/longshore/internal/testkit/postgres"
	"github.com/longshore-go/longshore/internal/testkit/waittest"
)

const sessionFile = `
journal: %s
endpoints:
  bus: {transport: mqtt, settings: {url: %q, client_id: replica%d, session_expiry: 1h}}
defaults: {workers: 1}
subscriptions:
`

// sessionFilter is a subscription of sessionFile.
type sessionFilter struct{ name, group string }

// fleet is two replicas, each with its own MQTT session.
type fleet struct {
	t        *testing.T
	broker   *mosquitto.Broker
	handler  *httptest.Server
	journals [2]string
	replicas [2]*daemon.Server
	batches  int

	mu   sync.Mutex
	runs map[string]int // by payload
}

func TestReplicasKeepTheirMQTTSessionsRightThroughARollback(t *testing.T) {
	for _, release := range earlierReleases {
		t.Run(release.name, func(t *testing.T) {
			previous := buildRelease(t, release.name, "mqtt")
			t.Run("SQLite", func(t *testing.T) {
				own := func() string { return fmt.Sprintf("{path: %q}", filepath.Join(t.TempDir(), "journal.db")) }
				checkSessions(t, previous, [2]string{own(), own()})
			})
			t.Run("PostgreSQL", func(t *testing.T) {
				shared := fmt.Sprintf("{postgres: %q, service: shop}", postgres.New(t, "fsync=off").Database(t))
				checkSessions(t, previous, [2]string{shared, shared})
			})
		})
	}
}

func checkSessions(t *testing.T, previous string, journals [2]string) {
	f := &fleet{t: t, broker: mosquitto.Start(t, mosquitto.Config{DefaultLimits: true}), journals: journals, runs: map[string]int{}}
	f.handler = httptest.NewServer(f)
	t.Cleanup(f.handler.Close)
	first := []sessionFilter{{name: "sensors/#"}, {name: "alarms/#"}}
	edited := sessionFilter{name: "sensors/+/temp"}

	f.rollOut(previous, first...)
	f.expectRuns("the first release", 2)
	f.rollOut(bin, edited)
	f.expectRuns("an upgrade that edits a filter and removes one", 2)
	f.rollOut(previous, first...) // that release unsubscribes nothing, so it runs messages twice
	f.rollOut(bin, edited)
	f.expectRuns("a second upgrade", 2)
	f.rollOut(bin, sessionFilter{edited.name, "workers"})
	f.expectRuns("adding a group", 1)
	f.rollOut(bin, sessionFilter{"sensors/7/+", "workers"})
	f.expectRuns("an edit within the group", 1)

	// The removed filter must not fill the sessions.
	f.stop(0)
	f.stop(1)
	f.broker.PublishAll(mosquitto.Message{Topic: "alarms/fire", QoS: 1}, slices.Repeat([]string{"alarm"}, 1100)...)
	queued := f.publish()
	f.start(0, bin, sessionFilter{"sensors/7/+", "workers"})
	f.start(1, bin, sessionFilter{"sensors/7/+", "workers"})
	f.await(queued, 1)
}

func (f *fleet) ServeHTTP(_ http.ResponseWriter, r *http.Request) {
	payload, _ := io.ReadAll(r.Body)
	f.mu.Lock()
	defer f.mu.Unlock()
	f.runs[string(payload)]++
}

func (f *fleet) start(replica int, programs string, filters ...sessionFilter) {
	var file strings.Builder
	fmt.Fprintf(&file, sessionFile, f.journals[replica], f.broker.URL(), replica)
	for _, s := range filters {
		options := "filter: true"
		if s.group != "" {
			options += ", group: " + s.group
		}
		fmt.Fprintf(&file, "  - {from: bus, name: %q, options: {%s}, http: {url: %q}}\n", s.name, options, f.handler.URL)
	}
	f.replicas[replica] = startReplica(f.t, programs, file.String())
}

func (f *fleet) stop(replica int) { check(f.t, f.replicas[replica].Process.Stop()) }

// rollOut replaces one replica after the other, and checks that the messages of each gap are handled.
func (f *fleet) rollOut(programs string, filters ...sessionFilter) {
	leastRuns := len(f.replicas)
	if filters[0].group != "" {
		leastRuns = 1
	}
	for i, running := range f.replicas {
		var queued []string
		if running != nil {
			f.stop(i)
			queued = f.publish()
		}
		f.start(i, programs, filters...)
		f.await(queued, leastRuns)
	}
}

func (f *fleet) publish() (payloads []string) {
	f.batches++
	for i := range 10 {
		payloads = append(payloads, fmt.Sprint(f.batches, ".", i))
	}
	f.broker.PublishAll(mosquitto.Message{Topic: "sensors/7/temp", QoS: 1}, payloads...)
	return payloads
}

func (f *fleet) count(payload string) int {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.runs[payload]
}

func (f *fleet) await(payloads []string, runs int) {
	for _, p := range payloads {
		waittest.Until(f.t, fmt.Sprintf("message %s has run %d times", p, runs), func() bool { return f.count(p) >= runs })
	}
}

// expectRuns checks how often new messages run. A second batch shows that the first has no duplicates left.
func (f *fleet) expectRuns(after string, want int) {
	payloads := f.publish()
	f.await(f.publish(), want)
	for _, p := range payloads {
		if got := f.count(p); got != want {
			f.t.Errorf("after %s, message %s ran %d times, want %d", after, p, got, want)
		}
	}
}
