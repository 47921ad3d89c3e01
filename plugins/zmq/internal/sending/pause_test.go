// SPDX-License-Identifier: Apache-2.0

package sending

import (
	"net"
	"testing"
	"time"

	"github.com/longshore-go/longshore/plugins/zmq/internal/outq"
	"github.com/longshore-go/longshore/plugins/zmq/internal/peering"
)

func TestOwnPauseDoesNotCountAgainstSubscribers(t *testing.T) {
	for _, pause := range []time.Duration{200 * time.Millisecond, time.Minute} {
		near, far := net.Pipe()
		defer far.Close()
		out := outq.New(near, outq.Limits{})
		defer out.Abort(outq.ErrClosed)
		m := text("events", "x")
		out.Push(m, m.Name, nil, outq.Ticket{})
		s := &subscriber{peer: peering.NewPeer(nil, out, "lagging", -1), heard: true}
		s.filter.set(nil, true)
		p := NewPub(Config{})
		p.subscribers = []*subscriber{s, {peer: s.peer, heard: true}} // the second wants other topics
		p.backlog.push(m, outq.Ticket{})

		now := time.Now()
		p.watch(now)
		s.pace.hold(stillAfter, now)
		s.stuck(now, stillAfter/2)
		now = now.Add(pause)
		p.watch(now)
		s.pace.charge(&p.clock, now)
		if s.pace.patience != patient || !s.pace.hold(stillAfter, now) || s.stuck(now, stillAfter/2) >= stillAfter {
			t.Errorf("gave up on the subscriber after a pause of %v: %+v", pause, s.pace)
		}
		for range stillAfter / p.clock.tick() {
			now = now.Add(p.clock.tick())
			p.watch(now)
		}
		if s.pace.patience != stopped {
			t.Error("still waiting for a subscriber that reads nothing")
		}
	}
}
