// SPDX-License-Identifier: Apache-2.0

//go:build integration && unix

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
	"github.com/longshore-go/longshore/internal/testkit/servicetest"
	"github.com/longshore-go/longshore/internal/testkit/waittest"
	"github.com/longshore-go/longshore/plugins/mqtt/settings"
)

var soak = flag.Bool("soak", false, "storms as long as make soak-mqtt and make soak-pulsar have them")

// mqttStormSize sets the number of messages and of each kind of disruption.
type mqttStormSize struct {
	messages, cuts, stops, kills int
}

// The sizes for a normal test run and for make soak-mqtt.
var (
	mqttShortStorm = mqttStormSize{1_200, 3, 1, 1}
	mqttSoakStorm  = mqttStormSize{100_000, 50, 20, 20}
)

// receiveMaximum is the plugin's default receive maximum.
const receiveMaximum = 1000

// mqttStorm is a stress test. While messages flow, it cuts a service's connection,
// restarts its broker and kills its plugin.
type mqttStorm struct {
	t          *testing.T
	w          mqttStormSize
	rand       *rand.Rand
	b          *mosquitto.Broker
	p          *proxy.Proxy
	journal    host.Option // shared by the service and its successor
	s          *service
	in         *host.Endpoint
	sink       *mosquitto.Subscriber // receives forwarded messages
	qos        int                   // QoS of the subscription
	forwardQoS int                   // QoS for forwarding; -1 disables it
	paced      bool                  // finish pending messages before the next disruption

	feeder      *feeder
	progress    chan struct{} // signalled each time a message is handled
	handled     atomic.Int64  // messages whose handler has acked
	disruptions atomic.Int64  // disruptions so far
	marks       atomic.Int64  // the number of marker messages handled; see the method drain
	mu          sync.Mutex
	runs        map[mqttRun]int
	duplicates  []int // duplicate runs, indexed by the number of disruptions before them
	unflagged   int   // the number of duplicate first attempts that lacked the redelivered flag
	acked       []bool
}

// mqttRun identifies a handler run. A run occurs more than once only after a disruption.
type mqttRun struct {
	message, try int
	attempt      uint64
}

// newMQTTStorm returns a storm with its own broker. Call serve next.
func newMQTTStorm(t *testing.T, w mqttStormSize, qos, out int) *mqttStorm {
	t.Helper()
	seed := uint64(1)
	if *soak {
		seed = rand.Uint64()
	}
	t.Logf("%+v, seed %d", w, seed)
	x := &mqttStorm{
		t: t, w: w, qos: qos, forwardQoS: out, rand: rand.New(rand.NewPCG(seed, 0)), progress: make(chan struct{}, 1),
		b:    mosquitto.Start(t, mosquitto.Config{Persistent: true, Quiet: true}),
		runs: map[mqttRun]int{}, duplicates: make([]int, 1+w.cuts+w.stops+w.kills), acked: make([]bool, w.messages),
	}
	x.journal = servicetest.WithJournal(t)
	x.p = proxy.Start(t, x.b.Address())
	if out >= 0 {
		// Use QoS 1, because at QoS 2 mosquitto_sub loses messages when packet IDs are reused after a
		// broker restart.
		x.sink = x.b.Subscribe(1, []string{"out"}, "-c", "-x", "3600", "-i", "sink")
	}
	return x
}

// serve starts the service. Its handler fails each message the given number of times. It then
// forwards the message, if forwarding is configured, and acks it.
func (x *mqttStorm) serve(fails uint64) {
	x.t.Helper()
	x.s = newService(x.t, x.journal, host.WithRestartBackoff(20*time.Millisecond, 100*time.Millisecond), host.WithBreaker(1000, time.Minute))
	x.in = x.s.mqtt("in", persistentSession(x.p.URL()))
	out := x.s.to(x.in, "out")
	host.Handle(x.in.Subscription("t", withQoS(x.qos)), func(ctx context.Context, m *host.Message[[]byte]) error {
		if string(m.Value) == stormMark {
			x.marks.Add(1)
			return nil
		}
		message := x.recordRun(m)
		if m.Attempt() <= fails {
			return host.Retry(nil)
		}
		if x.forwardQoS >= 0 {
			if _, err := out.Publish(ctx, m.Value, host.WithOptions(settings.PublishOptions{QoS: &x.forwardQoS})); err != nil {
				return host.Retry(err)
			}
		}
		x.recordAck(message)
		return nil
	}, host.Workers(32), servicetest.QuickBackoff())
	x.s.serve()
}

// recordRun counts a handler run and returns the message's number.
func (x *mqttStorm) recordRun(m *host.Message[[]byte]) (message int) {
	message, err := strconv.Atoi(string(m.Value))
	if err != nil {
		x.t.Errorf("got the payload %q, want a number", m.Value)
	}
	try, _ := strconv.Atoi(m.Header(tryHeader))
	x.mu.Lock()
	defer x.mu.Unlock()
	r := mqttRun{message, try, m.Attempt()}
	x.runs[r]++
	if x.runs[r] > 1 {
		x.duplicates[x.disruptions.Load()]++
		if m.Attempt() == 1 && m.Header("mqtt-redelivered") != "true" {
			x.unflagged++
		}
	}
	return message
}

// recordAck marks a message as handled.
func (x *mqttStorm) recordAck(message int) {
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

// run publishes all messages, with the disruptions in random order between them.
func (x *mqttStorm) run() {
	x.t.Helper()
	began := time.Now()
	x.feeder = newFeeder(x.t, x.b.URL(), byte(x.qos), x.w.messages)
	events := slices.Concat(slices.Repeat([]func(){x.cut}, x.w.cuts), slices.Repeat([]func(){x.restartBroker}, x.w.stops), slices.Repeat([]func(){x.killPlugin}, x.w.kills))
	x.rand.Shuffle(len(events), func(i, j int) { events[i], events[j] = events[j], events[i] })
	step := int64(x.w.messages / len(x.duplicates))
	reserve := step - step*3/4
	for i, e := range events {
		done := int64(i) * step
		if x.paced {
			x.feeder.allow(done + step*3/4)
		} else {
			// Hold some messages back, because a scheduled cut happens only when more packets arrive.
			x.feeder.allow(min(done+2*step, int64(x.w.messages)-reserve))
		}
		x.awaitHandled(done + step/2)
		x.disrupt(e, reserve)
		if x.paced {
			x.awaitHandled(done + step)
		}
	}
	x.feeder.allow(int64(x.w.messages))
	x.awaitHandled(int64(x.w.messages))
	x.t.Logf("%d messages, %d of them published more than once, %v", x.w.messages, x.feeder.republished.Load(), time.Since(began).Round(100*time.Millisecond))
}

// awaitHandled waits until n messages are handled.
func (x *mqttStorm) awaitHandled(n int64) {
	x.t.Helper()
	for x.handled.Load() < n {
		waittest.Receive(x.t, x.progress)
	}
}

// cutTarget is a packet type and direction at which to cut the connection.
type cutTarget struct {
	direction proxy.Direction
	kind      int
}

// cutTargets returns the packet types that are sent repeatedly at the configured QoS levels.
func (x *mqttStorm) cutTargets() []cutTarget {
	all := []cutTarget{{proxy.ToClient, proxy.Publish}}
	switch x.qos {
	case 1:
		all = append(all, cutTarget{proxy.ToServer, proxy.Puback})
	case 2:
		all = append(all, cutTarget{proxy.ToServer, proxy.Pubrec}, cutTarget{proxy.ToClient, proxy.Pubrel}, cutTarget{proxy.ToServer, proxy.Pubcomp})
	}
	switch x.forwardQoS {
	case 1:
		all = append(all, cutTarget{proxy.ToServer, proxy.Publish}, cutTarget{proxy.ToClient, proxy.Puback})
	case 2:
		all = append(all, cutTarget{proxy.ToServer, proxy.Publish}, cutTarget{proxy.ToClient, proxy.Pubrec},
			cutTarget{proxy.ToServer, proxy.Pubrel}, cutTarget{proxy.ToClient, proxy.Pubcomp})
	}
	return all
}

// cut cuts the connection, either now or at a later packet.
func (x *mqttStorm) cut() {
	all := x.cutTargets()
	if x.rand.IntN(4) > 0 {
		at := all[x.rand.IntN(len(all))]
		x.p.CutAt(at.direction, at.kind, 1+x.rand.IntN(50), proxy.CutPoint(x.rand.IntN(3)))
	} else {
		x.p.Cut()
	}
}

// restartBroker stops the broker, and starts it once the service tries to reconnect.
func (x *mqttStorm) restartBroker() {
	x.t.Helper()
	before := x.p.Accepted()
	x.b.Stop()
	x.p.AwaitThat("the service tries to reconnect", func() bool { return x.p.Accepted() > before })
	x.b.Start()
}

// killPlugin kills the plugin.
func (x *mqttStorm) killPlugin() {
	x.t.Helper()
	x.s.killPlugin("in")
}

// disrupt injects a fault, publishes the given number of further messages, and waits for the reconnect.
func (x *mqttStorm) disrupt(how func(), more int64) {
	x.t.Helper()
	x.disruptions.Add(1)
	before := x.p.Count(proxy.ToClient, proxy.Connack)
	how()
	x.feeder.allow(x.feeder.allowed + more)
	x.p.AwaitThat("the service has reconnected", func() bool { return x.p.Count(proxy.ToClient, proxy.Connack) > before })
}

// stormMark is the payload of the marker message that drain publishes after all other messages.
const stormMark = "mark"

// drain waits until the service has handled everything on the broker, and its local retries.
func (x *mqttStorm) drain() {
	x.t.Helper()
	x.b.Publish(mosquitto.Message{Topic: "t", Payload: []byte(stormMark), QoS: x.qos})
	waittest.Until(x.t, "all messages before the marker are handled", func() bool {
		if x.marks.Load() == 0 {
			return false
		}
		sub := x.s.Health().Endpoints[0].Subscriptions[0]
		return sub.Counters.InWork == 0 && sub.LocalRetries == 0
	})
}

// expectSettled stops the service, and checks that a new service receives no old messages.
func (x *mqttStorm) expectSettled() {
	x.t.Helper()
	x.drain()
	x.s.shutdown()
	next := newService(x.t, x.journal)
	runs := next.record(next.mqtt("in", persistentSession(x.p.URL())).Subscription("t", withQoS(x.qos)), alwaysAck)
	next.serve()
	x.b.Publish(mosquitto.Message{Topic: "t", Payload: []byte("new"), QoS: 1})
	waittest.Until(x.t, "the new message is handled", func() bool { return runs.runs("new") == 1 })
	if _, n := runs.total(); n != 1 {
		x.t.Errorf("got %d redeliveries after a clean shutdown, want none", n-1)
	}
	next.shutdown()
}

// checkDuplicates checks that no single disruption caused more than the given number of duplicate runs.
// It also logs the totals.
func (x *mqttStorm) checkDuplicates(most int) {
	x.t.Helper()
	x.mu.Lock()
	defer x.mu.Unlock()
	duplicates, worst := 0, 0
	for _, n := range x.duplicates {
		duplicates, worst = duplicates+n, max(worst, n)
	}
	x.t.Logf("%d cuts, %d broker stops, %d kills: %d of %d handled, %d duplicate runs, at most %d after one disruption",
		x.w.cuts, x.w.stops, x.w.kills, x.handled.Load(), x.w.messages, duplicates, worst)
	if worst > most || x.duplicates[0] > 0 {
		x.t.Errorf("got the duplicate runs %v by disruption, want at most %d", x.duplicates, most)
	}
	if x.unflagged > 0 {
		x.t.Errorf("%d duplicates lack the redelivered flag", x.unflagged)
	}
}

// checkForwarded checks that every forwarded message reached the sink, and returns the number of duplicates.
func (x *mqttStorm) checkForwarded() (duplicates int) {
	x.t.Helper()
	came := make([]int, x.w.messages)
	for _, text := range x.sink.Drain() {
		payload, _, _ := strings.Cut(strings.TrimPrefix(text, "out "), " ")
		i, err := strconv.Atoi(payload)
		if err != nil {
			x.t.Fatalf("got the forwarded message %q, want a number", text)
		}
		came[i]++
	}
	// The feeder publishes a message again if the broker is slow to confirm it. The service sees each
	// publish as a new message, so forwarding it again is not a duplicate.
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
		duplicates += max(n-published[i], 0)
	}
	x.t.Logf("forwarded: %d lost, %d duplicates", lost, duplicates)
	if lost > 0 {
		x.t.Errorf("%d of %d messages that were forwarded and acked are lost", lost, len(came))
	}
	return duplicates
}

// A persistent session loses no message through connection cuts, broker restarts and plugin kills.
// Only messages that were in flight may be duplicated. Forwarded messages arrive and retries run too.
func TestStormOverMQTT(t *testing.T) {
	t.Parallel()
	for _, tt := range []struct {
		name  string
		qos   int
		out   int
		fails uint64
		paced bool
		most  int
	}{
		{"QoS 1", 1, -1, 0, true, receiveMaximum},
		// With a backlog, Mosquitto 2.0.11 exceeds the receive maximum, so duplicates are not bounded by it.
		{"QoS 1 without a pause", 1, -1, 0, false, mqttSoakStorm.messages},
		{"QoS 1 forwarded at QoS 1", 1, 1, 0, true, receiveMaximum},
		{"QoS 1 forwarded at QoS 2", 1, 2, 0, true, receiveMaximum},
		{"QoS 2 forwarded at QoS 2", 2, 2, 0, true, receiveMaximum},
		// Exactly-once delivery survives only connection cuts. After a restart, Mosquitto 2.0.11 resends messages
		// that it had released, and a killed plugin loses its QoS 2 state.
		{"QoS 2 with cuts alone", 2, 2, 0, true, 0},
		// A redelivered original fails again, and so creates a second retry.
		{"QoS 1 with retries", 1, -1, 1, true, 2 * receiveMaximum},
	} {
		t.Run(tt.name, func(t *testing.T) {
			t.Parallel()
			w := mqttShortStorm
			if *soak {
				w = mqttSoakStorm
			}
			if tt.most == 0 {
				w.stops, w.kills = 0, 0
			}
			x := newMQTTStorm(t, w, tt.qos, tt.out)
			x.paced = tt.paced
			x.serve(tt.fails)
			x.run()
			x.expectSettled()
			x.checkDuplicates(tt.most)
			if tt.out >= 0 {
				if duplicates := x.checkForwarded(); duplicates > 0 && tt.most == 0 {
					t.Errorf("got %d duplicate forwards, want none", duplicates)
				}
			}
		})
	}
}
