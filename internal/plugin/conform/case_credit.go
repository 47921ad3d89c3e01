// SPDX-License-Identifier: Apache-2.0

package conform

import (
	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/internal/wire/frame"
)

// creditCases returns the flow control cases. They rely on Sub, which checks every
// delivery against the window.
func creditCases() []Case {
	return []Case{
		{
			ID: "credit/none-before", Section: sectionCredit,
			Claim:   "Nothing is delivered before the first credit.",
			Fix:     "Start each subscription with a window of 0 and deliver only after the first credit message.",
			Applies: ifSubscribes, Needs: needFeed, Run: caseNoDeliveryBeforeCredit,
		},
		{
			ID: "credit/messages", Section: sectionCredit,
			Claim:   "Delivery pauses while the window is full, and each verdict frees a slot.",
			Fix:     "Count unsettled deliveries. Pause when the count reaches the window, and resume after each verdict.",
			Applies: ifSubscribes, Needs: needFeed, Run: caseMessageWindow,
		},
		{
			ID: "credit/bytes", Section: sectionCredit,
			Claim:   "At most one message exceeds the byte window, and large messages do not starve.",
			Fix:     "Deliver whenever the unsettled bytes are below the byte window, even if the next message is larger than the window.",
			Applies: ifSubscribes, Needs: needFeed, Run: caseByteWindow,
		},
		{
			ID: "credit/pause", Section: sectionCredit,
			Claim:   "A window of 0 messages pauses delivery, and a larger one resumes it without loss.",
			Fix:     "Treat a window of 0 as a pause, not as unlimited, and resume when a larger window arrives.",
			Applies: ifSubscribes, Needs: needFeed, Run: caseZeroWindowPauses,
		},
		{
			ID: "credit/shrink", Section: sectionCredit,
			Claim:   "Shrinking the window revokes no deliveries and pauses until enough are settled.",
			Fix:     "Treat each credit message as the new absolute window, and keep existing deliveries valid.",
			Applies: ifSubscribes, Needs: needFeed, Run: caseShrinkingWindow,
		},
		{
			ID: "credit/release", Section: sectionCredit,
			Claim:   "RELEASE returns credit immediately.",
			Fix:     "On RELEASE, forget the delivery and free its credit immediately.",
			Applies: ifSubscribes, Needs: needFeed, Run: caseReleaseReturnsCredit,
		},
	}
}

func caseNoDeliveryBeforeCredit(t *Trial) {
	p := t.StartConnected()
	s := p.Open(t.registration())
	keys := t.Feed(p, 3)
	if early := s.TakeAfter(t.Subject.Quiet); len(early) > 0 {
		t.Errorf("%d deliveries arrived before the first credit, want none", len(early))
	}
	s.Credit(defaultWindowMessages, defaultWindowBytes)
	if t.Info.All(func(c core.Capabilities) bool { return c.Ack != core.AckNone }) {
		first, _ := s.TakeKeys(keys)
		for _, d := range first {
			s.Finish(d)
		}
	}
	s.End()
	p.Close()
}

func caseMessageWindow(t *Trial) {
	const window, messages = 5, 23
	p := t.StartConnected()
	s := p.Open(t.registration())
	s.Credit(window, defaultWindowBytes)
	t.feedThroughWindow(p, s, window, t.Messages(t.feedTarget(), messages, 0))
	s.End()
	p.Close()
}

// feedThroughWindow sends the messages to the subscription and settles them n at a
// time. It checks that delivery pauses whenever n are unsettled, and that each message
// arrives once.
func (t *Trial) feedThroughWindow(p *Process, s *Sub, n int, ms []core.Message) {
	t.FeedMessages(p, ms)
	seen := map[string]bool{}
	for len(seen) < len(ms) {
		ds := s.Take(min(n, len(ms)-len(seen)))
		if more := s.TakeAfter(t.Subject.Quiet / 5); len(more) > 0 {
			t.Errorf("%d more deliveries arrived while the window was full with %d unsettled, want none", len(more), len(ds))
			ds = append(ds, more...)
		}
		for _, d := range ds {
			if seen[d.Key] {
				t.failf(fixDuplicate, "message %s was delivered twice, want once", d.Key)
				s.Finish(ds...)
				return
			}
			seen[d.Key] = true
		}
		s.Finish(ds...)
	}
	for _, k := range Keys(ms) {
		if !seen[k] {
			t.Errorf("message %s was not delivered", k)
		}
	}
}

// caseByteWindow checks that delivery pauses at the byte window. It tests a window the
// size of two and a half messages, and then a window of one byte.
func caseByteWindow(t *Trial) {
	const messages = 9
	size := 4 << 10
	if t.Subject.Inject == nil {
		size = t.clampSize(size)
	}
	p := t.StartConnected()
	s := p.Open(t.registration())
	s.Credit(defaultWindowMessages, uint64(size)*5/2)
	t.feedThroughWindow(p, s, 3, t.Messages(t.feedTarget(), messages, size))
	s.Credit(defaultWindowMessages, 1)
	s.Barrier()
	t.feedThroughWindow(p, s, 1, t.Messages(t.feedTarget(), 3, size))
	s.End()
	p.Close()
}

func caseZeroWindowPauses(t *Trial) {
	const n = 6
	p := t.StartConnected()
	s := p.Open(t.registration())
	s.Credit(0, defaultWindowBytes)
	s.Barrier()
	keys := t.Feed(p, n)
	if early := s.TakeAfter(t.Subject.Quiet); len(early) > 0 {
		t.Errorf("%d deliveries arrived while the window was 0 messages, want none", len(early))
	}
	s.Credit(2, defaultWindowBytes)
	first := s.Take(2)
	s.Credit(0, defaultWindowBytes)
	s.Barrier()
	s.Finish(first...)
	s.Barrier()
	if early := s.TakeAfter(t.Subject.Quiet); len(early) > 0 {
		t.Errorf("%d deliveries arrived while the window was set back to 0 messages, want none", len(early))
	}
	s.Credit(defaultWindowMessages, defaultWindowBytes)
	if t.Info.All(func(c core.Capabilities) bool { return c.Ack != core.AckNone }) {
		rest := s.Take(n - 2)
		s.Finish(rest...)
		for i, d := range append(first, rest...) {
			if d.Key == "" {
				t.Errorf("delivery %d is not one of the %d messages sent: %v", i+1, n, keys)
			}
		}
	}
	s.End()
	p.Close()
}

func caseShrinkingWindow(t *Trial) {
	const large, small, n = 8, 3, 20
	p := t.StartConnected()
	s := p.Open(t.registration())
	s.Credit(large, defaultWindowBytes)
	t.Feed(p, n)
	ds := s.Take(large)
	s.Credit(small, defaultWindowBytes)
	s.Barrier() // the plugin now uses the smaller window
	// Delivery must stay paused while the smaller window is full.
	s.Finish(ds[:large-small]...)
	s.Barrier()
	if more := s.TakeAfter(t.Subject.Quiet / 2); len(more) > 0 {
		t.Errorf("%d deliveries arrived while %d were unsettled and the window was %d, want none", len(more), small, small)
	}
	s.Finish(ds[large-small:]...)
	taken := large
	for taken < n {
		next := s.Take(min(small, n-taken))
		taken += len(next)
		s.Finish(next...)
	}
	s.End()
	p.Close()
}

func caseReleaseReturnsCredit(t *Trial) {
	const window, rounds = 2, 4
	p := t.StartConnected()
	s := p.Open(t.registration())
	s.Credit(window, defaultWindowBytes)
	t.Feed(p, window*rounds)
	for range rounds {
		for _, d := range s.Take(window) {
			if len(s.expectDone(core.VerdictRelease, d)) == 0 {
				continue
			}
			if r := s.SettleStatus(d, core.VerdictAck); r != frame.SettleStale {
				t.Errorf("an ACK of delivery %d, which was released, returned %s, not STALE", d.ID, statusName(r))
			}
		}
	}
	s.End()
	p.Close()
}
