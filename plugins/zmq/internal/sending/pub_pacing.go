// SPDX-License-Identifier: Apache-2.0

package sending

import (
	"time"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/plugins/zmq/internal/sendqueue"
)

// stallTimeout is how long a subscriber may accept no bytes before the publisher stops
// waiting for it. It is longer than scheduling delays on a busy machine, but short
// compared with a publisher's other waits.
//
// It is also the delay budget: the total time that a reading subscriber with a full
// queue may delay messages while others have room. The budget refills at half speed
// while the subscriber delays nothing, because equally fast subscribers take turns
// being full as they are scheduled.
const stallTimeout = 200 * time.Millisecond

// maxBlockingAge limits how long a message may wait at the head of the backlog while
// some subscribers want other topics, since it blocks their messages too. It is the
// time needed to read the host's 8 MiB publish window at 16 MiB/s.
const maxBlockingAge = 500 * time.Millisecond

// pacing holds a Pub's timeouts and the state of its periodic progress checks.
type pacing struct {
	stallTimeout time.Duration
	maxAge       time.Duration
	round        uint64

	lastCheck time.Time // time of the last check
	resumed   time.Time // time of the last check that followed a process pause
}

func (c *pacing) tick() time.Duration { return c.stallTimeout / 20 }

// pausedFor estimates how much of the gap between two ticks this process was not
// running. It wrote nothing meanwhile, so that time does not count against subscribers.
func (c *pacing) pausedFor(gap time.Duration) time.Duration { return max(0, gap-2*c.tick()) }

// readerState decides whether the publisher waits for a lagging subscriber. It waits
// only in the state reading.
type readerState int

const (
	reading readerState = iota
	stalled             // accepted no bytes for stallTimeout; lasts until it accepts some
	slow                // delayed other subscribers too long; lasts until it catches up
)

// pace tracks how fast a subscriber reads. The Pub's mutex guards it.
type pace struct {
	state          readerState
	free           sendqueue.Free // lower bound on the free space in its queue
	writtenAtStall uint64         // Queue.Written when it became stalled
	progress       int64          // Queue.Progress at the last check
	round          uint64         // pacing.round at the last check
	progressAt     time.Time      // when progress last changed
	delayUsed      time.Duration  // the used part of its delay budget; see stallTimeout
	delaying       bool           // it is delaying a message that others have room for
	delayUpdated   time.Time      // when delayUsed was last updated
	written        uint64         // Queue.Written when its queue was last found full
	prevWritten    uint64         // written at the last startDelay
	writtenAt      time.Time      // when written last changed
}

// underHalf reports whether the cached free space shows that the queue stays at most
// half full with another size bytes.
func (s *subscriber) underHalf(size int) bool {
	return s.pace.free.HalfMessages > 0 && s.pace.free.HalfBytes >= int64(size)
}

// level returns the level of the subscriber's queue. It avoids locking the queue if
// underHalf is true.
func (s *subscriber) level(size int) (sendqueue.Level, uint64) {
	if s.underHalf(size) {
		return sendqueue.UnderHalf, 0
	}
	level, free, written := s.peer.Out.Level(size)
	s.pace.free = free
	return level, written
}

// recordPush subtracts a queued message from the cached free space.
func (p *pace) recordPush(size int) {
	p.free.Messages--
	p.free.HalfMessages--
	p.free.Bytes -= int64(size)
	p.free.HalfBytes -= int64(size)
}

// canSend reports whether m can be fanned out now. If a matching subscriber is at most
// half full, m waits only for full subscribers that have delay budget left. Otherwise m
// waits as long as any matching subscriber is reading. p.mu must be held.
func (p *Pub) canSend(m *core.Message) bool {
	size, topic := p.config.Framing.Size(m, m.Name), p.config.Framing.FirstFrame(m)
	anyUnderHalf, anyReading := false, false
	p.full = p.full[:0]
	for _, s := range p.subscribers {
		if !s.filter.matches(topic) {
			continue
		}
		if s.pace.delaying {
			s.pace.endDelay(&p.pacing, time.Now())
		}
		level, written := s.level(size)
		switch {
		case level == sendqueue.UnderHalf:
			anyUnderHalf, s.pace.state = true, reading
		case level == sendqueue.Ended || !s.pace.isReading(written):
		default:
			anyReading = true
			if level == sendqueue.Full {
				s.pace.written = written
				p.full = append(p.full, s)
			}
		}
	}
	if !anyUnderHalf {
		return !anyReading
	}
	return !p.delayForFull()
}

// delayForFull reports whether a message should wait for the subscribers in p.full,
// although others have room.
func (p *Pub) delayForFull() bool {
	if len(p.full) == 0 {
		return false
	}
	delay, now := false, time.Now()
	for _, s := range p.full {
		delay = s.pace.startDelay(p.pacing.stallTimeout, now) || delay
	}
	return delay
}

// startDelay reports whether the subscriber may delay a message, and starts timing the
// delay if so. It may not if it has used up limit, or if nothing was written to it for
// a quarter of limit.
func (p *pace) startDelay(limit time.Duration, now time.Time) bool {
	if p.written != p.prevWritten || p.writtenAt.IsZero() {
		p.prevWritten, p.writtenAt = p.written, now
	}
	if now.Sub(p.writtenAt) > limit/4 {
		return false
	}
	p.delayUsed = max(0, p.delayUsed-now.Sub(p.delayUpdated)/2)
	p.delayUpdated = now
	if p.delaying = p.delayUsed < limit; !p.delaying {
		p.state = slow
	}
	return p.delaying
}

// endDelay charges the time since startDelay to the delay budget.
func (p *pace) endDelay(c *pacing, now time.Time) {
	pause := c.pausedFor(now.Sub(p.delayUpdated))
	p.delayUsed += now.Sub(p.delayUpdated) - pause
	p.writtenAt = p.writtenAt.Add(pause)
	p.delayUpdated, p.delaying = now, false
}

// isReading reports whether the publisher should wait for this subscriber. A stalled
// subscriber is reading again once written has changed.
func (p *pace) isReading(written uint64) bool {
	if p.state == stalled && written != p.writtenAtStall {
		p.state = reading
	}
	return p.state == reading
}

// checkProgress runs on each tick while messages wait for subscribers. It marks
// subscribers as stalled if they make no progress, and as slow if they block other
// topics for too long. p.mu must be held.
func (p *Pub) checkProgress(now time.Time) {
	if p.backlog.len() == 0 {
		return
	}
	p.pacing.round++
	first := p.backlog.peek()
	topic := p.config.Framing.FirstFrame(&first.message)
	pause := p.pacing.pausedFor(now.Sub(p.pacing.lastCheck))
	if p.pacing.lastCheck = now; pause >= p.pacing.stallTimeout/2 {
		p.pacing.resumed = now
	}
	expired := min(now.Sub(first.queuedAt), now.Sub(p.pacing.resumed)) >= p.pacing.maxAge && p.hasOtherSubscribers(topic)
	for _, s := range p.subscribers {
		if n, _ := s.peer.Out.Depth(); n == 0 {
			continue
		}
		stalledFor := s.pace.stalledFor(s.peer.Out.Progress(), p.pacing.round, now, pause)
		if s.pace.state != reading {
			continue
		}
		switch {
		case stalledFor >= p.pacing.stallTimeout:
			s.pace.state, s.pace.writtenAtStall = stalled, s.peer.Out.Written()
		case expired && s.filter.matches(topic):
			s.pace.state = slow
		}
	}
}

// stalledFor records the queue's progress and returns how long it has been unchanged
// over consecutive checks, excluding process pauses.
func (p *pace) stalledFor(progress int64, round uint64, now time.Time, pause time.Duration) time.Duration {
	if progress != p.progress || p.round+1 != round || p.progressAt.IsZero() {
		p.progress, p.progressAt = progress, now
	} else {
		p.progressAt = p.progressAt.Add(pause)
	}
	p.round = round
	return now.Sub(p.progressAt)
}

// hasOtherSubscribers reports whether any subscriber wants other topics but not name.
// p.mu must be held.
func (p *Pub) hasOtherSubscribers(name string) bool {
	for _, s := range p.subscribers {
		if s.subscribed && !s.filter.matches(name) {
			return true
		}
	}
	return false
}
