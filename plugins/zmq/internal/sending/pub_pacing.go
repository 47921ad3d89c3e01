// SPDX-License-Identifier: Apache-2.0

package sending

import (
	"time"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/plugins/zmq/internal/sendqueue"
)

// MaxStall is how long a subscriber may accept no bytes before the publisher stops waiting
// for it, if the wait delays no other subscriber. Even a steady reader pauses for seconds:
// libzmq reads its socket again only after its application has taken 500 messages.
const MaxStall = 5 * time.Second

// stallTimeout replaces MaxStall while the wait may delay other subscribers. It is longer
// than scheduling delays on a busy machine, but short compared with a publisher's other waits.
//
// It is also each subscriber's delay budget. A subscriber that is reading but has a
// full queue may delay messages for this long in total while others have room. Each
// second without a delay restores half a second of budget. Without that refill, even
// equally fast subscribers would use up their budgets, because scheduling makes each
// fall behind now and then.
const stallTimeout = 200 * time.Millisecond

// maxBlockingAge limits how long a message may wait at the head of the backlog while there are subscribers
// to other topics, whose messages it holds up. The value is the time needed to read the host's 8 MiB
// publish window at 16 MiB/s.
const maxBlockingAge = 500 * time.Millisecond

// pacing holds a Pub's timeouts and the state of its periodic progress checks.
type pacing struct {
	stallTimeout time.Duration
	maxAge       time.Duration
	round        uint64

	lastCheck time.Time // when the subscribers' progress was last checked
	resumedAt time.Time // when a check last found that this process had been paused
}

func (c *pacing) tickInterval() time.Duration { return c.stallTimeout / 20 }

// pausedFor estimates how long this process was paused, given the time between two ticks. A paused
// process writes nothing, so that time does not count against subscribers.
func (c *pacing) pausedFor(gap time.Duration) time.Duration { return max(0, gap-2*c.tickInterval()) }

// readerState classifies a subscriber whose queue is more than half full. The publisher never waits for
// a stalled subscriber, and waits for a slow one only if that delays no other.
type readerState int

const (
	reading readerState = iota
	stalled             // the subscriber accepted no bytes for MaxStall or stallTimeout, and none since
	slow                // the subscriber delayed the others for too long, and has not caught up yet
)

// subscriberProgress tracks how fast a subscriber reads. The Pub's mutex guards it.
type subscriberProgress struct {
	state          readerState
	free           sendqueue.Free // cached free space in the subscriber's queue; the real space can be larger
	writtenAtStall uint64         // Queue.Written when the subscriber became stalled
	queueProgress  int64          // Queue.Progress at the last check
	round          uint64         // the number of the last check that looked at this subscriber (pacing.round)
	progressAt     time.Time      // when Queue.Progress last changed
	delayUsed      time.Duration  // how much of the delay budget is used; see stallTimeout
	delaying       bool           // the subscriber is delaying a message that others have room for
	delayUpdated   time.Time      // when delayUsed was last updated
	written        uint64         // Queue.Written when the queue was last found full
	prevWritten    uint64         // the value of the field above at the last startDelay call
	writtenAt      time.Time      // when startDelay last saw that more bytes had been written
}

// underHalf reports whether the queue would stay at most half full with a message of the given size. It
// uses only the cached free space.
func (s *subscriber) underHalf(size int) bool {
	return s.progress.free.HalfMessages > 0 && s.progress.free.HalfBytes >= int64(size)
}

// level returns how full the subscriber's queue would be with a message of the given size. It avoids
// locking the queue if underHalf is true.
func (s *subscriber) level(size int) (sendqueue.Level, uint64) {
	if s.underHalf(size) {
		return sendqueue.UnderHalf, 0
	}
	level, free, written := s.peer.Out.Level(size)
	s.progress.free = free
	return level, written
}

// recordPush subtracts a queued message from the cached free space.
func (p *subscriberProgress) recordPush(size int) {
	p.free.Messages--
	p.free.HalfMessages--
	p.free.Bytes -= int64(size)
	p.free.HalfBytes -= int64(size)
}

// canSend reports whether m can be sent to its subscribers now. p.mu must be held.
//
// If some matching subscriber's queue is at most half full, m waits only for
// subscribers that have a full queue and delay budget left. If all matching queues are
// more than half full, m waits as long as any of those subscribers is reading.
func (p *Pub) canSend(m *core.Message) bool {
	size, topic := p.config.Framing.Size(m, m.Name), p.config.Framing.FirstFrame(m)
	anyUnderHalf, anyReading, anySlow := false, false, false
	p.fullSubscribers = p.fullSubscribers[:0]
	for _, s := range p.subscribers {
		if !s.filter.matches(topic) {
			continue
		}
		if s.progress.delaying {
			s.progress.endDelay(&p.pacing, time.Now())
		}
		level, written := s.level(size)
		switch {
		case level == sendqueue.UnderHalf:
			anyUnderHalf = true
			// Pacing keeps a queue half full, so one read would otherwise make overdue messages wait again.
			if s.progress.state != slow || !p.backlogOverdue(time.Now()) {
				s.progress.state = reading
			}
		case level == sendqueue.Ended:
		case !s.progress.isReading(written):
			anySlow = anySlow || s.progress.state == slow
		default:
			anyReading = true
			if level == sendqueue.Full {
				s.progress.written = written
				p.fullSubscribers = append(p.fullSubscribers, s)
			}
		}
	}
	if !anyUnderHalf {
		return !anyReading && (!anySlow || p.delaysOtherTopics(topic))
	}
	return !p.shouldWaitForFull()
}

// shouldWaitForFull reports whether a message should wait for the subscribers in
// p.fullSubscribers, although others have room.
func (p *Pub) shouldWaitForFull() bool {
	if len(p.fullSubscribers) == 0 {
		return false
	}
	delay, now := false, time.Now()
	for _, s := range p.fullSubscribers {
		delay = s.progress.startDelay(p.pacing.stallTimeout, now) || delay
	}
	return delay
}

// startDelay reports whether the subscriber may delay a message, and starts timing the delay if so. The
// limit argument is the delay budget. The answer is no if the subscriber has used up that budget, or has
// accepted no bytes for a quarter of that time.
func (p *subscriberProgress) startDelay(limit time.Duration, now time.Time) bool {
	if p.written != p.prevWritten || p.writtenAt.IsZero() {
		p.prevWritten, p.writtenAt = p.written, now
	}
	if now.Sub(p.writtenAt) > limit/4 {
		return false
	}
	p.delayUsed = max(0, p.delayUsed-now.Sub(p.delayUpdated)/2)
	p.delayUpdated = now
	p.delaying = p.delayUsed < limit
	if !p.delaying {
		p.state = slow
	}
	return p.delaying
}

// endDelay charges the time since startDelay to the delay budget.
func (p *subscriberProgress) endDelay(c *pacing, now time.Time) {
	pause := c.pausedFor(now.Sub(p.delayUpdated))
	p.delayUsed += now.Sub(p.delayUpdated) - pause
	p.writtenAt = p.writtenAt.Add(pause)
	p.delayUpdated, p.delaying = now, false
}

// isReading reports whether the publisher should wait for this subscriber. Pass it the current
// Queue.Written. A stalled subscriber counts as reading again once that value changes.
func (p *subscriberProgress) isReading(written uint64) bool {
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
	topic := p.config.Framing.FirstFrame(&p.backlog.peek().message)
	pause := p.pacing.pausedFor(now.Sub(p.pacing.lastCheck))
	p.pacing.lastCheck = now
	if pause >= p.pacing.stallTimeout/2 {
		p.pacing.resumedAt = now
	}
	overdue, delaysOthers := p.backlogOverdue(now), p.delaysOtherTopics(topic)
	for _, s := range p.subscribers {
		if n, _ := s.peer.Out.Depth(); n == 0 {
			continue
		}
		stalledFor := s.progress.updateStallTime(s.peer.Out.Progress(), p.pacing.round, now, pause)
		limit := max(MaxStall, p.pacing.stallTimeout)
		if delaysOthers && s.progress.state == reading {
			limit = p.pacing.stallTimeout
		}
		switch {
		case s.progress.state == stalled:
		case stalledFor >= limit:
			s.progress.state, s.progress.writtenAtStall = stalled, s.peer.Out.Written()
		case overdue && s.filter.matches(topic):
			s.progress.state = slow
		}
	}
}

// backlogOverdue reports whether the first message of the backlog has held up other topics for too long;
// see maxBlockingAge. p.mu must be held.
func (p *Pub) backlogOverdue(now time.Time) bool {
	if p.backlog.len() == 0 {
		return false
	}
	first := p.backlog.peek()
	waited := min(now.Sub(first.queuedAt), now.Sub(p.pacing.resumedAt))
	return waited >= p.pacing.maxAge && p.delaysOtherTopics(p.config.Framing.FirstFrame(&first.message))
}

// updateStallTime records the queue's progress and returns how long it has been unchanged
// over consecutive checks, excluding process pauses.
func (p *subscriberProgress) updateStallTime(progress int64, round uint64, now time.Time, pause time.Duration) time.Duration {
	if progress != p.queueProgress || p.round+1 != round || p.progressAt.IsZero() {
		p.queueProgress, p.progressAt = progress, now
	} else {
		p.progressAt = p.progressAt.Add(pause)
	}
	p.round = round
	return now.Sub(p.progressAt)
}

// delaysOtherTopics reports whether holding back a message of the given topic may delay a
// subscriber of other topics. One whose own queue is over half full is not delayed. p.mu must be held.
func (p *Pub) delaysOtherTopics(topic string) bool {
	for _, s := range p.subscribers {
		if !s.subscribed || s.filter.matches(topic) {
			continue
		}
		if level, _ := s.level(0); level == sendqueue.UnderHalf {
			return true
		}
	}
	return false
}
