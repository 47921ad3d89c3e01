// SPDX-License-Identifier: Apache-2.0

//go:build integration

package pulsar_test

import (
	"fmt"
	"slices"
	"strconv"
	"sync"
	"testing"
	"time"

	lib "github.com/apache/pulsar-client-go/pulsar"

	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/internal/testkit/servicetest"
	"github.com/longshore-go/longshore/internal/testkit/waittest"
	"github.com/longshore-go/longshore/plugins/pulsar/settings"
)

// These tests check the claims in docs/reference/scaling.md. Several hosts share one subscription, each
// with its own plugin process.

// runLog records, in order, which host handled each message.
type runLog struct {
	mu   sync.Mutex
	runs []hostRun
}

type hostRun struct {
	host    int
	topic   string
	key     string
	payload string
	attempt uint64
}

func (h *runLog) add(by int, m *host.Message[[]byte]) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.runs = append(h.runs, hostRun{by, m.Name(), m.Header("partition-key"), string(m.Value), m.Attempt()})
}

func (h *runLog) all() []hostRun {
	h.mu.Lock()
	defer h.mu.Unlock()
	return slices.Clone(h.runs)
}

// startHosts starts n hosts on the test's topic "t". If handle is nil, their handlers ack every message.
func startHosts(t *testing.T, n int, o settings.SubscribeOptions, handle func(by int, m *host.Message[[]byte]) error, rules ...host.Rule) ([]*service, *runLog) {
	t.Helper()
	h := &runLog{}
	var all []*service
	for by := range n {
		s := newService(t, serviceOptions{})
		s.Handle(s.subscription("t", o), func(m *host.Message[[]byte]) error {
			h.add(by, m)
			if handle == nil {
				return nil
			}
			return handle(by, m)
		}, rules...)
		s.Start()
		all = append(all, s)
	}
	t.Cleanup(func() { endAll(all...) })
	return all, h
}

// endAll shuts down the hosts, without checking their handler runs.
func endAll(all ...*service) {
	for _, s := range all {
		s.Cancel()
		s.ExpectCleanExit()
	}
}

// await waits until the hosts have run their handlers n times in total, and returns all those runs.
func (h *runLog) await(s *service, n int) []hostRun {
	s.t.Helper()
	s.Eventually(fmt.Sprintf("%d runs", n), func() bool { return len(h.all()) >= n })
	return h.all()
}

// runsPerHost counts the runs of each host.
func runsPerHost(runs []hostRun, hosts int) []int {
	counts := make([]int, hosts)
	for _, r := range runs {
		counts[r.host]++
	}
	return counts
}

// expectEachOnce checks that n distinct payloads were handled, each exactly once.
func expectEachOnce(t *testing.T, runs []hostRun, n int) {
	t.Helper()
	seen := map[string]int{}
	for _, r := range runs {
		seen[r.payload]++
	}
	for p, times := range seen {
		if times != 1 {
			t.Errorf("%s was handled %d times", p, times)
		}
	}
	if len(seen) != n {
		t.Errorf("%d messages were handled, want %d", len(seen), n)
	}
}

// numbered returns n messages with the payloads 0 to n-1. Keys are assigned round-robin.
func numbered(n int, keys ...string) (ms []*lib.ProducerMessage) {
	for i := range n {
		m := &lib.ProducerMessage{Payload: []byte(strconv.Itoa(i))}
		if len(keys) > 0 {
			m.Key = keys[i%len(keys)]
		}
		ms = append(ms, m)
	}
	return ms
}

// On a shared subscription, each message goes to one host and every host gets some. A failing message's
// attempts are counted across hosts.
func TestThreeHostsShareMessages(t *testing.T) {
	t.Parallel()
	const n = 90
	failing := func(_ int, m *host.Message[[]byte]) error {
		if string(m.Value) == "7" && m.Attempt() < 3 {
			return host.Retry(nil)
		}
		return nil
	}
	all, h := startHosts(t, 3, settings.SubscribeOptions{}, failing, host.Workers(4), servicetest.QuickBackoff())
	all[0].put("t", numbered(n)...)
	runs := h.await(all[0], n+2)
	all[0].awaitBacklog(0)
	var attempts []uint64
	runs = slices.DeleteFunc(runs, func(r hostRun) bool {
		if r.payload == "7" {
			attempts = append(attempts, r.attempt)
		}
		return r.payload == "7"
	})
	expectEachOnce(t, runs, n-1)
	if !slices.Equal(attempts, []uint64{1, 2, 3}) {
		t.Errorf("the failing message had attempts %v, want 1, 2 and 3", attempts)
	}
	for i, got := range runsPerHost(runs, 3) {
		if got == 0 {
			t.Errorf("host %d got nothing: %v", i, runsPerHost(runs, 3))
		}
	}
}

// On a key_shared subscription, all messages of a key go to one host, in order. Keys are spread over the hosts.
func TestThreeHostsKeepTheOrderOfKeys(t *testing.T) {
	t.Parallel()
	const n = 100
	var keys []string
	for i := range 20 {
		keys = append(keys, fmt.Sprint("ship ", i))
	}
	all, h := startHosts(t, 3, settings.SubscribeOptions{Type: settings.TypeKeyShared}, nil, host.Workers(4), host.ByKey(), host.AllowReordering())
	all[0].put("t", numbered(n, keys...)...)
	runs := h.await(all[0], n)
	all[0].awaitBacklog(0)
	expectEachOnce(t, runs, n)
	last, at := map[string]int{}, map[string]int{}
	for _, r := range runs {
		number, _ := strconv.Atoi(r.payload)
		if was, ok := last[r.key]; ok && number < was {
			t.Errorf("key %s: message %d was handled after %d", r.key, number, was)
		}
		if was, ok := at[r.key]; ok && was != r.host {
			t.Errorf("key %s was handled by hosts %d and %d", r.key, was, r.host)
		}
		last[r.key], at[r.key] = number, r.host
	}
	busy := 0
	for _, got := range runsPerHost(runs, 3) {
		if got > 0 {
			busy++
		}
	}
	if busy < 2 {
		t.Errorf("20 keys were handled by %d hosts, want at least 2: %v", busy, runsPerHost(runs, 3))
	}
}

// On a failover subscription, one host reads each partition. With three hosts and two partitions, one host
// is on standby. When a host leaves, the others take over and no message is lost.
func TestThreeHostsTakeOverPartitions(t *testing.T) {
	t.Parallel()
	const n = 40
	s := newService(t, serviceOptions{})
	s.b.CreatePartitioned(s.topic("t"), 2)
	all, h := startHosts(t, 3, settings.SubscribeOptions{Type: settings.TypeFailover}, nil)
	all[0].put("t", numbered(n, "a", "b", "c", "d")...)
	runs := h.await(all[0], n)
	expectEachOnce(t, runs, n)
	at := map[string]int{}
	for _, r := range runs {
		if was, ok := at[r.key]; ok && was != r.host {
			t.Errorf("key %s was handled by hosts %d and %d", r.key, was, r.host)
		}
		at[r.key] = r.host
	}
	counts := runsPerHost(runs, 3)
	if idle := slices.Index(counts, 0); idle < 0 {
		t.Errorf("runs per host = %v, want one idle host", counts)
	}
	busiest := slices.Index(counts, slices.Max(counts))
	for i := range 2 {
		s.b.AwaitBacklog(s.topic(fmt.Sprint("t-partition-", i)), sub, 0)
	}
	endAll(all[busiest])
	rest := all[(busiest+1)%3]
	rest.put("t", numbered(n, "a", "b", "c", "d")...)
	for _, r := range h.await(rest, 2*n)[n:] {
		if r.host == busiest {
			t.Fatalf("%s was handled by the host that has left", r.payload)
		}
	}
}

// While a handler is blocked, the unacked messages are limited to the window, the receiver queue, and a
// small buffer between the two.
func TestWindowAndReceiverQueueBoundUnackedMessages(t *testing.T) {
	t.Parallel()
	for name, tt := range map[string]struct {
		window, queue, n int
		most             int64
	}{
		"small": {50, 100, 600, 500}, "one": {1, 1, 30, 10},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			release := make(chan struct{})
			s := newService(t, serviceOptions{})
			s.Handle(s.subscription("t", settings.SubscribeOptions{ReceiverQueue: tt.queue}, host.Window(tt.window, 0)), func(*host.Message[[]byte]) error {
				<-release
				return nil
			})
			s.Start()
			s.put("t", numbered(tt.n)...)
			var unacked, last int64 = 0, -1
			s.Eventually("no more is read", func() bool {
				unacked, last = s.b.Stats(s.topic("t")).Subscriptions[sub].Unacked, unacked
				return unacked == last && unacked > int64(tt.window)
			})
			if unacked > tt.most {
				t.Errorf("%d messages are unacked, want %d at most", unacked, tt.most)
			}
			close(release)
			s.awaitBacklog(0)
			endAll(s)
		})
	}
}

// The broker keeps redelivery counts only in memory, so unloading a topic or restarting resets them.
func TestUnloadResetsCounts(t *testing.T) {
	t.Parallel()
	held, release := make(chan struct{}), make(chan struct{})
	all, h := startHosts(t, 1, settings.SubscribeOptions{}, func(_ int, m *host.Message[[]byte]) error {
		select {
		case <-held:
			return nil // this is the redelivery after the unload
		default:
		}
		if m.Attempt() < 3 {
			return host.Retry(nil)
		}
		close(held)
		<-release
		return nil
	}, host.Workers(2), servicetest.QuickBackoff())
	s := all[0]
	s.put("t", numbered(1)...)
	waittest.Receive(t, held)
	s.b.Unload(s.topic("t"))
	var attempts []uint64
	for _, r := range h.await(s, 4) {
		attempts = append(attempts, r.attempt)
	}
	close(release)
	s.awaitBacklog(0)
	if !slices.Equal(attempts, []uint64{1, 2, 3, 1}) {
		t.Errorf("attempts = %v, want 1, 2, 3, 1", attempts)
	}
}

func TestSlowConsumerSharesItsPrefetchedBacklog(t *testing.T) {
	t.Parallel()
	const backlog = 100
	h, joined := &runLog{}, make(chan struct{})
	start := func(id int) *service {
		s := newService(t, serviceOptions{})
		s.Handle(s.subscription("t", settings.SubscribeOptions{}), func(m *host.Message[[]byte]) error {
			<-joined
			time.Sleep(100 * time.Millisecond) // simulate slow work
			h.add(id, m)
			return nil
		})
		s.Start()
		return s
	}
	first := start(0)
	first.put("t", numbered(backlog)...)
	first.Eventually("the first host has prefetched everything", func() bool {
		return first.b.Stats(first.topic("t")).Subscriptions[sub].Unacked == backlog
	})
	second := start(1)
	close(joined)
	first.awaitBacklog(0)
	endAll(first, second)
	expectEachOnce(t, h.all(), backlog)
	shares := runsPerHost(h.all(), 2)
	t.Logf("shares: %v", shares)
	if slices.Min(shares) < 2 {
		t.Errorf("the hosts handled %v messages, want a share for each", shares)
	}
}

// A third host joins a key_shared subscription after 30% of the messages, and one leaves after 60%.
// Every message is handled, and each key's first attempts are in order. Only the one retried message runs twice.
func TestKeySharedWhileScaling(t *testing.T) {
	t.Parallel()
	const keys, each = 10, 40
	const n, late = keys * each, "key 7 number 9"
	h := &runLog{}
	join := func(by int) *service {
		s := newService(t, serviceOptions{})
		s.Handle(s.subscription("t", settings.SubscribeOptions{Type: settings.TypeKeyShared}), func(m *host.Message[[]byte]) error {
			h.add(by, m)
			time.Sleep(2 * time.Millisecond) // simulate work, so that messages are in flight when hosts join and leave
			if string(m.Value) == late && m.Attempt() == 1 {
				return host.RetryAfter(300*time.Millisecond, nil)
			}
			return nil
		}, host.Workers(4), host.ByKey(), host.AllowReordering())
		s.Start()
		t.Cleanup(func() { endAll(s) })
		return s
	}
	first, leaver := join(0), join(1)
	var ms []*lib.ProducerMessage
	for i := range n {
		key := fmt.Sprint("key ", i%keys)
		ms = append(ms, &lib.ProducerMessage{Key: key, Payload: []byte(fmt.Sprint(key, " number ", i/keys))})
	}
	first.put("t", ms[:n*3/10]...)
	h.await(first, n*3/10)
	join(2)
	h.await(first, n*3/10+1) // wait for the retry; if its host left first, attempt 1 would run again
	first.put("t", ms[n*3/10:n*6/10]...)
	first.put("t", ms[n*6/10:]...)
	h.await(first, n*6/10)
	leaver.Cancel()
	leaver.ExpectCleanExit()
	first.awaitBacklog(0)
	runs := h.all()
	seen, next, at := map[string]int{}, map[string]int{}, map[int]bool{}
	for i, r := range runs {
		at[r.host] = true
		seen[r.payload]++
		if seen[r.payload] > 1 {
			if r.payload != late {
				t.Errorf("run %d: %s is handled again, by host %d, attempt %d", i, r.payload, r.host, r.attempt)
			}
			continue
		}
		number, _ := strconv.Atoi(r.payload[len(r.key)+len(" number "):])
		if number != next[r.key] {
			t.Errorf("run %d: %s is handled by host %d, want number %d", i, r.payload, r.host, next[r.key])
		}
		next[r.key] = number + 1
	}
	if len(seen) != n || seen[late] != 2 || len(at) != 3 {
		t.Errorf("%d messages were handled, want %d; the retried one ran %d times; hosts used: %v", len(seen), n, seen[late], at)
	}
}
