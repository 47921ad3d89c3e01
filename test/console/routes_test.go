// SPDX-License-Identifier: Apache-2.0

//go:build integration && unix

package console

import (
	"context"
	"errors"
	"net/http"
	"net/http/httptest"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/host/admin"
	"github.com/longshore-go/longshore/host/hosttest"
	"github.com/longshore-go/longshore/host/pgjournal"
	"github.com/longshore-go/longshore/internal/testkit/postgres"
	"github.com/longshore-go/longshore/internal/testkit/servicetest"
	transport "github.com/longshore-go/longshore/plugins/postgres"
	"github.com/longshore-go/longshore/plugins/postgres/settings"
)

const (
	// failedMessages is how many messages wait on each route of routes.mjs.
	failedMessages = 40
	// goodMessages keeps the share of failures so low that it is no problem, which would hide a false all-clear.
	goodMessages = 500
)

// routeLab serves the consoles of several services, each under its own path.
type routeLab struct {
	*testing.T
	mux     *http.ServeMux
	traffic sync.WaitGroup
}

// TestFirstPageOnEveryRetryRoute runs routes.mjs against services in which failed messages wait, while
// one handler is running and good messages keep arriving.
func TestFirstPageOnEveryRetryRoute(t *testing.T) {
	t.Parallel()
	l := &routeLab{T: t, mux: http.NewServeMux()}
	l.startInMemory("journal", servicetest.New(t), hosttest.Kafka(), core.RetryLocal)
	l.startInMemory("memory", servicetest.NewLossy(t), hosttest.Kafka(), core.RetryLocal, host.LocalRetries())
	l.startInMemory("nack", servicetest.New(t), hosttest.NATS(), core.RetryNack)
	l.startInMemory("copy", servicetest.New(t), hosttest.Queue(), core.RetryCopy, host.RetryTo(core.Destination{Endpoint: "in", Name: "orders"}))
	l.startInMemory("ack-timeout", servicetest.NewLossy(t), hosttest.Lease(), core.RetryTimeout)
	l.startReplicas()
	t.Cleanup(l.traffic.Wait)
	server := httptest.NewServer(l.mux)
	defer server.Close()
	runBrowser(t.Context(), t, "routes.mjs", server.URL+"/#token="+fullToken)
}

// handler returns the handler of one subscription. Each "running" message runs until the next one starts, so
// that a handler is always running, but none is slow enough to be a problem.
func (l *routeLab) handler(route core.RetryKind) host.Handler[[]byte] {
	var endRunning atomic.Pointer[context.CancelFunc]
	return func(_ context.Context, m *host.Message[[]byte]) error {
		err := errors.New("bank is busy")
		switch {
		case string(m.Value) == "good":
			return nil
		case string(m.Value) == "running":
			running, end := context.WithCancel(l.Context())
			defer end()
			if endPrevious := endRunning.Swap(&end); endPrevious != nil {
				(*endPrevious)()
			}
			<-running.Done()
			return nil
		case route == core.RetryTimeout: // the broker chooses the delay
			return err
		}
		return host.RetryAfter(time.Hour, err)
	}
}

// feed sends the failing messages, and then ones that succeed until the test ends.
func (l *routeLab) feed(send func(payload string, n int)) {
	send("bad", failedMessages)
	send("good", goodMessages)
	l.traffic.Go(func() {
		for ticks := time.Tick(100 * time.Millisecond); l.Context().Err() == nil; <-ticks {
			send("running", 1)
		}
	})
}

func (l *routeLab) serve(name string, s *servicetest.Service, o admin.Options) {
	o.Token, o.Logger = fullToken, s.Log.Logger()
	handler, err := admin.New(s.Host, o)
	must(l.T, err)
	l.mux.Handle("/"+name+"/", http.StripPrefix("/"+name, handler))
}

func (l *routeLab) startInMemory(name string, s *servicetest.Service, source core.Capabilities, route core.RetryKind, rules ...host.Rule) {
	broker := hosttest.NewBroker()
	orders := s.Endpoint("in", broker.Plugin(source), nil).Subscription("orders")
	host.Handle(orders, l.handler(route), append(rules, host.Workers(2), host.AllowReordering())...)
	s.ExpectRoute(route)
	s.Start()
	l.feed(func(payload string, n int) {
		broker.Deliver("orders", slices.Repeat([]hosttest.Message{hosttest.Text(payload)}, n)...)
	})
	s.Eventually(name+" has failed messages and a running handler", func() bool {
		c := s.Health().Endpoints[0].Subscriptions[0].Counters
		return c.Received > failedMessages && c.InWork > 0
	})
	l.serve(name, s, admin.Options{})
}

// startReplicas starts two replicas on PostgreSQL. Only the first runs the subscriptions with failed messages.
func (l *routeLab) startReplicas() {
	url := postgres.New(l.T, "fsync=off").Database(l.T)
	pool := postgres.Pool(l.T, url)
	start := func(name string, subscriptions map[string][]host.Rule) {
		j, err := pgjournal.Open(l.Context(), pool, "shop")
		must(l.T, err)
		l.Cleanup(func() { j.Close(context.Background()) })
		s := servicetest.New(l.T, host.WithJournal(j), host.WithDefaults(host.Workers(2)))
		db := s.Endpoint("db", host.Plugin{InProcess: transport.New()}, settings.Settings{URL: core.NewSecret(url)})
		for topic, rules := range subscriptions {
			host.Handle(db.Subscription(topic, host.Options(settings.SubscribeOptions{Group: "shipping"})), l.handler(core.RetryNack), rules...)
		}
		s.Start()
		l.serve(name, s, admin.Options{Inspector: j.Admin()})
	}
	start("queue", map[string][]host.Rule{"orders": nil, "payments": {host.LocalRetries()}})
	start("other-replica", map[string][]host.Rule{"mail": nil})
	l.feed(func(payload string, n int) {
		const publish = "SELECT longshore_queue.publish(topic, $1::text) FROM unnest(ARRAY['orders', 'payments']) topic, generate_series(1, $2::int)"
		if _, err := pool.Exec(context.Background(), publish, payload, n); err != nil {
			l.Error(err)
		}
	})
}
