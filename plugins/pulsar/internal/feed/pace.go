// SPDX-License-Identifier: Apache-2.0

package feed

import (
	"errors"
	"time"

	"github.com/longshore-go/longshore/internal/base/backoff"
)

const (
	// readAhead is how much work a slow consumer prefetches. It covers a round trip to a distant broker.
	readAhead = 100 * time.Millisecond
	// paceSample is the number of messages in one sample. A consumer is fast if it takes that many within readAhead.
	paceSample = 32
	// paceFactor is how many times too large or too small the queue must be before the consumer is replaced.
	paceFactor = 4
)

var errPace = errors.New("changing the receiver queue to match the pace of the handlers")

// pace measures how fast the host takes a partition's messages. On a shared subscription,
// a slow host must not prefetch a backlog that others could work on. The library cannot
// do this: its automatic queue size doubles whenever the queue is full.
type pace struct {
	limit, maxLimit int // the receiver queue's current limit, and the receiver_queue option

	taken      int
	waited     time.Duration // time spent waiting for the host to take messages in this sample
	perMessage time.Duration // the average wait per message in the last sample
	slow       int           // the number of consecutive samples in which the host was slow
	notBefore  time.Time
}

// next returns a new queue limit if the current one does not suit the host's pace, and otherwise 0.
func (p *pace) next(prefetched func() int) int {
	if p.taken < paceSample && p.waited < readAhead {
		return 0
	}
	p.perMessage, p.taken, p.waited = p.waited/time.Duration(p.taken), 0, 0
	fit := max(int(readAhead/max(p.perMessage, 1)), 1)
	p.slow++
	if fit >= paceSample {
		fit, p.slow = p.maxLimit, 0
	}
	fit = min(fit, p.maxLimit)
	grow := fit > p.limit && fit >= min(paceFactor*p.limit, p.maxLimit)
	shrink := p.slow > 1 && fit < paceSample/2 && paceFactor*fit <= min(p.limit, prefetched())
	if (grow || shrink) && time.Now().After(p.notBefore) {
		return fit
	}
	return 0
}

// followPace replaces c if its queue size does not suit the host's pace, provided that this causes no
// duplicates. It is called between entries.
func (p *partition) followPace(c *consumer) {
	limit := p.pace.next(c.prefetch.len)
	if limit == 0 {
		return
	}
	began := time.Now()
	// Wait for nackDelay too. The library delays nacks by that long, and closing c would lose them.
	if p.awaitSettled(c) && backoff.Sleep(c.ctx, nackDelay) {
		// Add a placeholder consumer, because the broker resets redelivery counts when the last consumer leaves.
		standIn, err := p.client.Join(c.ctx, p.Topic, p.feed.config.Options.Subscription)
		if err == nil {
			p.standIn, p.pace.limit, p.queueSize = standIn, limit, limit
			c.cancel(errPace)
		}
	}
	// Workers are idle during a resize attempt, so spend at most a twentieth of the time on attempts.
	p.pace.notBefore = time.Now().Add(max(20*time.Since(began), readAhead))
}

// awaitSettled reports whether the partition's messages are settled within about their expected handling time.
func (p *partition) awaitSettled(c *consumer) bool {
	n, progress, ok := p.lane.Unfinished()
	timeout := time.NewTimer(time.Second + 2*time.Duration(n)*p.pace.perMessage)
	defer timeout.Stop()
	for ; ok && n > 0; n, progress, ok = p.lane.Unfinished() {
		select {
		case <-progress:
			continue
		case request := <-p.seeks:
			request.done <- p.move(c, request)
		case <-timeout.C:
		case <-c.ctx.Done():
		}
		return false
	}
	return ok
}
