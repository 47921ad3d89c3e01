// SPDX-License-Identifier: Apache-2.0

package simulation

import (
	"context"
	"errors"
	"slices"
	"testing"
	"time"

	"github.com/longshore-go/longshore/host"
)

// This file has the gateways whose handler calls Publish and returns its error. They have no KeepOrder, and read a
// source with Mosquitto's real limits.

const (
	// publishShare is the share of seeds that make another run with such a gateway. A run has thousands of messages.
	publishShare = 0.04
	// longestWork is the longest slow call. It ends well within a shutdown's timeout.
	longestWork = 10 * time.Second
)

// handlerMix describes the calls of a handler.
type handlerMix struct {
	PublishEvery int // one call in this many calls Publish; the others need no uplink
	SlowEvery    int // one call in this many first works for the time Work
	Work         time.Duration
}

// catchUp follows the messages that must run again after a reconnect, before any new one.
type catchUp struct {
	since   time.Duration
	backlog map[*reading]bool
	firstAt time.Duration // when the first new message started
	first   *reading
}

func (p *gatewayPlan) callsPublish() bool { return p.Output == "publish" }

func hasPublishingGateway(d dice) bool { return d.of("has publishing gateway").chance(publishShare) }

// drawPublishingGateway returns a plan whose handlers can keep up with the input. Its first outage lasts for more
// messages than the source and the host can hold, and as many again follow the reconnect.
func drawPublishingGateway(d dice) gatewayPlan {
	p := mosquittoGateway()
	p.Output, p.Holds = "publish", d.of("holds").chance(0.6)
	p.Interval = d.of("interval").duration(15*time.Millisecond, 50*time.Millisecond)
	p.Burst = pick(d.of("burst"), 10, 25)
	p.Workers = pick(d.of("workers"), 1, 1, 4, 32)
	p.Replicas = pick(d.of("replicas"), 1, 1, 1, 2)

	// The numbers are odd, so that two replicas get the same mix.
	p.PublishEvery = pick(d.of("publish every"), 7, 7, 31, 31, 121)
	if p.Workers == 32 && d.of("all publish").chance(0.3) { // fewer workers would make thousands of small journal writes
		p.PublishEvery = 1
	}
	p.SlowEvery = p.PublishEvery * pick(d.of("slow every"), 1, 1, 5, 25)
	timePerCall := p.Interval * time.Duration(p.Workers) // at full load
	load := pick(d.of("load"), 0, 0.1, 0.3, 0.6)
	p.Work = min(time.Duration(load*float64(p.SlowEvery)*float64(timePerCall)), longestWork)
	p.Latency = min(d.of("latency").duration(time.Millisecond, 200*time.Millisecond), timePerCall*time.Duration(p.PublishEvery)/10)

	buffered := 2*p.SourceLimit + 100
	outage := cut{At: d.of("at").duration(2*time.Second, 10*time.Second), Silent: d.of("silent").chance(0.2)}
	outage.Length = time.Duration(p.Replicas*d.of("missed").between(buffered, 2*buffered)) * p.Interval
	p.Cuts = []cut{outage}
	p.Messages = int(outage.end()/p.Interval) + p.Replicas*buffered
	if d.of("second outage").chance(0.3) {
		at := outage.end() + d.of("second at").duration(time.Second, 30*time.Second)
		p.Cuts = append(p.Cuts, cut{At: at, Length: d.of("second length").duration(200*time.Millisecond, 30*time.Second)})
	}
	if d.of("stalls").chance(0.3) {
		p.drawStalls(d.of("stalls"))
	}
	if d.of("stops").chance(0.4) {
		at := pick(d.of("edge"), outage.At, outage.end()) + d.of("stop").duration(50*time.Millisecond, 20*time.Second)
		p.Stops = []stop{{At: at, Kill: d.of("kill").chance(0.5)}}
	}
	p.FailOnce = p.drawNumbers(d.of("fail once"), 0.4, 8)
	if d.of("surge").chance(0.5) { // enough for the spool, beside what the source may already hold
		p.Surge = surge{After: d.of("surge after").between(0, p.Messages-1), Messages: d.of("surge size").between(300, p.SourceLimit)}
		p.Messages += p.Surge.Messages
	}
	return p
}

// publishScenarios change a gateway that calls Publish for 100 messages a second, and whose uplink is down for
// the first 15 seconds.
var publishScenarios = []struct {
	name   string
	change func(*gatewayPlan)
}{
	{"one worker", func(*gatewayPlan) {}},
	{"plugin fails at once", func(p *gatewayPlan) {
		p.Holds, p.Messages, p.Cuts = false, 600, cutBeforeInput(3*time.Second)
	}},
	{"quick and slow calls", func(p *gatewayPlan) {
		p.Workers, p.handlerMix = 8, handlerMix{PublishEvery: 5, SlowEvery: 100, Work: 3 * time.Second}
	}},
	{"burst", func(p *gatewayPlan) {
		p.Cuts, p.handlerMix = nil, handlerMix{PublishEvery: 7, SlowEvery: 10, Work: 20 * time.Millisecond}
		p.Messages, p.Interval, p.Burst = 3000, 250*time.Microsecond, 100
	}},
	{"call that hangs", func(p *gatewayPlan) {
		p.Cuts, p.handlerMix = nil, handlerMix{PublishEvery: 7, SlowEvery: 3000, Work: 20 * time.Second}
		p.Messages, p.Interval = 3000, 8*time.Millisecond
	}},
	{"long backlog", func(p *gatewayPlan) {
		p.Workers, p.Messages, p.Cuts = 32, 5000, cutBeforeInput(25*time.Second)
		p.SlowDisk = true
	}},
	{"backlog of slow calls", func(p *gatewayPlan) {
		p.Workers, p.handlerMix = 32, handlerMix{PublishEvery: 120, SlowEvery: 120, Work: longestWork}
		p.Messages, p.Interval, p.Burst = 25_320, time.Second/120, 60
		p.Cuts = []cut{{At: 3 * time.Second, Length: 150 * time.Second}}
	}},
}

func TestGatewayThatCallsPublish(t *testing.T) {
	for _, s := range publishScenarios {
		t.Run(s.name, func(t *testing.T) {
			p := mosquittoGateway()
			p.Output, p.Holds, p.handlerMix = "publish", true, handlerMix{PublishEvery: 1, SlowEvery: 1}
			p.Messages, p.Interval, p.Burst, p.Latency = 2000, 10*time.Millisecond, 25, time.Millisecond
			p.Cuts = cutBeforeInput(15 * time.Second)
			s.change(&p)
			testGateway(t, p)
		})
	}
}

// callPublish is the rest of a handler run that has not failed.
func (p *gatewayProcess) callPublish(ctx context.Context, r *reading, payload []byte) error {
	g := p.g
	if r.number%g.PublishEvery != 0 {
		g.locked(func() {
			if p.life.Err() == nil {
				r.arrived, r.confirmedAt = true, g.now()
			}
		})
		return nil
	}
	_, err := p.publisher.Publish(ctx, payload)
	if err != nil {
		g.locked(func() { p.noteFailedCall(r, err) })
	}
	return err
}

// noteFailedCall records that Publish has returned an error. The caller holds g.mu, as for the functions below.
func (p *gatewayProcess) noteFailedCall(r *reading, err error) {
	if p.life.Err() != nil {
		return
	}
	p.note(r, "fails in Publish")
	r.interrupted = r.interrupted || r.awaits
	if !errors.Is(err, host.ErrEndpointDown) && r.posts > 0 {
		r.releases++ // the call was already waiting, so its message may still be sent
	}
	if p.replica.offline != nil {
		r.metOutageIn = p
	}
}

// beginCatchUp notes which messages must run before new ones, now that the process has reconnected. Publish
// promises that to one replica after an outage of a second, unless it has restarted, or a second outage has
// interrupted the backlog of the first.
func (p *gatewayProcess) beginCatchUp(outage time.Duration) {
	g := p.g
	interrupted := slices.ContainsFunc(g.readings, func(r *reading) bool { return r.entries > 0 && r.storedAs <= p.storesAtConnect })
	p.storesAtConnect = g.stores
	if g.Replicas > 1 || outage < time.Second || interrupted || p.running.Err() != nil {
		return
	}
	g.catchUp = catchUp{since: g.now(), backlog: make(map[*reading]bool)}
	for _, r := range g.readings {
		if r.metOutageIn == p && r.entries > 0 {
			g.catchUp.backlog[r] = true
		}
	}
}

// checkCatchUp checks that no new message has started since the reconnect, if r is part of the backlog.
func (g *gateway) checkCatchUp(r *reading) {
	c := &g.catchUp
	switch {
	case c.backlog[r]:
		delete(c.backlog, r)
		r.caughtUp = true
		// Several workers can start at the same instant, and Go may run them in any order.
		if c.first != nil && (g.Workers == 1 || c.firstAt < g.now()) {
			g.fail(checkCatchUp, r, "ran again at %v, and the new %s had started at %v", g.now(), c.first.name, c.firstAt)
		}
	case r.runs == 0 && c.first == nil && g.now() > c.since:
		c.first, c.firstAt = r, g.now()
	}
}
