// SPDX-License-Identifier: Apache-2.0

//go:build integration && long && unix

package e2e

import (
	"cmp"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	lib "github.com/apache/pulsar-client-go/pulsar"

	"github.com/longshore-go/longshore/internal/testkit/pulsarbroker"
	"github.com/longshore-go/longshore/plugins/pulsar/settings"
)

// pulsarStormSize sets the number of messages and of each kind of disruption.
type pulsarStormSize struct {
	messages    int
	brokerStops int // graceful restarts, with SIGTERM
	brokerKills int // crashes, with SIGKILL
	pluginKills int
}

// The sizes for a normal test run and for make soak-pulsar.
var (
	pulsarShortStorm = pulsarStormSize{800, 1, 1, 2}
	pulsarSoakStorm  = pulsarStormSize{100_000, 2, 3, 20}
)

const (
	stormTopic       = "public/default/t"
	stormDead        = "public/default/q"
	stormMaxAttempts = 3
	stormHosts       = 3
)

// pulsarStorm is a stress test in which three host processes share one subscription.
// While messages flow, it kills their plugins and restarts the broker.
type pulsarStorm struct {
	t      *testing.T
	size   pulsarStormSize
	rand   *rand.Rand
	b      *pulsarbroker.Broker
	url    string // the URL that the hosts connect to; if empty, the broker's own
	peer   *pulsarPeer
	hosts  []*process
	script func(i int) string // returns the handler's steps for message i; see scriptHeader

	finished    atomic.Int64 // the number of messages that were acked or have used their last attempt
	disruptions atomic.Int64 // disruptions so far
	readers     sync.WaitGroup
	mu          sync.Mutex
	runs        map[pulsarRun]int
	done        []bool
	duplicates  []int // duplicate runs, indexed by the number of disruptions before them
	overLimit   int   // the number of handler runs beyond the attempt limit
	memoryMiB   []int // samples of the first plugin's resident memory
}

// pulsarRun identifies a handler run. A run occurs more than once only after a disruption.
type pulsarRun struct {
	message int
	attempt uint64
}

func newPulsarStorm(t *testing.T, w pulsarStormSize, kind string, script func(i int) string) *pulsarStorm {
	t.Helper()
	seed, b := uint64(1), pulsarShared.Broker(t)
	if *soak {
		seed = rand.Uint64()
	}
	t.Cleanup(func() { // clean up, because the next test run uses the same topic names
		b.Delete(stormTopic)
		b.Delete(stormDead)
	})
	t.Logf("%+v, seed %d", w, seed)
	x := &pulsarStorm{
		t: t, size: w, rand: rand.New(rand.NewPCG(seed, 0)), script: script, b: b,
		runs: map[pulsarRun]int{}, done: make([]bool, w.messages), duplicates: make([]int, 1+w.brokerStops+w.brokerKills+w.pluginKills),
	}
	x.peer = newPulsarPeer(t, x.b)
	for range stormHosts {
		x.startHost(kind)
	}
	return x
}

// startHost starts another host and records its handler runs.
func (x *pulsarStorm) startHost(kind string) {
	x.t.Helper()
	endpoint := pulsarEndpoint(x.t, x.b)
	endpoint.Settings = map[string]any{"url": cmp.Or(x.url, x.b.URL()), "default_subscription": pulsarSub}
	p := startChild(x.t, childConfig{
		Endpoints: []childEndpoint{endpoint}, Crashes: 1000,
		Subscriptions: []childSubscription{{
			From: "in", Name: stormTopic, MaxAttempts: stormMaxAttempts, Dead: stormDead, Options: fromEarliest(kind),
			Workers: 16, ByKey: kind == settings.TypeKeyShared, Takes: 10 * time.Millisecond,
		}},
	}, nil)
	p.next("ready")
	x.hosts = append(x.hosts, p)
	x.readers.Go(func() {
		for e := range p.events {
			if e.Kind == "run" {
				x.recordRun(e)
			}
		}
	})
}

// recordRun counts a handler run.
func (x *pulsarStorm) recordRun(e event) {
	i, err := strconv.Atoi(e.Payload)
	if err != nil {
		x.t.Errorf("got the payload %q, want a number", e.Payload)
		return
	}
	x.mu.Lock()
	defer x.mu.Unlock()
	r := pulsarRun{i, e.Attempt}
	x.runs[r]++
	if x.runs[r] > 1 {
		event := x.disruptions.Load()
		x.duplicates[event]++
		if event == 0 {
			x.t.Logf("message %d (%s) repeated attempt %d before any disruption", i, x.script(i), e.Attempt)
		}
	}
	if e.Attempt > stormMaxAttempts {
		x.overLimit++
	}
	if !x.done[i] && (e.Attempt >= stormMaxAttempts || scriptStep(x.script(i), e.Attempt) == "ack") {
		x.done[i] = true
		x.finished.Add(1)
	}
}

// run publishes all messages, with the disruptions in random order between them.
func (x *pulsarStorm) run() {
	x.t.Helper()
	began := time.Now()
	events := slices.Concat(slices.Repeat([]func(){x.restartBroker}, x.size.brokerStops), slices.Repeat([]func(){x.crashBroker}, x.size.brokerKills), slices.Repeat([]func(){x.killPlugin}, x.size.pluginKills))
	x.rand.Shuffle(len(events), func(i, j int) { events[i], events[j] = events[j], events[i] })
	step := x.size.messages / len(x.duplicates)
	for i, e := range events {
		x.feed(i*step, (i+1)*step, i%2 == 0)
		x.awaitFinished(i*step + step/4)
		if i%5 == 0 {
			x.memoryMiB = append(x.memoryMiB, x.pluginMemory())
		}
		x.disruptions.Add(1)
		e()
	}
	x.feed(len(events)*step, x.size.messages, false)
	x.awaitEmptyBacklog()
	x.memoryMiB = append(x.memoryMiB, x.pluginMemory())
	x.t.Logf("%d messages, %v; a plugin that was never killed has %v MiB", x.size.messages, time.Since(began).Round(100*time.Millisecond), x.memoryMiB)
}

// pluginMemory returns the resident memory of the first host's plugin in MiB, or 0 if
// it is unknown.
func (x *pulsarStorm) pluginMemory() int {
	text, err := os.ReadFile(fmt.Sprintf("/proc/%d/status", x.hosts[0].plugins()["in"]))
	if err != nil {
		return 0
	}
	var kib int
	if _, rest, ok := strings.Cut(string(text), "VmRSS:"); ok {
		_, _ = fmt.Sscan(rest, &kib) // kib stays 0 on error
	}
	return kib >> 10
}

// feed publishes the messages in a range, singly or batched by key.
func (x *pulsarStorm) feed(from, to int, batches bool) {
	x.t.Helper()
	var ms []*lib.ProducerMessage
	for i := from; i < to; i++ {
		ms = append(ms, &lib.ProducerMessage{
			Payload: []byte(strconv.Itoa(i)), Key: strconv.Itoa(i % 50), Properties: map[string]string{scriptHeader: x.script(i)},
		})
	}
	x.peer.put(lib.ProducerOptions{Topic: stormTopic, DisableBatching: !batches, BatcherBuilderType: lib.KeyBasedBatchBuilder}, ms...)
}

// awaitFinished waits until n messages are finished or the backlog is empty.
func (x *pulsarStorm) awaitFinished(n int) {
	x.t.Helper()
	x.awaitProgress(func() bool { return x.finished.Load() >= int64(n) })
}

// awaitEmptyBacklog waits until the backlog is empty.
func (x *pulsarStorm) awaitEmptyBacklog() {
	x.t.Helper()
	x.awaitProgress(func() bool { return false })
}

// awaitProgress waits until ok returns true or the backlog is empty. It times out only
// if the backlog stops changing.
func (x *pulsarStorm) awaitProgress(ok func() bool) {
	x.t.Helper()
	for last := int64(-1); last != 0 && !ok(); {
		before := last
		x.b.Await(stormTopic, "the backlog changes", func(s pulsarbroker.Stats) bool {
			last = s.Subscriptions[pulsarSub].Backlog
			return last != before || ok()
		})
	}
}

// restartBroker stops the broker with SIGTERM and starts it again.
func (x *pulsarStorm) restartBroker() {
	x.t.Helper()
	x.b.Stop()
	x.b.Start()
}

// crashBroker kills the broker and starts it again.
func (x *pulsarStorm) crashBroker() {
	x.t.Helper()
	x.b.Kill()
	x.b.Start()
}

// killPlugin kills a random plugin. It spares the first host's plugin, whose memory use is being measured.
func (x *pulsarStorm) killPlugin() {
	x.t.Helper()
	pid := x.hosts[1+x.rand.IntN(len(x.hosts)-1)].plugins()["in"]
	if pid == 0 {
		x.t.Fatal("the host has not logged its plugin")
	}
	if err := syscall.Kill(pid, syscall.SIGKILL); err != nil && !errors.Is(err, syscall.ESRCH) { // the previous disruption may have just killed it
		x.t.Fatal(err)
	}
}

// checkResults stops the hosts, and checks that each message was acked or
// dead-lettered. It logs the duplicate runs and dead letters.
func (x *pulsarStorm) checkResults() {
	x.t.Helper()
	for _, p := range x.hosts {
		p.signal(syscall.SIGTERM)
	}
	for _, p := range x.hosts {
		if status := p.status(); status != 0 {
			x.t.Errorf("a host ends with status %d", status)
		}
	}
	x.readers.Wait()
	dead := x.peer.read(stormDead)
	x.mu.Lock()
	defer x.mu.Unlock()
	lost, letters, twice, wrong := 0, 0, 0, 0
	for i := range x.done {
		n := dead[strconv.Itoa(i)]
		fails := x.script(i) == "retry"
		if n == 0 && (fails || !x.done[i]) {
			lost++
			if lost <= 20 {
				x.t.Errorf("message %d (%s) is lost; runs of attempts 1 to 4: %d %d %d %d", i, x.script(i), x.runs[pulsarRun{i, 1}], x.runs[pulsarRun{i, 2}], x.runs[pulsarRun{i, 3}], x.runs[pulsarRun{i, 4}])
			}
		}
		if n > 0 && !fails {
			wrong++
		}
		if fails {
			letters++
			twice += max(n-1, 0)
		}
	}
	duplicates, worst := 0, 0
	for _, n := range x.duplicates {
		duplicates, worst = duplicates+n, max(worst, n)
	}
	x.t.Logf("%d broker restarts, %d broker kills, %d plugin kills: %d lost; %d duplicate runs, at most %d after one disruption %v, %d over the attempt limit; %d dead letters, %d duplicates, and %d due to their batch's delivery count",
		x.size.brokerStops, x.size.brokerKills, x.size.pluginKills, lost, duplicates, worst, x.duplicates, x.overLimit, letters, twice, wrong)
	if lost > 0 || x.duplicates[0] > 0 {
		x.t.Errorf("got %d lost messages and %d duplicate runs before the first disruption, want none", lost, x.duplicates[0])
	}
}

// mixedScript makes some messages fail once, some retry after a delay, and some always
// fail.
func mixedScript(i int) string {
	switch {
	case i%50 == 7:
		return "retry"
	case i%10 == 3:
		return "retry;ack"
	case i%100 == 9:
		return "later 100ms;ack"
	default:
		return "ack"
	}
}

// Three hosts share a subscription through broker restarts and plugin kills. Each message must be
// handled successfully or dead-lettered. The test restarts the shared broker, so it must not be parallel.
func TestStormOverPulsar(t *testing.T) {
	w := pulsarShortStorm
	if *soak {
		w = pulsarSoakStorm
	}
	for _, tt := range []struct {
		name   string
		kind   string
		long   bool // runs only with -soak
		script func(i int) string
	}{
		{"shared", settings.TypeShared, false, mixedScript},
		{"a tail of dead letters", settings.TypeShared, true, func(i int) string {
			if i >= w.messages*4/5 {
				return "retry"
			}
			return mixedScript(i)
		}},
		{"key_shared", settings.TypeKeyShared, true, mixedScript},
	} {
		t.Run(tt.name, func(t *testing.T) {
			if tt.long && !*soak {
				t.Skip("run by make soak-pulsar")
			}
			x := newPulsarStorm(t, w, tt.kind, tt.script)
			x.run()
			x.checkResults()
			x.b.AwaitBacklog(stormTopic, pulsarSub, 0)
		})
	}
}
