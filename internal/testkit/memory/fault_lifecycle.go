// SPDX-License-Identifier: Apache-2.0

package memory

import (
	"context"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/internal/base/monitor"
	"github.com/longshore-go/longshore/internal/testkit/memory/wire"
)

// Point is a step in a plugin's lifecycle at which a test can pause it or make it fail.
type Point string

// The lifecycle points. [Broker.Deny] has no effect at AtDescribe. At AtEnd, the plugin
// returns the injected error but still closes the subscription.
//
// A plugin can report a point only if it is connected to the broker. For AtExec and
// AtDescribe, set [EnvAddress] in its environment. For AtConfigure and AtInspect, set
// that variable or the control setting.
const (
	AtExec      Point = "exec" // in main, before the handshake
	AtDescribe  Point = "describe"
	AtConfigure Point = "configure"
	AtInspect   Point = "inspect"
	AtConnect   Point = "connect"
	AtSubscribe Point = "subscribe"
	AtClose     Point = "close"
	AtEnd       Point = "end" // when a subscription is being closed
)

// EnvAddress names the environment variable that gives a plugin the broker's
// address before it is configured.
const EnvAddress = "LONGSHORE_MEMORY_ADDRESS"

// PausedPlugin identifies a plugin that is waiting at a point.
type PausedPlugin struct {
	PID        int
	Endpoint   string // the endpoint's name; empty before Configure
	Generation uint64
	Name       string // subscription name, for AtSubscribe and AtEnd
}

// Pause blocks plugins at a point.
type Pause struct {
	b           *Broker
	endpoint    string
	at          Point
	reached     chan PausedPlugin
	heldReplies []func() // the functions that resume the waiting plugins; guarded by b.mu
}

// PauseAt blocks every plugin that reaches the point until Release is called. An empty
// endpoint matches all plugins. Use it for points before Configure, where a plugin does
// not know its endpoint yet.
func (b *Broker) PauseAt(endpoint string, at Point) *Pause {
	b.mu.Lock()
	defer b.mu.Unlock()
	p := &Pause{b: b, endpoint: endpoint, at: at, reached: make(chan PausedPlugin, 64)}
	b.pauses = append(b.pauses, p)
	return p
}

// Reached waits for the next plugin to reach the point.
func (p *Pause) Reached(ctx context.Context) (PausedPlugin, error) {
	select {
	case s := <-p.reached:
		return s, nil
	case <-ctx.Done():
		return PausedPlugin{}, context.Cause(ctx)
	}
}

// Release resumes the waiting plugins and removes the pause.
func (p *Pause) Release() {
	p.b.mu.Lock()
	defer p.b.mu.Unlock()
	p.release()
}

func (p *Pause) release() {
	for _, f := range p.heldReplies {
		f()
	}
	p.heldReplies = nil
	p.b.pauses = without(p.b.pauses, p)
}

type denial struct {
	endpoint string
	at       Point
	times    int // number of failures left; 0 means unlimited
	fault    *core.Fault
}

// Deny makes plugins fail with f at a point, the given number of times or always if
// times is 0. At AtInspect, the failure becomes a finding about the endpoint. The
// returned function removes the denial.
func (b *Broker) Deny(endpoint string, at Point, times int, f *core.Fault) (cancel func()) {
	b.mu.Lock()
	defer b.mu.Unlock()
	d := &denial{endpoint: endpoint, at: at, times: times, fault: f}
	b.denials = append(b.denials, d)
	return func() {
		b.mu.Lock()
		defer b.mu.Unlock()
		b.denials = without(b.denials, d)
	}
}

// handlePoint replies to a plugin that has reached a point. If a test has paused
// plugins at that point, the reply waits for Pause.Release.
func (b *Broker) handlePoint(p *peer, f *wire.Frame) {
	answer := func() { p.send(reply(f.Req, b.takeDenial(p, Point(f.Text)))) }
	for _, pause := range b.pauses {
		if pause.at == Point(f.Text) && (pause.endpoint == "" || pause.endpoint == p.endpoint) {
			pause.heldReplies = append(pause.heldReplies, answer)
			monitor.TrySend(pause.reached, PausedPlugin{PID: p.pid, Endpoint: p.endpoint, Generation: p.generation, Name: f.Name}) // no test waits for more plugins than the buffer holds
			return
		}
	}
	answer()
}

func (b *Broker) takeDenial(p *peer, at Point) *core.Fault {
	for _, d := range b.denials {
		if d.at != at || d.endpoint != "" && d.endpoint != p.endpoint {
			continue
		}
		if d.times > 0 {
			d.times--
			if d.times == 0 {
				b.denials = without(b.denials, d)
			}
		}
		return d.fault
	}
	return nil
}
