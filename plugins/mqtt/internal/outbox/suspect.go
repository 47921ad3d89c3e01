// SPDX-License-Identifier: Apache-2.0

package outbox

import (
	"hash/maphash"
	"time"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/pluginapi"
	"github.com/longshore-go/longshore/plugins/internal/fault"
)

// A broker may reject a message by disconnecting, as Mosquitto does for a topic with
// over 200 levels. Resending it forever would block all others. So after repeated
// disconnects we resend one message at a time, and score each further disconnect
// against the message that was alone on the connection.
//
// An unstable network causes disconnects too, even when nothing is sent. So once a message
// has a score, each connection starts with a quiet period in which no message is sent. A
// disconnect in that period clears the score.
const (
	// After isolateAfter disconnects with the same oldest unconfirmed message, messages are sent one at a time.
	isolateAfter = 3
	giveUpScore  = 5 * strongScore
	strongScore  = 4 // added to a message's score if the broker disconnects right after it
	weakScore    = 1 // added instead if a bad network could also explain the disconnect
	// blameWindow is how soon after a message a disconnect must come to count as strong evidence.
	blameWindow = 2 * time.Second
	// isolationTimeout is how long a message that was sent alone may go unacked before the others are sent.
	isolationTimeout = 5 * time.Second
	// The quiet period is quietFactor times the longest delay between sending the suspect message and a
	// disconnect. An unstable network is unlikely to stay up for that long several times in a row.
	quietFactor = 4
	// blockTime is how long identical messages are refused after a message was given up. Copies are
	// blocked for longer, because the host keeps retrying them.
	blockTime     = time.Minute
	copyBlockTime = 10 * time.Minute
	maxBlocked    = 64
)

// End classifies a disconnect.
type End uint8

// The kinds of disconnect.
const (
	EndOther    End = iota // the disconnect is unrelated to any unconfirmed message
	EndReset               // TCP reset
	EndByServer            // closed by the broker, without a specific reason
	EndRejected            // a DISCONNECT whose reason code blames a published message
)

// suspect tracks the oldest unconfirmed message across disconnects.
type suspect struct {
	e     *entry
	links int // the number of disconnects in a row while e was the oldest message
	score int
	// slowest is the longest delay between sending e and a disconnect that was blamed on it.
	slowest time.Duration

	isolating bool // messages are being resent one at a time
	quiet     bool // sending is suspended, to see whether the link drops even without messages
	sentAt    time.Time
	answers   int // the number of acks received on this link
	timer     *time.Timer
	blocked   map[uint64]time.Time // when each message was given up, keyed by the message's hash
	seed      maphash.Seed
}

// blame adds to the oldest message's score after a disconnect, if any part of that message was written.
func (o *Outbox) blame(written uint64, end End) {
	s := &o.suspect
	if s.quiet {
		s.score = 0
		return
	}
	e := o.released.first
	if e == nil {
		e = o.queue.first
		if e == nil || !e.given || e.mark-min(uint64(e.size), e.mark) >= written {
			return
		}
	}
	if s.e != e {
		s.track(e)
		if s.isolating {
			s.links = isolateAfter
		}
	}
	s.links++
	if end == EndRejected {
		s.links = max(s.links, isolateAfter)
	}
	score := o.scoreOf(e, written, end)
	s.score += score
	if score > 0 && !e.rel {
		s.slowest = max(s.slowest, time.Since(s.sentAt))
	}
}

// track makes e the suspected message, with a score of zero. e may be nil.
func (s *suspect) track(e *entry) {
	s.e, s.links, s.score, s.slowest = e, 0, 0, 0
}

func (o *Outbox) scoreOf(e *entry, written uint64, end End) int {
	s := &o.suspect
	switch {
	case end == EndOther || !s.isolating:
		return 0
	case e.rel: // the broker has accepted the message, so only its PUBREL could be the cause
		if s.answers > 0 {
			return 0
		}
		return weakScore
	case o.released.first != nil || o.next != e.next: // e was not the only message on the link
		return 0
	case end == EndRejected && time.Since(s.sentAt) <= blameWindow:
		return giveUpScore
	case end == EndByServer && e.mark <= written && time.Since(s.sentAt) <= blameWindow:
		return strongScore
	}
	return weakScore
}

// giveUp fails the message that is blamed for the disconnects, if its score is high enough.
func (o *Outbox) giveUp() {
	s := &o.suspect
	e := s.e
	if e == nil || s.score < giveUpScore {
		return
	}
	if s.blocked == nil {
		s.blocked, s.seed = make(map[uint64]time.Time), maphash.MakeSeed()
	}
	if len(s.blocked) >= maxBlocked {
		clear(s.blocked)
	}
	now := time.Now()
	s.blocked[s.hash(&e.post.Message)] = now
	f := disconnectFault(e.post.Message.Name, now.Add(blockTimeOf(&e.post)))
	if e.maybe || e.rel {
		o.finish(e, pluginapi.Unknown(f))
		return
	}
	f.Message += "; it was never fully sent"
	o.finish(e, pluginapi.Refused(f))
}

func (s *suspect) answered(e *entry) {
	s.answers++
	if s.e == e {
		s.track(nil)
	}
}

func (s *suspect) hash(m *core.Message) uint64 {
	return maphash.String(s.seed, m.Name) ^ maphash.Bytes(s.seed, m.Payload)<<1
}

// blockedUntil returns the time until which p is refused because an identical message caused disconnects.
// It returns the zero time if p is not blocked.
func (s *suspect) blockedUntil(p *Post) time.Time {
	if len(s.blocked) == 0 {
		return time.Time{}
	}
	key := s.hash(&p.Message)
	since, ok := s.blocked[key]
	now := time.Now()
	if !ok || now.Sub(since) >= copyBlockTime {
		delete(s.blocked, key)
		return time.Time{}
	}
	if until := since.Add(blockTimeOf(p)); until.After(now) {
		return until
	}
	return time.Time{}
}

func blockTimeOf(p *Post) time.Duration {
	if p.Copy {
		return copyBlockTime
	}
	return blockTime
}

func (o *Outbox) startIsolation() {
	s := &o.suspect
	s.isolating, s.answers = s.e != nil && s.links >= isolateAfter, 0
	switch {
	case !s.isolating:
	case s.score > 0 && s.slowest > 0:
		s.quiet = true
		s.after(o, quietFactor*s.slowest, func() {
			s.quiet = false
			s.watch(o)
		})
	default:
		s.watch(o)
	}
}

// watch ends the one-at-a-time mode if the broker neither acks nor disconnects within isolationTimeout.
func (s *suspect) watch(o *Outbox) {
	answers := s.answers
	s.after(o, isolationTimeout, func() {
		if s.answers != answers {
			s.watch(o)
		} else {
			s.isolating = false
		}
	})
}

// after starts a timer for d. It then calls f with the mutex held and resumes sending, unless the link
// or the one-at-a-time mode has ended.
func (s *suspect) after(o *Outbox, d time.Duration, f func()) {
	link := o.link
	o.timers.Add(1)
	s.timer = time.AfterFunc(d, func() {
		defer o.timers.Done()
		o.mu.Lock()
		if o.link != link || !s.isolating {
			o.mu.Unlock()
			return
		}
		f()
		o.pump()
		o.unlock()
	})
}

func (s *suspect) endIsolation(o *Outbox) {
	s.isolating, s.quiet = false, false
	if s.timer != nil && s.timer.Stop() {
		o.timers.Done()
	}
	s.timer = nil
}

// mustWait reports whether e must wait because messages are being sent one at a time.
func (o *Outbox) mustWait(e *entry) bool {
	s := &o.suspect
	switch {
	case !s.isolating:
		return false
	case s.quiet || o.inflight > 0 || len(o.unwritten) > 0:
		return true
	}
	if !e.tried { // every message that was sent on an earlier link has now been resent alone
		s.endIsolation(o)
	}
	return false
}

// disconnectFault returns the fault for a message that causes disconnects. The fault is permanent, so that
// the host does not hold back later messages to the same topic.
func disconnectFault(name string, until time.Time) *core.Fault {
	f := fault.Permanent(core.FaultInvalid,
		"%s: the broker disconnects whenever it receives this message; identical messages are refused until %s",
		fault.PublishTo(name), until.Format(time.TimeOnly))
	f.Diagnostics = []core.Diagnostic{{Fix: "check the broker's log: it may forbid the topic, the size or a header"}}
	return f
}
