// SPDX-License-Identifier: Apache-2.0

package conform

import (
	"time"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/internal/base/backoff"
	"github.com/longshore-go/longshore/internal/wire/frame"
	"github.com/longshore-go/longshore/internal/wire/transportpb"
)

// countClockSkew allows for a counted_at that is rounded, or comes from the broker's clock.
const countClockSkew = time.Second

// backlogWatch tracks a subscription's backlog count across plugin restarts.
type backlogWatch struct {
	t     *Trial
	sub   *Sub
	stats *transportpb.SubscriptionStats // the latest stats that had a counted_at timestamp
	slow  bool                           // the plugin counts rarely, so it is restarted for each new count
	// mayBeDeadLettered means that expired leases may have used up the broker's delivery limit.
	mayBeDeadLettered bool
}

// caseBacklogIsComplete checks that the backlog count includes every kind of message that "longshore move"
// must wait for. It accepts any count above zero, because some brokers only estimate.
func caseBacklogIsComplete(t *Trial) {
	w := t.watchEmptyBacklog()
	keys := t.Feed(w.sub.p, 1)
	backoff.Sleep(t.Ctx, t.Subject.Quiet) // the broker may get the message some time after the receipt
	w.expectCounted("an unread message", w.recount, hasMessages)

	s := w.sub
	s.Credit(defaultWindowMessages, defaultWindowBytes)
	d := s.awaitKeys(keys)[0]
	w.expectCounted("an unacked message", func() {
		w.recount()
		w.mayBeDeadLettered = s.isVoid(d) && (d.Caps.MaxDeliveries > 0 || d.Caps.Reject == core.RejectDeadLetters)
	}, hasMessages)
	w.expectCounted("a dead consumer's message", w.restart, hasMessages)

	if canDelay(d.Caps) {
		w.checkRetry(d)
	}
	if t.Info.feedsDelayed() {
		before := totalOf(w.stats)
		w.sub.p.publishDelayed(longDelay(t.Info.Publishing.MaxDelay))
		backoff.Sleep(t.Ctx, t.Subject.Quiet)
		w.expectCounted("a delayed message", w.restart, func(stats *transportpb.SubscriptionStats) bool {
			return stats.GetDelayed() > 0 || totalOf(stats) > before
		})
	}
	w.sub.shutDown()
}

func totalOf(stats *transportpb.SubscriptionStats) uint64 {
	return stats.GetBacklog() + stats.GetDelayed()
}

func hasMessages(stats *transportpb.SubscriptionStats) bool { return totalOf(stats) > 0 }

// watchEmptyBacklog acks a message and waits for a backlog of zero, the baseline for the later counts.
func (t *Trial) watchEmptyBacklog() *backlogWatch {
	_, s := t.startSubscribed()
	s.settleUntilDone(s.feedAndTake(1)[0], frame.VerdictRun{Kind: core.VerdictAck})
	s.shutDown()

	began := time.Now()
	w := &backlogWatch{t: t, sub: t.StartConnected().Open(t.registration())}
	if !w.await(t.statsTimeout(), func() bool { return true }) {
		t.Skipf("the subscription reports no backlog with counted_at")
	}
	w.slow = !w.countedAfter(began.Add(-countClockSkew))
	if !w.await(w.timeout(), func() bool { return !hasMessages(w.stats) }) {
		t.Skipf("the backlog was still %d, %v after the last ack; count only unfinished messages, and give each case its own queue", totalOf(w.stats), w.timeout())
	}
	return w
}

// checkRetry waits for d's message to be redelivered, requeues it with a delay, and expects it in the backlog.
func (w *backlogWatch) checkRetry(d *Delivery) {
	t := w.t
	if !t.canAwaitRedelivery(d.Caps) {
		t.Skipf("the lease is too long to test the count of waiting retries (--max-hold)")
	}
	w.sub.Credit(defaultWindowMessages, defaultWindowBytes)
	if !w.sub.awaitDelivery(t.redeliveryTimeout([]*Delivery{d})) {
		t.Skipf("the message was not redelivered after a kill, so the count of waiting retries is untested")
	}
	w.sub.settleUntilDone(w.sub.Next(), frame.VerdictRun{Kind: core.VerdictRequeue, Delay: longDelay(d.Caps.MaxDelay)})
	w.expectCounted("a waiting retry", w.recount, hasMessages)
}

// expectCounted calls refresh, and ends the case unless the backlog then includes the message. Like
// "longshore move", it ignores a count that omits the message if counted_at is too old.
func (w *backlogWatch) expectCounted(what string, refresh func(), includes func(*transportpb.SubscriptionStats) bool) {
	since := time.Now()
	refresh()
	switch {
	case !w.await(w.timeout(), func() bool { return includes(w.stats) || w.countedAfter(since) }):
		w.t.Skipf("within %v, no count included %s or was recent enough to need to; raise --wait", w.timeout(), what)
	case includes(w.stats):
	case w.mayBeDeadLettered:
		w.t.Skipf("the count omits %s, which may have reached the broker's delivery limit; use a longer lease", what)
	default:
		w.t.Fatalf("the count omits %s, so longshore move would leave it behind", what)
	}
}

// recount waits for a backlog count that began after this call, and restarts the plugin if none comes.
func (w *backlogWatch) recount() {
	since := time.Now()
	if !w.slow && w.await(w.timeout(), func() bool { return w.countedAfter(since) }) {
		return
	}
	w.slow = true
	w.t.Notef("the plugin's counts are infrequent or dated back, so the suite restarted it for each one")
	w.restart()
}

// restart kills the plugin and starts a new one. That gets no credit, so the message's state does not change.
func (w *backlogWatch) restart() {
	w.sub.p.Kill()
	w.sub = w.t.StartConnected().Open(w.t.registration())
}

// await updates w.stats with the current process's counts, and reports whether one satisfies ok in time.
func (w *backlogWatch) await(timeout time.Duration, ok func() bool) bool {
	satisfied := w.sub.p.awaitStats(timeout, func(stats *transportpb.SubscriptionStats) bool {
		if stats.GetCountedAt() == 0 || stats.Backlog == nil {
			return false
		}
		w.stats = stats
		return ok()
	})
	if w.countedAfter(time.Now().Add(countClockSkew)) {
		w.t.abortf("Set counted_at from the plugin's clock, before asking the broker.",
			"counted_at is in the future, so longshore move would trust an outdated count")
	}
	return satisfied
}

func (w *backlogWatch) countedAfter(at time.Time) bool { return w.stats.GetCountedAt() > at.UnixNano() }

func (w *backlogWatch) timeout() time.Duration { return w.t.Subject.Wait / 2 }
