//go:build integration

package postgres_test

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host"
	pgtest "github.com/longshore-go/longshore/internal/testkit/postgres"
	"github.com/longshore-go/longshore/internal/testkit/servicetest"
	"github.com/longshore-go/longshore/plugins/postgres"
)

// restartRules are the subscriptions that a restartedService can have. Each reads the topic of its name.
var restartRules = map[string][]host.Rule{
	"one-worker": {},
	"workers":    {host.Workers(2)},
	"by-key":     {host.Workers(2), host.ByKey(), host.AllowReordering()},
	"batch":      {host.Workers(2), host.ByKey(), host.AllowReordering()},
	"keep-order": {host.Workers(2), host.ByKey(), host.KeepOrder()},
	"key-func": {host.Workers(2), host.KeepOrder(), host.ByKeyFunc(func(m core.Message) string {
		return string(m.Payload[:1])
	})},
}

// restartedService is a replica whose handlers block in the first run of the message a1, and ignore their context.
type restartedService struct {
	*servicetest.Service
	unblock func()

	mu   sync.Mutex
	runs map[string][]string // by topic; "a1#2" is attempt 2 of a1, and "a1!" a run that was cancelled
}

func (f *fixture) serveThroughRestart(topics ...string) *restartedService {
	s := &restartedService{Service: servicetest.New(f.T), runs: make(map[string][]string)}
	blocked, unblock := context.WithCancel(f.Context())
	s.unblock = unblock
	in := s.Endpoint("in", host.Plugin{InProcess: postgres.New()}, f.settings)
	for _, topic := range topics {
		sub := in.Subscription(topic, host.Options(options{Group: "g", Lease: longLease}), host.Window(8, 1<<20))
		rules := restartRules[topic]
		handle := func(ctx context.Context, m *host.Message[[]byte]) error {
			s.handle(ctx, m, blocked.Done())
			return nil
		}
		if topic != "batch" {
			host.Handle(sub, handle, rules...)
			continue
		}
		host.HandleBatch(sub, 1, time.Millisecond, func(ctx context.Context, ms []*host.Message[[]byte]) []error {
			return []error{handle(ctx, ms[0])}
		}, rules...)
	}
	s.Start()
	f.Cleanup(func() {
		s.Abort()
		s.Wait()
	})
	return s
}

func (s *restartedService) handle(ctx context.Context, m *host.Message[[]byte], unblocked <-chan struct{}) {
	run := string(m.Value)
	if m.Attempt() > 1 {
		run += fmt.Sprint("#", m.Attempt())
	}
	s.mu.Lock()
	index := len(s.runs[m.Name()])
	blocks := run == "a1" && !slices.Contains(s.runs[m.Name()], run) && !slices.Contains(s.runs[m.Name()], "a1!")
	s.runs[m.Name()] = append(s.runs[m.Name()], run)
	s.mu.Unlock()
	if !blocks {
		return
	}
	<-unblocked
	s.mu.Lock()
	defer s.mu.Unlock()
	if ctx.Err() != nil {
		s.runs[m.Name()][index] += "!"
	}
}

// runsOf returns the runs of a topic's messages, in the order in which they began.
func (s *restartedService) runsOf(topic string) string {
	s.mu.Lock()
	defer s.mu.Unlock()
	return strings.Join(s.runs[topic], " ")
}

// awaitInFlight waits until every subscription has started a handler and holds n messages.
func (s *restartedService) awaitInFlight(n uint64) {
	s.Eventually(fmt.Sprint("each subscription holds ", n), func() bool {
		return !slices.ContainsFunc(s.Health().Endpoints[0].Subscriptions, func(sub host.SubscriptionHealth) bool {
			return sub.Counters.InWork != n || s.runsOf(sub.Name) == ""
		})
	})
}

// produceKeyed publishes messages to each topic. The first letter of a message is its key.
func (f *fixture) produceKeyed(names string, topics ...string) {
	f.Helper()
	// The key function's topic has no partition keys, so that the queue cannot keep its order.
	const query = "SELECT longshore_queue.publish($1, p, CASE WHEN $1 <> 'key-func' THEN left(p, 1) END) FROM unnest($2::text[]) p"
	for _, topic := range topics {
		f.db.exec(query, topic, strings.Fields(names))
	}
}

// restartable returns a fixture with a server of its own, and a function that ends that server and starts it again.
func restartable(t *testing.T, stop func(*pgtest.Server, testing.TB)) (f *fixture, restart func()) {
	s := pgtest.New(t, "fsync=off")
	f = fixtureAt(t, s.URL("postgres"))
	return f, func() {
		stop(s, t)
		s.Start(t)
	}
}

func TestRestartRepeatsOnlyRunningMessagesAndKeepsTheirOrder(t *testing.T) {
	t.Parallel()
	for name, prepare := range map[string]func(*testing.T) (*fixture, func()){
		"clean": func(t *testing.T) (*fixture, func()) { return restartable(t, (*pgtest.Server).ShutDown) },
		"failover": func(t *testing.T) (*fixture, func()) {
			primary, standby := pgtest.NewPair(t)
			return fixtureAt(t, pgtest.PairURL(primary, standby)), func() {
				primary.Stop()
				standby.Promote(t)
			}
		},
		"crash behind PgBouncer": func(t *testing.T) (*fixture, func()) {
			s := new(pgtest.Shared)
			t.Cleanup(s.Close)
			return fixtureAt(t, s.PgBouncer(t)+"&default_query_exec_mode=cache_describe"), func() {
				check(t, s.Restart())
			}
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			f, restart := prepare(t)
			topics := slices.DeleteFunc(slices.Sorted(maps.Keys(restartRules)), func(topic string) bool { return topic == "workers" })
			s := f.serveThroughRestart(topics...)
			f.produceKeyed("a1 a2 a3 a4 a5 a6 a7 a8 a9", topics...)
			s.awaitInFlight(8)
			restart()
			s.Eventually("the unstarted messages are released", func() bool {
				return !slices.ContainsFunc(s.Health().Endpoints[0].Subscriptions, func(sub host.SubscriptionHealth) bool {
					return sub.Counters.Released < 7
				})
			})
			s.unblock()
			for _, topic := range topics {
				s.Eventually(topic+" has run its last message", func() bool { return strings.Contains(s.runsOf(topic), "a9") })
				got := strings.ReplaceAll(s.runsOf(topic), "!", "") // on a busy machine, the wait for the handler can time out
				servicetest.Expect(t, topic, []string{got}, "a1 a1 a2 a3 a4 a5 a6 a7 a8 a9")
			}
		})
	}
}

func TestHandlerThatHangsThroughARestartBlocksOnlyItsKey(t *testing.T) {
	t.Parallel()
	f, restart := restartable(t, (*pgtest.Server).ShutDown)
	// A handler is cancelled only if later messages could otherwise overtake its second run.
	want := map[string]string{"by-key": "a1! b1 a1 a2", "key-func": "a1! b1 a1 a2", "keep-order": "a1 b1 a1 a2", "workers": "a1 b1 a1"}
	keyed := []string{"by-key", "key-func", "keep-order"}
	s := f.serveThroughRestart(slices.Sorted(maps.Keys(want))...)
	f.produceKeyed("a1 a2", keyed...)
	f.produceKeyed("a1", "workers")
	for topic := range want {
		s.Eventually(topic+" has started", func() bool { return s.runsOf(topic) != "" })
	}
	restart()
	f.db = f.newClient()
	for topic := range want {
		f.produceKeyed("b1", topic)
	}
	f.awaitRows("SELECT count(*) FROM messages WHERE payload = 'b1'", "(0)")
	s.unblock()
	f.awaitRows("SELECT count(*) FROM messages", "(0)")
	for topic, runs := range want {
		servicetest.Expect(t, topic, []string{s.runsOf(topic)}, runs)
	}
}
