// SPDX-License-Identifier: Apache-2.0

package hosttest

import (
	"context"
	"errors"
	"fmt"
	"testing"
	"time"

	"github.com/longshore-go/longshore/internal/testkit/memory"
)

// The default wait timeouts. The one for synctest bubbles is far longer, because hours
// of fake time pass instantly.
const (
	waitLimit       = time.Minute // allows for a busy machine
	waitLimitBubble = 24 * time.Hour
)

const waitLimitHint = "; to wait longer, pass hosttest.WaitLimit to NewBroker"

// fakeTimeCutoff distinguishes fake time from real time. A synctest clock starts in
// 2000 and stays before the cutoff, while a real clock is past it.
var fakeTimeCutoff = time.Date(2020, 1, 1, 0, 0, 0, 0, time.UTC) //nolint:gochecknoglobals // a constant

func inBubble() bool { return time.Now().Before(fakeTimeCutoff) }

func (b *Broker) waitLimit() time.Duration { return limitOrDefault(b.waitTimeout) }

func limitOrDefault(d time.Duration) time.Duration {
	switch {
	case d > 0:
		return d
	case inBubble():
		return waitLimitBubble
	default:
		return waitLimit
	}
}

// errHostEnded cancels a wait when the broker's last host has stopped.
var errHostEnded = errors.New("the host has ended")

// wait is the state of one blocking call, such as WaitPublished.
type wait struct {
	broker      *Broker
	description string
	began       time.Time
	ctx         context.Context //nolint:containedctx // lives only as long as that call
	end         func()
}

// wait starts a wait that ends on timeout, when the test ends, or when the broker's
// last host stops.
func (b *Broker) wait(tb testing.TB, what string) *wait {
	running := context.Background()
	b.mu.Lock()
	if n := len(b.services); n > 0 { // only the newest host counts; a test may have stopped earlier ones
		running = b.services[n-1].running
	}
	b.mu.Unlock()
	return b.waitWhile(running, tb, what)
}

// waitWhile starts a wait that ends on timeout, when the test ends, or when the context named running is
// cancelled.
func (b *Broker) waitWhile(running context.Context, tb testing.TB, what string) *wait {
	ctx, cancel := context.WithCancelCause(tb.Context())
	ctx, timeout := context.WithTimeout(ctx, b.waitLimit())
	stop := context.AfterFunc(running, func() { cancel(errHostEnded) })
	return &wait{broker: b, description: what, began: time.Now(), ctx: ctx, end: func() {
		stop()
		timeout()
		cancel(nil)
	}}
}

// until waits for the function done to return true, and otherwise fails the test. That function also
// returns a description of the current state, for the failure message.
func (w *wait) until(tb testing.TB, done func(v memory.View) (bool, string)) {
	tb.Helper()
	defer w.end()
	flooded, actual := false, ""
	check := func(v memory.View) (ok bool) {
		ok, actual = done(v)
		flooded = v.LimitReached()
		return ok
	}
	if err := w.broker.queues.Wait(w.ctx, w.description, func(v memory.View) bool { return check(v) || flooded }); err == nil && !flooded {
		return
	}
	// Check once more, because the condition may have become true just as the wait
	// ended.
	ok := false
	w.broker.view(func(v memory.View) { ok = check(v) })
	if !ok {
		w.fail(tb, actual)
	}
}

// fail fails the test. It reports the expected and actual state, why the wait ended,
// and the state of every message.
func (w *wait) fail(tb testing.TB, actual string) {
	tb.Helper()
	defer w.end()
	why := ""
	switch cause := context.Cause(w.ctx); {
	case w.broker.limitReached():
		why = ", and " + w.broker.describeLimit()
	case errors.Is(cause, errHostEnded):
		why = ", and the host has ended"
	case errors.Is(cause, context.Canceled):
		why = ", and the test has ended"
	case errors.Is(cause, context.DeadlineExceeded):
		actual += waitLimitHint
	}
	tb.Fatalf("hosttest: waited %v for %s%s: %s\n%s", time.Since(w.began).Round(time.Microsecond), w.description, why, actual, w.broker.report())
}

func (b *Broker) limitReached() bool {
	flooded := false
	b.view(func(v memory.View) { flooded = v.LimitReached() })
	return flooded
}

func (b *Broker) describeLimit() string {
	if clash := b.publishedClash(); clash != "" {
		return clash
	}
	text := fmt.Sprintf("the broker has made %d deliveries or accepted as many messages, reaching its MessageLimit: check for a message loop", b.messageLimit)
	b.view(func(v memory.View) {
		if m, ok := v.LoopingMessage(); ok {
			text = fmt.Sprintf("message %d of %q, %s, has come back %d times, the broker's ReturnLimit: check for endless retries",
				fromMemory(m).ID, m.Queue, excerpt(m.Payload), b.returnLimit)
		}
	})
	return text
}

// view calls f with a consistent view of the queues.
func (b *Broker) view(f func(v memory.View)) {
	_ = b.queues.Wait(context.Background(), "", func(v memory.View) bool { f(v); return true }) // returns at once, because the condition is always true
}

// WaitPublished waits until at least n messages have been published to name and
// returns all of them.
func (b *Broker) WaitPublished(tb testing.TB, name string, n int) []Message {
	tb.Helper()
	var got []Message
	b.wait(tb, fmt.Sprintf("%s published to %q", plural(n, "message"), name)).until(tb, func(v memory.View) (bool, string) {
		got = published(v.Published(name))
		return len(got) >= n, plural(len(got), "message") + " came"
	})
	return got
}

// WaitVerdicts waits until a subscription has at least n verdicts and returns all
// of them.
func (b *Broker) WaitVerdicts(tb testing.TB, subscription string, n int) []Verdict {
	tb.Helper()
	var got []Verdict
	b.wait(tb, fmt.Sprintf("%s on %q", plural(n, "verdict"), subscription)).until(tb, func(v memory.View) (bool, string) {
		got = verdicts(v.Verdicts(subscription))
		return len(got) >= n, plural(len(got), "verdict") + " came"
	})
	return got
}

// WaitDelivered waits until the subscription's own queue has made n deliveries,
// counting redeliveries.
func (b *Broker) WaitDelivered(tb testing.TB, subscription string, n int) {
	tb.Helper()
	b.wait(tb, fmt.Sprintf("%s of %q", plural(n, "delivery"), subscription)).until(tb, func(v memory.View) (bool, string) {
		made := v.Totals(subscription).Deliveries
		return made >= n, plural(made, "delivery") + " made"
	})
}

// Handled delivers m, waits for its first verdict and returns it.
func (b *Broker) Handled(tb testing.TB, subscription string, m Message) Verdict {
	tb.Helper()
	id := b.Deliver(subscription, m)[0]
	var got Verdict
	b.wait(tb, fmt.Sprintf("a verdict on message %d of %q", id, subscription)).until(tb, func(v memory.View) (bool, string) {
		for _, one := range verdicts(v.Verdicts(subscription)) {
			if one.ID == id {
				got = one
				return true, ""
			}
		}
		return false, "none came"
	})
	return got
}

// plural returns a count with its noun, such as "2 messages".
func plural(n int, noun string) string {
	switch {
	case n == 1:
		return "1 " + noun
	case noun == "delivery":
		return fmt.Sprintf("%d deliveries", n)
	default:
		return fmt.Sprintf("%d %ss", n, noun)
	}
}
