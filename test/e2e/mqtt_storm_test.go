// SPDX-License-Identifier: Apache-2.0

//go:build integration

package e2e

import (
	"context"
	"flag"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/internal/testkit/mosquitto"
	"github.com/longshore-go/longshore/internal/testkit/mosquitto/proxy"
	"github.com/longshore-go/longshore/internal/testkit/waittest"
	"github.com/longshore-go/longshore/plugins/mqtt/settings"
)

var soak = flag.Bool("soak", false, "storms as long as make soak-mqtt and make soak-pulsar have them")

// weather is what a storm is made of.
type weather struct {
	messages, cuts, stops, kills int
}

// The storms of a test run, and those of make soak-mqtt.
var (
	gust = weather{1_200, 3, 1, 1}
	gale = weather{100_000, 50, 20, 20}
)

// receiveMaximum is the setting of that name, by default.
const receiveMaximum = 1000

// mqttStorm is a service whose connection is cut, whose broker is stopped and
// started, and whose plugin is killed while messages come.
type mqttStorm struct {
	t    *testing.T
	w    weather
	rand *rand.Rand
	b    *mosquitto.Broker
	p    *proxy.Proxy
	s    *service
	in   *host.Endpoint
	sink *mosquitto.Subscriber // of what is forwarded
	qos  int                   // of the subscription
	out  int                   // of what is forwarded, -1 = nothing is
	calm bool                  // what was disturbed has come again before the next event

	feeder   *feeder
	progress chan struct{} // signalled when handled grows
	handled  atomic.Int64  // messages whose handler has acked
	event    atomic.Int64  // how many there were
	marks    atomic.Int64  // markers that were handled
	mu       sync.Mutex
	runs     map[mqttRun]int
	again    []int // runs too many, by the event before them
	unmarked int   // first attempts of those that do not say that they come again
	acked    []bool
}

// mqttRun is what has one handler run where nothing is disturbed.
type mqttRun struct {
	message, try int
	attempt      uint64
}

// newMQTTStorm returns a storm over a broker of its own; rest sets the handler.
func newMQTTStorm(t *testing.T, w weather, qos, out int) *mqttStorm {
	t.Helper()
	seed := uint64(1)
	if *soak {
		seed = rand.Uint64()
	}
	t.Logf("%+v, seed %d", w, seed)
	x := &mqttStorm{
		t: t, w: w, qos: qos, out: out, rand: rand.New(rand.NewPCG(seed, 0)), progress: make(chan struct{}, 1),
		b:    mosquitto.Start(t, mosquitto.Config{Persistent: true, Quiet: true}),
		runs: map[mqttRun]int{}, again: make([]int, 1+w.cuts+w.stops+w.kills), acked: make([]bool, w.messages),
	}
	x.p = proxy.Start(t, x.b.Address())
	if out >= 0 {
		// At QoS 2 mosquitto_sub itself has lost some, where its packet identifiers
		// began anew after restarts of the broker.
		x.sink = x.b.Subscribe(1, []string{"out"}, "-c", "-x", "3600", "-i", "sink")
	}
	return x
}

// serve runs the service: each message fails in its first attempts, then it is
// forwarded where the storm has it so, and acked.
func (x *mqttStorm) serve(fails uint64, rules ...host.Rule) {
	x.t.Helper()
	x.s = newService(x.t, host.WithRestartBackoff(20*time.Millisecond, 100*time.Millisecond), host.WithBreaker(1000, time.Minute))
	x.in = x.s.mqtt("in", keptAt(x.p.URL()))
	out := x.s.to(x.in, "out")
	host.Handle(x.in.Subscription("t", quality(x.qos)), func(ctx context.Context, m *host.Message[[]byte]) error {
		if string(m.Value) == stormMark {
			x.marks.Add(1)
			return nil
		}
		message := x.ran(m)
		if m.Attempt() <= fails {
			return host.Retry(nil)
		}
		if x.out >= 0 {
			if _, err := out.Publish(ctx, m.Value, host.WithOptions(settings.PublishOptions{QoS: &x.out})); err != nil {
				return host.Retry(err)
			}
		}
		x.acks(message)
		return nil
	}, append(rules, host.Workers(32))...)
	x.s.serve()
}

// ran notes a run.
func (x *mqttStorm) ran(m *host.Message[[]byte]) (message int) {
	message, err := strconv.Atoi(string(m.Value))
	if err != nil {
		x.t.Errorf("a message is %q", m.Value)
	}
	try, _ := strconv.Atoi(m.Header(tryHeader))
	x.mu.Lock()
	defer x.mu.Unlock()
	r := mqttRun{message, try, m.Attempt()}
	if x.runs[r]++; x.runs[r] > 1 {
		x.again[x.event.Load()]++
		if m.Attempt() == 1 && m.Header("mqtt-redelivered") != "true" {
			x.unmarked++
		}
	}
	return message
}

// acks notes that a message is done.
func (x *mqttStorm) acks(message int) {
	x.mu.Lock()
	defer x.mu.Unlock()
	if !x.acked[message] {
		x.acked[message] = true
		x.handled.Add(1)
		select {
		case x.progress <- struct{}{}:
		default:
		}
	}
}

// storms feeds all messages, and disturbs on the way.
func (x *mqttStorm) storms() {
	x.t.Helper()
	began := time.Now()
	x.feeder = newFeeder(x.t, x.b.URL(), byte(x.qos), x.w.messages)
	events := slices.Concat(slices.Repeat([]func(){x.cut}, x.w.cuts), slices.Repeat([]func(){x.stop}, x.w.stops), slices.Repeat([]func(){x.kill}, x.w.kills))
	x.rand.Shuffle(len(events), func(i, j int) { events[i], events[j] = events[j], events[i] })
	step := int64(x.w.messages / len(x.again))
	reserve := step - step*3/4
	for i, e := range events {
		done := int64(i) * step
		if x.calm {
			x.feeder.allow(done + step*3/4)
		} else {
			// Keep messages in reserve, because a cut may wait for further packets.
			x.feeder.allow(min(done+2*step, int64(x.w.messages)-reserve))
		}
		x.moves(done + step/2)
		x.disturbs(e, reserve)
		if x.calm {
			x.moves(done + step)
		}
	}
	x.feeder.allow(int64(x.w.messages))
	x.moves(int64(x.w.messages))
	x.t.Logf("%d messages, %d of them published more than once, %v", x.w.messages, x.feeder.more.Load(), time.Since(began).Round(100*time.Millisecond))
}

// moves waits until n messages are handled.
func (x *mqttStorm) moves(n int64) {
	x.t.Helper()
	for x.handled.Load() < n {
		waittest.Receive(x.t, x.progress)
	}
}

// spot is a packet at which a connection is cut.
type spot struct {
	direction proxy.Direction
	kind      int
}

// spots are those that the storm brings again and again.
func (x *mqttStorm) spots() []spot {
	all := []spot{{proxy.ToClient, proxy.Publish}}
	switch x.qos {
	case 1:
		all = append(all, spot{proxy.ToServer, proxy.Puback})
	case 2:
		all = append(all, spot{proxy.ToServer, proxy.Pubrec}, spot{proxy.ToClient, proxy.Pubrel}, spot{proxy.ToServer, proxy.Pubcomp})
	}
	switch x.out {
	case 1:
		all = append(all, spot{proxy.ToServer, proxy.Publish}, spot{proxy.ToClient, proxy.Puback})
	case 2:
		all = append(all, spot{proxy.ToServer, proxy.Publish}, spot{proxy.ToClient, proxy.Pubrec},
			spot{proxy.ToServer, proxy.Pubrel}, spot{proxy.ToClient, proxy.Pubcomp})
	}
	return all
}

// cut cuts the connection, now or at a packet that is to come.
func (x *mqttStorm) cut() {
	if all := x.spots(); x.rand.IntN(4) > 0 {
		at := all[x.rand.IntN(len(all))]
		x.p.CutAt(at.direction, at.kind, 1+x.rand.IntN(50), proxy.Place(x.rand.IntN(3)))
	} else {
		x.p.Cut()
	}
}

// stop stops the broker and starts it when the service has missed it.
func (x *mqttStorm) stop() {
	x.t.Helper()
	before := x.p.Accepted()
	x.b.Stop()
	x.p.AwaitThat("the service looks for the broker", func() bool { return x.p.Accepted() > before })
	x.b.Start()
}

// kill kills the plugin.
func (x *mqttStorm) kill() {
	x.t.Helper()
	x.s.killPlugin("in")
}

// disturbs does one of these, and waits until the service is connected again. There
// are at least so many messages more behind it.
func (x *mqttStorm) disturbs(how func(), more int64) {
	x.t.Helper()
	x.event.Add(1)
	before := x.p.Count(proxy.ToClient, proxy.Connack)
	how()
	x.feeder.allow(x.feeder.allowed + more)
	x.p.AwaitThat("the service is back", func() bool { return x.p.Count(proxy.ToClient, proxy.Connack) > before })
}

// stormMark is the payload of a message behind those of a storm.
const stormMark = "mark"

// passed waits until all that the broker has is handled: what stood before a marker,
// and then the copies that this has come to.
func (x *mqttStorm) passed() {
	x.t.Helper()
	for n := range int64(2) {
		x.b.Publish(mosquitto.Message{Topic: "t", Payload: []byte(stormMark), QoS: x.qos})
		waittest.Until(x.t, "what stands before a marker is handled", func() bool {
			return x.marks.Load() > n && x.s.counters("t").InWork == 0
		})
	}
}

// settled stops the service, and checks that the broker has nothing left for the
// next one, which handles what is new alone.
func (x *mqttStorm) settled() {
	x.t.Helper()
	x.passed()
	x.s.stops()
	next := newService(x.t)
	runs := next.notes(next.mqtt("in", keptAt(x.p.URL())).Subscription("t", quality(x.qos)), acks)
	next.serve()
	x.b.Publish(mosquitto.Message{Topic: "t", Payload: []byte("new"), QoS: 1})
	waittest.Until(x.t, "what is new is handled", func() bool { return runs.runs("new") == 1 })
	if _, n := runs.total(); n != 1 {
		x.t.Errorf("after the stop %d messages came again", n-1)
	}
	next.stops()
}

// account checks that no message is lost, and says how many runs there were too
// many: behind each event at most so many.
func (x *mqttStorm) account(most int) {
	x.t.Helper()
	x.mu.Lock()
	defer x.mu.Unlock()
	doubles, worst := 0, 0
	for _, n := range x.again {
		doubles, worst = doubles+n, max(worst, n)
	}
	x.t.Logf("%d cuts, %d broker stops, %d kills: %d of %d handled, %d runs too many, at most %d behind one event",
		x.w.cuts, x.w.stops, x.w.kills, x.handled.Load(), x.w.messages, doubles, worst)
	if worst > most || x.again[0] > 0 {
		x.t.Errorf("runs too many, by event: %v, want at most %d", x.again, most)
	}
	if x.unmarked > 0 {
		x.t.Errorf("%d of them do not say that they were delivered before", x.unmarked)
	}
}

// arrived checks that all that was forwarded has arrived, and says how much of it
// more than once.
func (x *mqttStorm) arrived() (doubles int) {
	x.t.Helper()
	came := make([]int, x.w.messages)
	for _, text := range x.sink.Rest() {
		payload, _, _ := strings.Cut(strings.TrimPrefix(text, "out "), " ")
		i, err := strconv.Atoi(payload)
		if err != nil {
			x.t.Fatalf("%q arrived", text)
		}
		came[i]++
	}
	// The feeder publishes a message again if the broker is slow to confirm it. Each
	// such publish is a new message to the service, and is rightly forwarded.
	published := make([]int, len(came))
	x.mu.Lock()
	for r := range x.runs {
		if r.attempt <= 1 {
			published[r.message]++
		}
	}
	x.mu.Unlock()
	lost := 0
	for i, n := range came {
		if n == 0 {
			lost++
		}
		doubles += max(n-published[i], 0)
	}
	x.t.Logf("forwarded: %d lost, %d arrived more often than once", lost, doubles)
	if lost > 0 {
		x.t.Errorf("%d of %d messages that were forwarded and acked are lost", lost, len(came))
	}
	return doubles
}

// Messages of a kept session come through cuts, restarts of the broker and kills
// of the plugin: none is lost, and those that come again are at most what was in
// flight. What is forwarded on the way arrives, and so does what is retried by
// copies.
func TestStormOverMQTT(t *testing.T) {
	t.Parallel()
	for _, tt := range []struct {
		name  string
		qos   int
		out   int
		fails uint64
		calm  bool
		most  int
	}{
		{"QoS 1", 1, -1, 0, true, receiveMaximum},
		// Mosquitto 2.0.11 has more in flight than it may where messages wait.
		{"QoS 1 without a pause", 1, -1, 0, false, gale.messages},
		{"QoS 1 forwarded at QoS 1", 1, 1, 0, true, receiveMaximum},
		{"QoS 1 forwarded at QoS 2", 1, 2, 0, true, receiveMaximum},
		{"QoS 2 forwarded at QoS 2", 2, 2, 0, true, receiveMaximum},
		// Mosquitto 2.0.11 sends again behind its restart what it had released, and a
		// plugin that is killed has lost what it has received.
		{"QoS 2 with cuts alone", 2, 2, 0, true, 0},
		// An original that comes again has another copy, which may come twice itself.
		{"QoS 1 with retries", 1, -1, 1, true, 3 * receiveMaximum},
	} {
		t.Run(tt.name, func(t *testing.T) {
			t.Parallel()
			w := gust
			if *soak {
				w = gale
			}
			if tt.most == 0 {
				w.stops, w.kills = 0, 0
			}
			x := newMQTTStorm(t, w, tt.qos, tt.out)
			x.calm = tt.calm
			var rules []host.Rule
			if tt.fails > 0 {
				rules = append(rules, host.MaxAttempts(3))
			}
			x.serve(tt.fails, rules...)
			x.storms()
			x.settled()
			x.account(tt.most)
			if tt.out >= 0 {
				if doubles := x.arrived(); doubles > 0 && tt.most == 0 {
					t.Errorf("%d arrived more often than once", doubles)
				}
			}
		})
	}
}
