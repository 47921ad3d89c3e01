// SPDX-License-Identifier: Apache-2.0

package conform

import (
	"cmp"
	"time"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/internal/wire/frame"
)

// longDelay returns a delay below limit, and longer than a case if limit allows. A limit of 0 means unlimited.
func longDelay(limit time.Duration) time.Duration {
	return min(cmp.Or(limit/10*9, time.Hour), time.Hour)
}

// feedsDelayed reports whether the suite can publish a delayed message that the subscription will receive.
func (info *PluginInfo) feedsDelayed() bool {
	return info.Loopback && info.Publishing.MaxDelay > 0 && info.Publishing.Retains == core.RetainTransport && info.All(redelivers)
}

// publishDelayed publishes a new message with a delay, and returns it.
func (p *Process) publishDelayed(delay time.Duration) core.Message {
	out := Outgoing(p.t.messagesWithHeaders(1)...)[0]
	out.Message.Name, out.DeliverAfter = p.t.Destination(), delay
	p.Publisher().MustPublish(out)
	return out.Message
}

// startBeforeRestart starts a plugin and subscribes. It also returns a delay that is longer than a usual restart.
func (t *Trial) startBeforeRestart() (*Sub, time.Duration) {
	began := time.Now()
	_, s := t.startSubscribed()
	return s, min(2*time.Second+2*time.Since(began), t.Subject.Wait/2)
}

// restartBefore restarts the plugin gracefully. It adds a note if the restart ends later than the due time.
func (s *Sub) restartBefore(due time.Time) *Sub {
	s.End()
	s.p.Close()
	_, next := s.t.startSubscribed()
	if time.Now().After(due) {
		s.t.Notef("the restart took longer than the delay that was meant to outlast it")
	}
	return next
}

// checkRetrySurvivesRestart checks that a delayed requeue is redelivered after a restart, and returns the
// new subscription. The retry may arrive early, because a plugin may keep the delay only in memory.
func (s *Sub) checkRetrySurvivesRestart(delay time.Duration) *Sub {
	t := s.t
	ms := t.messagesWithHeaders(1)
	t.FeedMessages(s.p, ms)
	d := s.awaitKeys(Keys(ms))[0]
	if !canDelay(d.Caps) || !t.canAwaitRedelivery(d.Caps) {
		t.Notef("a restart during a delay is untested, because the profile does not redeliver within --max-hold")
		s.Finish(d)
		return s
	}
	delay = min(delay, longDelay(d.Caps.MaxDelay))
	s.settleUntilDone(d, frame.VerdictRun{Kind: core.VerdictRequeue, Delay: delay})
	s = s.restartBefore(time.Now().Add(delay))
	s.expectKept("a waiting retry", ms[0], t.redeliveryTimeout([]*Delivery{d}))
	return s
}

func (t *Trial) checkDelayedSurvivesRestart() {
	s, delay := t.startBeforeRestart()
	s.Credit(0, 0) // pause, so that only the next process can deliver the message
	s.Barrier()
	delay = min(delay, longDelay(t.Info.Publishing.MaxDelay))
	m := s.p.publishDelayed(delay)
	s = s.restartBefore(time.Now().Add(delay))
	s.expectKept("a delayed message", m, t.Subject.Wait)
	s.shutDown()
}

// expectKept acks deliveries until m has arrived, and ends the case if it does not.
func (s *Sub) expectKept(what string, m core.Message, timeout time.Duration) {
	key := keyOf(m.Payload)
	lost := s.awaitAll([]string{key}, timeout, func(d *Delivery) {
		if got, want := s.t.formatTestHeaders(d.Message), s.t.formatTestHeaders(m); d.Key == key && got != want {
			s.t.failf(fixPayload, "after a restart, %s has the headers %s, want %s", what, got, want)
		}
		s.Finish(d)
	})
	if len(lost) > 0 {
		s.t.abortf("Keep a message at the source until it is acked, also at startup and shutdown.",
			"%s did not arrive within %v after a restart%s", what, timeout, s.stateSuffix())
	}
}
