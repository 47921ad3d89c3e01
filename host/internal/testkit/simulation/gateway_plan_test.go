// SPDX-License-Identifier: Apache-2.0

package simulation

import (
	"testing"
	"testing/synctest"
	"time"
)

// gatewayShare is the share of seeds that simulate a gateway.
const gatewayShare = 0.08

// gatewayPlan describes one run of a gateway. Its fields are printed after a failure.
type gatewayPlan struct {
	Messages int
	Interval time.Duration // the average time between two messages
	Burst    int           // how many messages are published at once; bursts save journal calls, and so CPU time
	Size     int           // payload size in bytes
	Topics   int
	// SourceLimit is the source's receive maximum, and also the length of its queue.
	SourceLimit int
	Budget      int64 // the memory budget in bytes
	Prefetch    int   // the host's window; 0 for the default
	NoJournal   bool

	Output    string // "forward" publishes to a fixed topic; "template" and "with-name" compute the topic
	KeepOrder bool
	Workers   int

	// Holds selects a plugin that queues publishes while it is disconnected, as the MQTT plugin does.
	// Otherwise the plugin fails them at once.
	Holds     bool
	Window    int           // the limit on unconfirmed publishes on a connection
	Latency   time.Duration // the uplink's one-way latency
	Bandwidth int           // the uplink's speed in bytes per second

	Cuts  []cut  // the uplink's outages, in order and without overlaps
	Stops []stop // the shutdowns and kills of the process, in order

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
		Workers:   pick(d.of("workers"), 1, 4),
		Budget:    drawBudget(d),
		Holds:     d.of("holds").chance(0.6),
		Window:    pick(d.of("window"), 20, 1024),
		Latency:   d.of("latency").duration(time.Millisecond, 700*time.Millisecond),
	}
	p.Messages, p.SourceLimit = int(inputTime/p.Interval), int(queueTime/p.Interval)
	inputRate := float64(p.Size) / p.Interval.Seconds()
	p.Bandwidth = int(inputRate * pick(d.of("bandwidth"), 0.5, 2, 1000, 1000))
	p.drawCuts(d.of("cuts"))

	some := func(d dice, chance float64, most int) (numbers []int) {
		if d.chance(chance) {
			for i := range d.of("count").between(1, most) {
				numbers = append(numbers, d.at(i).between(0, p.Messages-1))
			}
		}
		return numbers
	}
	p.FailOnce = some(d.of("fail once"), 0.4, 8)
	p.Breaking = some(d.of("breaking"), 0.15, 1)
	if p.Output != "forward" {
		p.Forbidden = some(d.of("forbidden"), 0.3, 3)
	}
	return p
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
		Output: "template", Workers: 1,
		Window: 20, Latency: 20 * time.Millisecond, Bandwidth: 1 << 20,
	}
}

// cutBeforeInput returns a cut that begins just before the first message.
func cutBeforeInput(length time.Duration) []cut {
	return []cut{{At: firstReadingAt - time.Millisecond, Length: length}}
}

var gatewayScenarios = []struct {
	name   string
	change func(*gatewayPlan)
}{
	{"no fault", func(*gatewayPlan) {}},
	{"long cut with chosen topics", func(p *gatewayPlan) {
		p.Messages, p.Interval, p.Burst = 4010, 20*time.Millisecond, 50
		p.Cuts = cutBeforeInput(80 * time.Second)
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
		p.Bandwidth = 25 * p.Size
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
		p.Cuts = []cut{{At: 3 * time.Second, Length: 3 * time.Minute, Silent: true}}
	}},
	{"silent cut with many topics", func(p *gatewayPlan) {
		p.Topics = 100
		p.Cuts = []cut{{At: 3 * time.Second, Length: 10 * time.Minute, Silent: true}}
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

func testGateway(t *testing.T, p gatewayPlan) {
	economize(t)
	synctest.Test(t, func(t *testing.T) {
		if g := runGateway(p); len(g.problems) > 0 {
			t.Error(g.report())
		}
	})
}
