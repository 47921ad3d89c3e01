// SPDX-License-Identifier: Apache-2.0

package simulation

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/longshore-go/longshore/internal/testkit/leasetest"
	"github.com/longshore-go/longshore/pluginapi/driver"
)

// leasedShare is the share of seeds whose source is a leasetest.Queue.
const leasedShare = 0.2

var leaseFaults = []faultKind{faultKind(leasetest.LosesAcks), faultKind(leasetest.LosesReplies), faultKind(leasetest.FailsExtensions)}

// leaseSession reads the leasing queue over a connection that faults can break.
type leaseSession struct {
	*leasetest.Session
	conn *connection
}

func newLeaseSession(conn *connection) leaseSession {
	s := leaseSession{conn.p.site.leases.NewSession(), conn}
	s.Call = s.call
	s.Has = func(f leasetest.Fault) bool {
		// Some replies get through, so that a repeated call can find that its first try succeeded.
		spared := f == leasetest.LosesReplies && conn.p.dice.of("reply").at(int(conn.p.w.now())).chance(0.4)
		return !spared && conn.p.suffers(faultKind(f))
	}
	return s
}

// call makes a round trip to the broker. Once the call has arrived there, an outage or lostRequests cannot fail it.
func (s leaseSession) call(atBroker func()) error {
	done := false
	err := s.conn.call(func() {
		atBroker()
		done = true
	})
	if done && (s.conn.p.suffers(outage) || s.conn.p.suffers(lostRequests)) {
		return nil
	}
	return err
}

func (s leaseSession) Read(ctx context.Context, sub *driver.Subscription) error {
	defer context.AfterFunc(s.conn.open, func() { sub.Fail(errNoAnswer) })()
	s.conn.p.reportBacklog(sub)
	return s.Session.Read(ctx, sub)
}

func (s leaseSession) Close(ctx context.Context) error { return s.conn.Close(ctx) }

// drawDeploy restarts all replicas twice. Each restart can use up a delivery of their prefetched messages.
func (p *plan) drawDeploy(d dice, c config) (faults []fault) {
	at := p.busyMoment(d.of("at"))
	for i := range 2 * c.Replicas {
		faults = append(faults, fault{kind: restart, at: at, length: time.Millisecond, replica: i % c.Replicas})
		at += d.at(i).duration(100*time.Millisecond, 2*time.Second)
	}
	return faults
}

// drawBriefFault returns one failure that is shorter than any lease. It begins as a handler starts, or as a
// paused or hanging replica returns its unstarted messages.
func (p *plan) drawBriefFault(d dice, c config) []fault {
	const longest = 4 * time.Second
	if d.of("at the refund").chance(0.3) {
		wait := p.drawFault(d.of("wait"), pick(d.of("wait kind"), pause, pause, hang), c)
		wait.trigger, wait.length = "", d.of("wait length").duration(leasetest.Lease, 2*leasetest.Lease)
		return []fault{wait, {kind: lostRequests, at: wait.at + leasetest.Lease*4/5, length: longest, replica: wait.replica, hidden: true}}
	}
	losesReplies := faultKind(leasetest.LosesReplies)
	f := p.drawFault(d, pick(d.of("kind"), faultKind(leasetest.LosesAcks), losesReplies, losesReplies, lostRequests, outage, outage), c)
	f.trigger, f.length = handlerCall, d.of("length").duration(100*time.Millisecond, longest)
	f.hidden = f.kind != outage // a restarted broker refuses acks, which the driver cannot hide
	return []fault{f}
}

// checkRefunds checks a source that does not count returned messages as delivered. Its delivery count must
// not exceed the handler runs, or 1 for a message that never ran.
func (w *world) checkRefunds(x *excuses) {
	for _, m := range w.messages {
		name, later := m.name(), span{m.at, forever}
		if !w.source().Refunds || x.isDisrupted(later) || x.isBroken(deadQueue, later) {
			continue
		}
		w.tally.add(checkAttempts, name)
		if used := int(w.deliveries[name]); used > max(w.runs[name], 1) {
			w.fail(name, fmt.Sprintf("%s has used %d attempts for %d runs", name, used, w.runs[name]))
		}
	}
}

// countDeliveries returns the source's count for each message, and the messages that it has given up.
func (w *world) countDeliveries() (counts map[string]uint32, givenUp []string) {
	counts = make(map[string]uint32)
	if !w.source().leased {
		for _, m := range w.inputs() {
			name := nameIn(m.Payload)
			counts[name] = max(counts[name], m.Deliveries)
		}
		return counts, nil
	}
	for _, s := range w.sites {
		s.leases.Each(func(m *leasetest.Message) {
			name := nameIn(m.Payload)
			counts[name] = max(counts[name], m.Deliveries)
			if m.GivenUp {
				givenUp = append(givenUp, name)
			}
		})
	}
	return counts, givenUp
}

// mayUseUpDeliveries reports whether the faults of a period may take a message to the source's delivery limit.
// A journal with local retries stores the message at a graceful restart, and when it returns after a kill. Only a
// second kill can strike before that.
func (x *excuses) mayUseUpDeliveries(during span) bool {
	w := x.w
	rescues := w.Journal != "none" && (w.Order == "keep" || w.Route == "local" || w.Route == "default" && !w.Lossy)
	kills := 0
	for _, s := range w.injected {
		switch {
		case !s.disrupts(), !s.overlaps(during):
		case rescues && s.kind == restart:
		case rescues && s.kind == kill:
			kills++
		default:
			return true
		}
	}
	return kills > 1
}

// checkGivenUp checks that a leased message reaches its delivery limit only through a fault. A restart may
// also cause that if the plugin logs that it interrupted a fetch.
func (w *world) checkGivenUp(x *excuses) {
	for _, m := range w.messages {
		if x.mayUseUpDeliveries(span{m.at, forever}) {
			continue
		}
		w.tally.add(checkDeliveries, m.name())
		if slices.Contains(w.givenUp, m.name()) && len(w.givenUp) > w.unseenGiveUps {
			w.fail(m.name(), fmt.Sprintf("the source gave up %s after %d deliveries", m.name(), w.deliveries[m.name()]))
		}
	}
}
