// SPDX-License-Identifier: Apache-2.0

package sending

import (
	"net"
	"testing"
	"time"

	"github.com/longshore-go/longshore/plugins/zmq/internal/peering"
	"github.com/longshore-go/longshore/plugins/zmq/internal/sendqueue"
)

func TestOwnPauseDoesNotCountAgainstSubscribers(t *testing.T) {
	for _, pause := range []time.Duration{200 * time.Millisecond, time.Minute} {
		near, far := net.Pipe()
		defer far.Close()
		out := sendqueue.New(near, sendqueue.Limits{})
		defer out.Abort(sendqueue.ErrClosed)
		m := text("events", "x")
		out.Push(m, m.Name, nil, sendqueue.Ticket{})
		s := &subscriber{peer: peering.NewPeer(nil, out, "lagging", -1), subscribed: true}
		s.filter.set(nil, true)
		p := NewPub(Config{})
		p.subscribers = []*subscriber{s, {peer: s.peer, subscribed: true}} // the second subscriber matches no message
		p.backlog.push(m, sendqueue.Ticket{})

		now := time.Now()
		p.checkProgress(now)
		s.progress.startDelay(stallTimeout, now)
		s.updateStuckTime(now, stallTimeout/2)
		now = now.Add(pause)
		p.checkProgress(now)
		s.progress.endDelay(&p.pacing, now)
		if s.progress.state != reading || !s.progress.startDelay(stallTimeout, now) || s.updateStuckTime(now, stallTimeout/2) >= stallTimeout {
			t.Errorf("gave up on the subscriber after a pause of %v: %+v", pause, s.progress)
		}
		for range stallTimeout / p.pacing.tickInterval() {
			now = now.Add(p.pacing.tickInterval())
			p.checkProgress(now)
		}
		if s.progress.state != stalled {
			t.Error("still waiting for a subscriber that reads nothing")
		}
	}
}
