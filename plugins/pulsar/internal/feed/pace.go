// SPDX-License-Identifier: Apache-2.0

package feed

import (
	"errors"
	"time"

	"github.com/longshore-go/longshore/internal/base/backoff"
)

const (
	// readAhead is how much work a slow consumer keeps. It covers a round trip to a distant broker.
	readAhead = 100 * time.Millisecond
	// paceSample is how many messages within readAhead make a consumer fast.
	paceSample = 32
	// paceFactor is how far off the queue's size must be to justify a new consumer.
	paceFactor = 4
)

var errPace = errors.New("changing the receiver queue to match the pace of the handlers")

// pace measures how fast the host takes a partition's messages. On a shared subscription,
// a slow host must not prefetch a backlog that others could work on. The library cannot
// do this: its automatic queue size doubles whenever the queue is full.
type pace struct {
	limit, maxLimit int // on the receiver queue; maxLimit is receiver_queue

	taken      int
	waited     time.Duration // for the host to take them
	perMessage time.Duration // in the last sample
	slow       int           // consecutive slow samples
	notBefore  time.Time
}

// next returns a better limit than the current one, or 0.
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

// followPace ends c if its queue does not suit the host's pace and nothing would be
// handled twice. It is called between entries.
func (p *partition) followPace(c *consumer) {
	limit := p.pace.next(c.prefetch.len)
	if limit == 0 {
		return
	}
	began := time.Now()
	// The library sends nacks a little later, and would forget them.
	if p.awaitSettled(c) && backoff.Sleep(c.ctx, nackDelay) {
		// The broker forgets redelivery counts when a subscription's last consumer leaves.
		standIn, err := p.client.Join(c.ctx, p.Topic, p.feed.config.Options.Subscription)
		if err == nil {
			p.standIn, p.pace.limit, p.queueSize = standIn, limit, limit
			c.cancel(errPace)
		}
	}
	// Workers idle during an attempt, so spend at most a twentieth of the time on them.
	p.pace.notBefore = time.Now().Add(max(20*time.Since(began), readAhead))
}

// awaitSettled waits for the lane's messages for about as long as they should take.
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
