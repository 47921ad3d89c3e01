// SPDX-License-Identifier: Apache-2.0

package simulation

import (
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/longshore-go/longshore/internal/testkit/history"
)

// gatewayShare is the share of seeds that simulate a gateway.
const gatewayShare = 0.08

// gatewayPlan describes one run of a gateway. Its fields are printed after a failure.
type gatewayPlan struct {
	Messages int
	Interval time.Duration // the average time between two messages
	Burst    int           // how many messages are published at once; bursts save journal calls, and so CPU time
	Surge    surge
	Size     int // payload size in bytes
	Topics   int
	// SourceLimit is the source's receive maximum, and also the length of its queue.
	SourceLimit int
	Budget      int64 // the memory budget in bytes
	Prefetch    int   // the host's window; 0 for the default
	NoJournal   bool
	SlowDisk    bool

	// Output says how messages are published. "forward" has a fixed topic, and "template" and "with-name" compute
	// it. With "publish", the handler calls Publish for a fixed topic.
	Output string
	handlerMix
	KeepOrder bool
	Workers   int
	Attempts  int
	Replicas  int // more than one share the journal and the subscription, and each has its own connection

	// Holds selects a plugin that queues publishes while it is disconnected, as the MQTT plugin does.
	// Otherwise the plugin fails them at once.
	Holds     bool
	Window    int           // the limit on unconfirmed publishes on a connection
	Latency   time.Duration // the uplink's one-way latency
	Bandwidth int           // the uplink's speed in bytes per second
	HangsUp   bool          // the remote broker disconnects after it has refused a publish, as HiveMQ does

	Cuts   []cut       // the uplink's outages, in order and without overlaps
	Stalls []linkStall // in order and without overlaps
	Stops  []stop      // the shutdowns and kills of the first replica, in order

	// WorkerDown is the period in which the handler's program cannot start.
	WorkerDown history.Span

	// DirectFrom is the time from which the host must no longer use the journal, or 0.
	DirectFrom time.Duration

	// These lists hold the numbers of the messages that fail in each way.
	FailOnce  []int // the handler's first run fails
	Forbidden []int // the remote broker refuses the topic
	Breaking  []int // the remote broker closes the connection
}

// cut is a period in which the uplink carries nothing. It always ends the connection.
type cut struct {
	At, Length time.Duration
	Silent     bool // the plugin notices only after keepAliveTimeout, or when the cut ends
}

func (c cut) end() time.Duration { return c.At + c.Length }

// linkStall is a period in which the uplink stands still. It loses nothing, and the connection survives.
type linkStall struct{ At, Length time.Duration }

func (s linkStall) end() time.Duration { return s.At + s.Length }

// surge is a run of messages that are published together with the message before them.
type surge struct{ After, Messages int }

// stop is a shutdown or kill of the gateway's process. A new one starts after restartDelay.
type stop struct {
	At   time.Duration
	Kill bool
}

// flaps returns n cuts of the same length as first. Between them, the link works for the duration up.
func flaps(first cut, n int, up time.Duration) (cuts []cut) {
	for next := first; len(cuts) < n; next.At = next.end() + up {
		cuts = append(cuts, next)
	}
	return cuts
}

// transferTime returns how long one message occupies the uplink.
func (p *gatewayPlan) transferTime() time.Duration {
	return time.Duration(p.Size) * time.Second / time.Duration(p.Bandwidth)
}

// publishTime returns when the message with the given number is published.
func (p *gatewayPlan) publishTime(number int) time.Duration {
	if number > p.Surge.After {
		number = max(number-p.Surge.Messages, p.Surge.After)
	}
	return firstReadingAt + time.Duration(number-number%p.Burst)*p.Interval
}

// slownessKeepsOrder reports whether only a fault other than slowness may reorder a topic. KeepOrder has a
// stricter check.
func (p *gatewayPlan) slownessKeepsOrder() bool {
	return p.Replicas == 1 && p.Workers == 1 && !p.KeepOrder
}

// sendsOldestFirst reports whether stored messages must arrive in the order of their entries. Replicas keep no
// order between them, and nor do workers that run the handler again.
func (p *gatewayPlan) sendsOldestFirst() bool {
	return p.Replicas == 1 && (p.Workers == 1 || !p.callsPublish())
}

func isGateway(d dice) bool { return d.of("is a gateway").chance(gatewayShare) }

// drawGateway returns a random plan with few messages, to save CPU time. The source's limits are scaled to the
// message rate, so that it overflows about as soon as Mosquitto does at 30 messages a second.
func drawGateway(d dice) gatewayPlan {
	const inputTime, queueTime = 150 * time.Second, 30 * time.Second
	p := gatewayPlan{
		Interval:  d.of("interval").duration(400*time.Millisecond, 2*time.Second),
		Burst:     pick(d.of("burst"), 1, 1, 3),
		Size:      200,
		Topics:    pick(d.of("topics"), 1, 4, 30),
		Output:    pick(d.of("output"), "forward", "forward", "template", "with-name"),
		KeepOrder: d.of("order").chance(0.5),
		Workers:   pick(d.of("workers"), 1, 1, 4),
		Attempts:  3,
		Replicas:  1,
		Budget:    drawBudget(d),
		Holds:     d.of("holds").chance(0.6),
		Window:    pick(d.of("window"), 20, 1024),
		Latency:   d.of("latency").duration(time.Millisecond, 700*time.Millisecond),
	}
	p.Messages, p.SourceLimit = int(inputTime/p.Interval), int(queueTime/p.Interval)
	inputRate := float64(p.Size) / p.Interval.Seconds()
	p.Bandwidth = int(inputRate * pick(d.of("bandwidth"), 0.5, 2, 1000, 1000))
	if d.of("surge").chance(0.4) {
		p.Surge = surge{After: d.of("surge after").between(0, p.Messages/2), Messages: p.SourceLimit / 2}
	}
	p.drawStalls(d.of("stalls"))
	if d.of("only slow").chance(0.12) { // most other seeds soon have a fault that may reorder messages
		p.KeepOrder, p.Workers = false, 1
		return p
	}
	if !p.KeepOrder && d.of("replicas").chance(0.4) { // a shared subscription has no order to keep
		p.Replicas = 2
	}
	p.drawCuts(d.of("cuts"))
	if len(p.Stops) == 0 && d.of("restarts").chance(0.5) {
		p.Stops = []stop{{At: p.drawRestart(d.of("restart"))}}
	}
	p.FailOnce = p.drawNumbers(d.of("fail once"), 0.4, 8)
	p.Breaking = p.drawNumbers(d.of("breaking"), 0.15, 1)
	if p.Output != "forward" {
		p.Forbidden = p.drawNumbers(d.of("forbidden"), 0.4, 3)
	}
	// Only a plugin that keeps the other publishes can tell the host that they are not to blame.
	if len(p.Forbidden) > 0 && p.Holds && d.of("hangs up").chance(0.7) {
		p.HangsUp = true
		p.Attempts = 6
	}
	return p
}

// drawNumbers returns the numbers of a few messages with the given chance, and otherwise none.
func (p *gatewayPlan) drawNumbers(d dice, chance float64, most int) (numbers []int) {
	if d.chance(chance) {
		for i := range d.of("count").between(1, most) {
			numbers = append(numbers, d.at(i).between(0, p.Messages-1))
		}
	}
	return numbers
}

func (p *gatewayPlan) drawStalls(d dice) {
	var at time.Duration
	for i := range pick(d.of("count"), 0, 1, 1, 3) {
		d := d.at(i)
		s := linkStall{At: at + d.of("at").duration(2*time.Second, 2*time.Minute)}
		s.Length = d.of("length").duration(2*time.Second, 25*time.Second)
		p.Stalls = append(p.Stalls, s)
		at = s.end()
	}
}

// drawRestart returns the time of a graceful restart. It prefers times at which many publishes are in flight.
func (p *gatewayPlan) drawRestart(d dice) time.Duration {
	anyMessage := d.of("message").between(0, p.Messages-1)
	moments := []time.Duration{p.publishTime(anyMessage)}
	if p.Surge.Messages > 0 {
		moments = append(moments, p.publishTime(p.Surge.After))
	}
	if len(p.Cuts) > 0 {
		moments = append(moments, pick(d.of("cut"), p.Cuts...).end()+reconnectDelay)
	}
	if len(p.Stalls) > 0 {
		moments = append(moments, pick(d.of("stall"), p.Stalls...).At)
	}
	return pick(d.of("moment"), moments...) + d.of("delay").duration(50*time.Millisecond, 5*time.Second)
}

func (p *gatewayPlan) drawCuts(d dice) {
	var at time.Duration
	for i := range pick(d.of("count"), 0, 1, 1, 1, 2, 2) {
		d := d.at(i)
		c := cut{At: at + d.of("at").duration(2*time.Second, time.Minute), Silent: d.of("silent").chance(0.4)}
		if d.of("flaps").chance(0.3) {
			c.Length = d.of("length").duration(200*time.Millisecond, 10*time.Second)
			firstReceipt := reconnectDelay + p.transferTime() + 2*p.Latency
			up := firstReceipt + d.of("up").duration(100*time.Millisecond, 5*time.Second)
			p.Cuts = append(p.Cuts, flaps(c, d.of("times").between(5, 15), up)...)
			// Each connection must have time for a receipt, or the host rightly suspects the messages in flight.
			p.Stalls = slices.DeleteFunc(p.Stalls, func(s linkStall) bool { return s.end() > c.At && s.At < p.Cuts[len(p.Cuts)-1].end() })
		} else {
			c.Length = d.of("length").duration(10*time.Second, 6*time.Minute)
			p.Cuts = append(p.Cuts, c)
		}
		if len(p.Stops) == 0 && d.of("stops").chance(0.35) {
			during := time.Duration(d.of("stop").fraction() * float64(c.Length))
			p.Stops = []stop{{At: c.At + during, Kill: d.of("kill").chance(0.5)}}
		}
		at = p.Cuts[len(p.Cuts)-1].end()
	}
}

// mosquittoGateway returns a plan without faults, and with the limits of two default Mosquittos.
func mosquittoGateway() gatewayPlan {
	return gatewayPlan{
		Messages: 240, Interval: 250 * time.Millisecond, Burst: 1, Size: 200, Topics: 10, SourceLimit: 1000,
		Output: "template", Workers: 1, Attempts: 3, Replicas: 1,
		Window: 20, Latency: 20 * time.Millisecond, Bandwidth: 1 << 20,
	}
}

// cutBeforeInput returns a cut that begins just before the first message.
func cutBeforeInput(length time.Duration) []cut {
	return []cut{{At: firstReadingAt - time.Millisecond, Length: length}}
}

// burstOnDistantLink publishes all messages at once. The uplink needs six seconds for them.
func burstOnDistantLink(p *gatewayPlan) {
	p.Messages, p.Burst = 600, 600
	p.Latency = 100 * time.Millisecond
}

// stallAtTenASecond stalls a distant link that is ten times as fast as the input.
func stallAtTenASecond(p *gatewayPlan) {
	p.Holds, p.KeepOrder = true, false
	p.Interval, p.Latency = 100*time.Millisecond, 100*time.Millisecond
	p.Stalls = []linkStall{{At: 3 * time.Second, Length: 3 * time.Second}}
	p.DirectFrom = 12 * time.Second
}

// stallAtHighRate stalls a fast link while messages arrive faster than the journal commits.
func stallAtHighRate(p *gatewayPlan) {
	p.Holds, p.KeepOrder = true, false
	p.Messages, p.Interval = 2500, 2*time.Millisecond
	p.Latency, p.Bandwidth = 500*time.Microsecond, 100<<20
	p.Stalls = []linkStall{{At: firstReadingAt, Length: 2 * time.Second}}
	p.DirectFrom = 5 * time.Second
}

// gatewayScenarios run with both kinds of plugin, and with and without KeepOrder. A scenario that sets
// Holds or KeepOrder runs only with that value.
var gatewayScenarios = []struct {
	name   string
	change func(*gatewayPlan)
}{
	{"no fault", func(*gatewayPlan) {}},
	{"long cut with chosen topics", func(p *gatewayPlan) {
		p.Messages, p.Interval, p.Burst = 4010, 20*time.Millisecond, 50
		p.Cuts, p.SlowDisk = cutBeforeInput(80*time.Second), true
	}},
	{"short cut with a fixed topic", func(p *gatewayPlan) {
		p.Output, p.Interval = "forward", 50*time.Millisecond
		p.Cuts = cutBeforeInput(15 * time.Second)
	}},
	{"slow link with a fixed topic", func(p *gatewayPlan) {
		p.Output = "forward"
		p.Messages, p.Size, p.Bandwidth = 60, 50_000, 16_000
	}},
	{"slow link with chosen topics", func(p *gatewayPlan) {
		p.Messages, p.Size, p.Bandwidth = 60, 50_000, 16_000
	}},
	{"input at twice the rate of the link", func(p *gatewayPlan) {
		p.Messages, p.Interval, p.Burst = 4400, 20*time.Millisecond, 50
		p.Latency, p.SlowDisk = 400*time.Millisecond, true // 20 receipts in each round trip
	}},
	{"slow link without a journal", func(p *gatewayPlan) {
		p.NoJournal, p.Topics = true, 60
		p.Messages, p.Size, p.Bandwidth = 60, 50_000, 16_000
	}},
	{"window that fills before a publish has waited for a second", func(p *gatewayPlan) {
		p.Messages, p.Interval, p.Bandwidth = 900, 20*time.Millisecond, 25*p.Size
		p.Prefetch, p.SourceLimit = 8, 100
	}},
	{"one topic that is faster than its receipts", func(p *gatewayPlan) {
		p.Topics, p.Latency, p.SourceLimit = 1, 300*time.Millisecond, 20
	}},
	{"silent cut", func(p *gatewayPlan) {
		p.Messages, p.Interval, p.Burst = 2400, 20*time.Millisecond, 50
		p.SlowDisk = true
		p.Cuts = []cut{{At: 3 * time.Second, Length: 3 * time.Minute, Silent: true}}
	}},
	{"silent cut with many topics", func(p *gatewayPlan) {
		p.Topics = 100
		p.Cuts = []cut{{At: 3 * time.Second, Length: 10 * time.Minute, Silent: true}}
	}},
	{"worker that cannot start", func(p *gatewayPlan) {
		p.Messages, p.Interval = 100, 2*time.Second
		p.WorkerDown = history.Span{From: 3 * time.Second, To: 3 * time.Minute}
	}},
	{"flapping link", func(p *gatewayPlan) {
		p.Bandwidth = 4 * p.Size
		p.Cuts = flaps(cut{At: 3 * time.Second, Length: 2 * time.Second}, 40, 2*time.Second)
	}},
	{"forbidden topic at the head of a backlog", func(p *gatewayPlan) {
		p.Cuts, p.Forbidden = cutBeforeInput(80*time.Second), []int{0}
	}},
	{"breaking message at the head of a backlog", func(p *gatewayPlan) {
		p.Cuts, p.Breaking = cutBeforeInput(80*time.Second), []int{0}
	}},
	{"retry and restart during a cut", func(p *gatewayPlan) {
		p.Cuts, p.FailOnce = cutBeforeInput(3*time.Minute), []int{0, 50, 200}
		p.Stops = []stop{{At: 40 * time.Second}}
	}},
	{"connection that ends during a shutdown", func(p *gatewayPlan) {
		p.Bandwidth, p.Window = 2*p.Size, 2
		p.Cuts = []cut{{At: 30 * time.Second, Length: 10 * time.Second, Silent: true}}
		p.Stops = []stop{{At: 35 * time.Second}}
	}},
	{"kill during a cut", func(p *gatewayPlan) {
		p.Cuts = cutBeforeInput(3 * time.Minute)
		p.Stops = []stop{{At: 40 * time.Second, Kill: true}}
	}},
	{"second cut while a backlog drains", func(p *gatewayPlan) {
		p.Latency = 200 * time.Millisecond
		p.Cuts = append(cutBeforeInput(time.Minute), cut{At: 64 * time.Second, Length: 5 * time.Minute})
	}},
	{"restart after a burst", func(p *gatewayPlan) {
		burstOnDistantLink(p)
		p.Stops = []stop{{At: firstReadingAt + 1200*time.Millisecond}}
	}},
	{"restart after a late receipt", func(p *gatewayPlan) {
		p.Output, p.Bandwidth, p.FailOnce = "forward", 8*p.Size, []int{160}
		p.Cuts = []cut{{At: 3 * time.Second, Length: time.Minute, Silent: true}, {At: 70 * time.Second, Length: time.Minute}}
		p.Stops = []stop{{At: 125 * time.Second}}
	}},
	{"burst on two replicas", func(p *gatewayPlan) {
		burstOnDistantLink(p)
		p.Replicas, p.KeepOrder = 2, false
	}},
	{"new messages after a burst on a slow link", func(p *gatewayPlan) {
		p.Messages, p.Interval, p.Surge = 400, 50*time.Millisecond, surge{Messages: 300}
		p.Size, p.Bandwidth = 1000, 40_000
	}},
	{"burst that outruns the handler, and then the link", func(p *gatewayPlan) {
		p.Holds, p.handlerMix = true, handlerMix{SlowEvery: 10, Work: 50 * time.Millisecond}
		p.Messages, p.Interval, p.Burst = 2600, 500*time.Microsecond, 100
		p.Bandwidth, p.Window, p.SlowDisk = 50*p.Size, 1024, true
	}},
	{"stall with a fixed topic", func(p *gatewayPlan) {
		stallAtTenASecond(p)
		p.Output = "forward"
	}},
	{"stall with chosen topics", stallAtTenASecond},
	{"stall at a high rate with a fixed topic", func(p *gatewayPlan) {
		stallAtHighRate(p)
		p.Output = "forward"
	}},
	{"stall at a high rate with chosen topics", stallAtHighRate},
	{"stall that outlasts the wait for receipts", func(p *gatewayPlan) {
		p.Stalls = []linkStall{{At: 3 * time.Second, Length: 2 * stuckAfter}}
	}},
	{"long stall on a slow link", func(p *gatewayPlan) {
		p.Output, p.Messages, p.Interval = "forward", 60, time.Second
		p.Bandwidth = p.Size / 2
		p.Stalls = []linkStall{{At: 15 * time.Second, Length: 18 * time.Second}}
	}},
	{"forbidden topic on a broker that hangs up", func(p *gatewayPlan) {
		p.Holds, p.HangsUp, p.Attempts = true, true, 6
		p.Latency = 100 * time.Millisecond
		p.Cuts = cutBeforeInput(80 * time.Second)
		for i := 0; i < p.Messages; i += 20 {
			p.Forbidden = append(p.Forbidden, i)
		}
	}},
}

func TestGatewayForwardsEverything(t *testing.T) {
	variants := []struct {
		name             string
		holds, keepOrder bool
	}{
		{"plugin holds", true, false},
		{"plugin holds in order", true, true},
		{"plugin fails", false, false},
		{"plugin fails in order", false, true},
	}
	if testing.Short() {
		variants = variants[:1]
	}
	for _, s := range gatewayScenarios {
		for _, v := range variants {
			p := mosquittoGateway()
			p.Holds, p.KeepOrder = v.holds, v.keepOrder
			s.change(&p)
			if p.Holds != v.holds || p.KeepOrder != v.keepOrder {
				continue
			}
			// A large scenario takes seconds, so it runs only with the plugin that queues publishes while disconnected.
			if p.Holds || p.Messages < p.SourceLimit {
				t.Run(s.name+"/"+v.name, func(t *testing.T) { testGateway(t, p) })
			}
		}
	}
}

func TestGatewaySurvivesADayOffline(t *testing.T) {
	offline := 24 * time.Hour
	if testing.Short() {
		offline = time.Hour
	}
	p := mosquittoGateway()
	p.Holds, p.Cuts = true, cutBeforeInput(offline)
	p.Interval, p.SourceLimit = 10*time.Minute, 20 // few messages save CPU time, because the journal scans all entries every second
	p.Messages = int(offline / p.Interval)
	testGateway(t, p)
}

// testGateway runs a fixed scenario.
func testGateway(t *testing.T, p gatewayPlan) {
	economize(t)
	synctest.Test(t, func(t *testing.T) {
		r := runGateway(p).result()
		r.check(t, "")
	})
}
