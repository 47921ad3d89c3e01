// SPDX-License-Identifier: Apache-2.0

//go:build integration && history && unix

package compat_test

import (
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host/journal"
	"github.com/longshore-go/longshore/internal/testkit/postgres"
	"github.com/longshore-go/longshore/internal/testkit/servicetest"
	"github.com/longshore-go/longshore/internal/testkit/waittest"
	"github.com/longshore-go/longshore/pluginapi"
)

// earlierRelease is a release whose replicas must run beside today's.
type earlierRelease struct {
	name        string // its tag or commit
	queueSchema int
}

var earlierReleases = []earlierRelease{
	{name: "8c78b2cf", queueSchema: 5},
}

// rolloutFile is the service file of a replica whose journal and queue share a database. Its small prefetch
// window leaves messages for the other replica. Its retries wait until the test runs them.
const rolloutFile = `
journal: {postgres: %[1]q, service: shop}
endpoints:
  bus: {transport: postgres, settings: {url: %[1]q}}
subscriptions:
  - from: bus
    name: orders
    options: {group: shipping}
    http: {url: %[2]q}
    forward: {to: bus, name: shipped}
    window: {messages: 2}
    retry: local
    backoff: {first: 24h, max: 24h, jitter: 0}
`

func TestReplicaOfAnEarlierReleaseSharesTheJournalAndTheQueue(t *testing.T) {
	for _, release := range earlierReleases {
		t.Run(release.name, func(t *testing.T) {
			programs := buildRelease(t, release.name, "postgres")
			t.Run("rollout", func(t *testing.T) { checkRollout(t, release, programs) })
			t.Run("stored error", func(t *testing.T) { checkStoredError(t, programs) })
		})
	}
}

// Each round attempts all remaining orders once. Some succeed, and the others wait in the journal.
func checkRollout(t *testing.T, release earlierRelease, programs string) {
	const rounds, ordersPerRound = 4, 10
	url := postgres.New(t, "fsync=off").Database(t)
	handler := new(roundHandler)
	server := httptest.NewServer(handler)
	t.Cleanup(server.Close)

	// The previous release creates both schemas, and keeps running while today's build migrates them.
	previous := startReplica(t, programs, fmt.Sprintf(rolloutFile, url, server.URL+"/previous"))
	// The previous release holds leases during the migration, because the handler waits for both replicas.
	handler.startRound(1, 2)
	q := openQueue(t, url)
	var want []string
	for n := range rounds * ordersPerRound {
		want = append(want, fmt.Sprintf("order %02d for round %d", n, n%rounds+1))
	}
	publish := func(payloads []string) {
		_, err := q.pool.Exec(t.Context(), "SELECT longshore_queue.publish('orders', unnest($1::text[]))", payloads)
		check(t, err)
	}
	publish(want[:ordersPerRound])
	waittest.Until(t, "the previous release has leases", func() bool { return q.rows("SELECT count(lease) FROM longshore_queue.deliveries") != "(0)" })
	q.wantRows("SELECT max(version) FROM longshore_queue.migrations", fmt.Sprintf("(%d)", release.queueSchema))
	today := startReplica(t, bin, fmt.Sprintf(rolloutFile, url, server.URL+"/today"))
	q.wantRows("SELECT max(version) FROM longshore_queue.migrations", fmt.Sprintf("(%d)", len(migrationDigests(t))))
	admin := openPostgres(t, q.pool).Admin()
	awaitRound := func(round int) {
		waittest.Until(t, fmt.Sprint("round ", round, " has ended"), func() bool {
			entries, err := admin.List(t.Context(), retries, "", rounds*ordersPerRound)
			check(t, err)
			isDue := func(e journal.Entry) bool { return time.Until(e.Due) < time.Hour }
			return len(entries) == (rounds-round)*ordersPerRound && !slices.ContainsFunc(entries, isDue) &&
				q.rows("SELECT messages FROM longshore_queue.status WHERE topic = 'orders'") == "(0)"
		})
	}
	runRetries := func(round, replicas int) {
		handler.startRound(round, replicas)
		_, err := admin.RunNow(t.Context(), retries)
		check(t, err)
		awaitRound(round)
	}

	// Both replicas read the queue, and then both run retries.
	publish(want[ordersPerRound:])
	awaitRound(1)
	runRetries(2, 2)

	// Today's build stops, as in a rollback, and then the previous release stops. Each takes over the other's retries.
	check(t, today.Process.Stop())
	runRetries(3, 1)
	check(t, today.Start())
	check(t, previous.Process.Stop())
	runRetries(4, 1)

	q.wantRows("SELECT messages FROM longshore_queue.status WHERE topic = 'shipped'", fmt.Sprintf("(%d)", len(want)))
	shipped := q.join("shipped", "test")
	var got []string
	for range want {
		got = append(got, string(q.next(shipped).Message.Payload))
	}
	slices.Sort(got)
	servicetest.Expect(t, "shipped orders", got, want...)
}

// An earlier release must not mistake a retry's stored error for a header, and forward it.
func checkStoredError(t *testing.T, programs string) {
	url := postgres.New(t, "fsync=off").Database(t)
	q := openQueue(t, url)
	q.publish(order("order for round 1", "k"))
	sub := q.join("orders", "shipping")
	d := q.next(sub)
	sub.(pluginapi.IntakeStopper).StopIntake()
	q.settle(sub, pluginapi.Verdict{Handle: d.Handle, Kind: core.VerdictRequeue, LastError: "declined"})
	check(t, sub.Close(t.Context()))
	const withError = "SELECT topic FROM longshore_queue.messages WHERE 'declined' = ANY (headers)"
	q.wantRows(withError, "(orders)")

	handler := new(roundHandler)
	handler.startRound(1, 1)
	server := httptest.NewServer(handler)
	t.Cleanup(server.Close)
	startReplica(t, programs, fmt.Sprintf(rolloutFile, url, server.URL))
	waittest.Until(t, "the order is shipped", func() bool { return q.rows("SELECT topic FROM longshore_queue.messages") == "(shipped)" })
	q.wantRows(withError, "")
	wantSampleHeaders(t, q.next(q.join("shipped", "test")).Message.Headers)
}

// roundHandler echoes the orders of the current round, and fails the others. It responds only
// once every running replica has called it, so that no replica can finish a round alone.
type roundHandler struct {
	mu       sync.Mutex
	round    int
	replicas int
	callers  map[string]bool
	allCame  chan struct{}
}

func (h *roundHandler) startRound(round, replicas int) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.round = round
	h.replicas = replicas
	h.callers = make(map[string]bool)
	h.allCame = make(chan struct{})
}

func (h *roundHandler) arrive(replica string) (round int, allCame <-chan struct{}) {
	h.mu.Lock()
	defer h.mu.Unlock()
	isNew := !h.callers[replica]
	h.callers[replica] = true
	if isNew && len(h.callers) == h.replicas {
		close(h.allCame)
	}
	return h.round, h.allCame
}

func (h *roundHandler) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	payload, err := io.ReadAll(r.Body)
	round, allCame := h.arrive(r.URL.Path)
	select {
	case <-allCame:
	case <-r.Context().Done():
	}
	if err != nil || !strings.HasSuffix(string(payload), fmt.Sprint("round ", round)) {
		w.WriteHeader(http.StatusInternalServerError)
	}
	w.Write(payload)
}
