// SPDX-License-Identifier: Apache-2.0

package rabbitmq

import (
	"cmp"
	"slices"
	"time"
)

// This file decides how large the prefetch should be, and resize.go changes it. A prefetched message is
// unavailable to other replicas, ages toward the consumer timeout, and uses up a delivery at a restart.
// The prefetch therefore starts at what the workers can handle at once, and grows only while the host has to wait.

const (
	// sparePrefetch is how far a quick handler's prefetch may exceed twice the host's window. It
	// covers the round trip of an ack when the window is small.
	sparePrefetch = 16
	// prefetchBytes limits the growth of the prefetch when messages are large. RabbitMQ itself can
	// limit the prefetch only by message count.
	prefetchBytes = 32 << 20
	maxPrefetch   = 1<<16 - 1 // AMQP's limit
	usualWindow   = 1024      // assumed if the host does not report its window

	// maxReadAhead limits the prefetch to this much work, or to a tenth of the consumer timeout if that is less.
	// The prefetch shrinks once a message has waited staleReadAheads times that limit.
	maxReadAhead    = time.Second
	staleReadAheads = 4
	// minSamples is the minimum number of acks to measure, so that one quick job does not raise the prefetch.
	minSamples = 4
)

// pace measures the time from the arrival of messages to their acks.
type pace struct {
	last     time.Duration // the time from arrival to ack, for the latest ack
	slowest  time.Duration // the longest time from arrival to ack
	fit      int           // how many messages can be handled within consumer.readAhead; 0 if unknown
	buffered time.Duration // how long the first message of the latest fetch had waited in the buffer

	// The number of acks in the current sample, and its slowest ack. A sample spans as many acks as the prefetch.
	acks    int
	longest time.Duration
}

// demand describes the host's pending request for messages. It is zero if the host is not waiting.
type demand struct {
	room  int
	since time.Time
}

// setFirstPrefetch chooses the prefetch of the first AMQP consumer.
func (c *consumer) setFirstPrefetch(room int) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.minPrefetch = max(c.sub.Workers, 1)
	if c.sub.Batch { // the batch size is known only from how many messages the host asks for
		c.minPrefetch = room
	}
	size := min(c.minPrefetch, room)
	// RabbitMQ 3 may not allow the prefetch to grow later (see c.resize), so start with a larger one there.
	_, overfetched := c.session.overfetched.LoadAndDelete(c.sub.ID)
	if c.source.QueueType == quorum && c.session.consuming.isVersion3() && !overfetched {
		size = 2*c.minPrefetch + sparePrefetch
	}
	c.prefetch = cmp.Or(c.source.Prefetch, min(size, c.prefetchLimit()))
}

// The caller of the following methods must hold c.mu.

// prefetchLimit returns the maximum prefetch. It is twice the host's largest window, so that one
// window of messages can be in transit while the host processes another.
func (c *consumer) prefetchLimit() int {
	return min(2*cmp.Or(c.sub.MaxWindow, usualWindow), maxPrefetch, prefetchBytes/(c.size+1)+1)
}

func (c *consumer) readAhead() time.Duration {
	return min(maxReadAhead, time.Duration(c.source.ConsumerTimeout)/10)
}

// prefetchUsedUp reports whether the current AMQP consumer has reached its prefetch limit, so that
// the broker sends nothing until it gets an ack.
func (c *consumer) prefetchUsedUp() bool {
	older, _ := slices.BinarySearchFunc(c.unacked, c.firstTag, compareTag)
	current := c.unacked[older:]
	if _, probed := slices.BinarySearchFunc(current, c.probeTag, compareTag); probed {
		return len(current) > c.prefetch
	}
	return len(current) >= c.prefetch
}

// timeAcks updates c.pace for n acks. tag is the delivery tag of the slowest of them.
func (c *consumer) timeAcks(tag uint64, n int) {
	i, found := slices.BinarySearchFunc(c.unacked, tag, compareTag)
	if !found {
		return
	}
	p := &c.pace
	p.last = max(time.Since(c.unacked[i].arrived), time.Microsecond)
	p.slowest = max(p.slowest, p.last)
	if tag < c.firstTag { // an earlier AMQP consumer's message says nothing about the current prefetch
		return
	}
	p.acks += n
	p.longest = max(p.longest, p.last)
	if p.acks >= max(c.prefetch, minSamples) {
		p.fit = int(min(time.Duration(c.prefetch)*c.readAhead()/p.longest, maxPrefetch))
		p.restartRound()
	}
}

func (p *pace) restartRound() { p.acks, p.longest = 0, 0 }

// nextPrefetch returns the prefetch for a replacement AMQP consumer, or 0 to keep the current consumer. The
// second result is true if it is too soon to decide. The caller then asks again after probeInterval.
func (c *consumer) nextPrefetch() (size int, early bool) {
	if c.fixed || c.generation == 0 {
		return 0, false
	}
	limit, usedUp := c.prefetchLimit(), c.prefetchUsedUp()
	switch {
	case usedUp && c.mustTakeReturned() && len(c.unacked) < limit:
		size = len(c.unacked)
	case c.prefetch > c.minPrefetch && c.pace.buffered > staleReadAheads*c.readAhead():
		size = c.minPrefetch
	case len(c.buffer) > 0 || c.demand.room == 0:
	case usedUp:
		size, early = c.prefetchForRoom()
	default:
		size = c.prefetchForPace(limit)
	}
	return min(size, limit), early
}

// mustTakeReturned reports whether, to keep key order, this consumer must prefetch all messages that an
// earlier one left unacked. A quorum queue puts newly returned messages after older ones, so taking and
// returning only the first few would reorder them. Near the delivery limit, avoiding a loss matters more.
func (c *consumer) mustTakeReturned() bool {
	if !c.ordered || c.source.QueueType != quorum || c.lastAttempt <= 1 {
		return false
	}
	limit := c.source.maxDeliveries()
	return limit == 0 || c.lastAttempt <= limit/2
}

// prefetchForRoom returns the next prefetch if the host has all prefetched messages and wants more. That
// happens when the handler is fast, or when messages wait for a retry, their key or a forward.
func (c *consumer) prefetchForRoom() (size int, early bool) {
	longJobs := time.Since(c.unacked[len(c.unacked)-1].arrived) > c.readAhead()
	if (longJobs || c.pace.last > c.readAhead()) && time.Since(c.demand.since) < probeInterval {
		return 0, true // wait: with long jobs, an ack usually comes soon and brings the next message
	}
	if longJobs { // keep it small, because the new AMQP consumer's prefetch comes on top of the unacked messages
		return max(c.minPrefetch, c.demand.room), false
	}
	return max(c.window(), c.prefetchForPace(maxPrefetch)), false
}

// prefetchForPace returns the next prefetch if the host is waiting for messages in transit.
func (c *consumer) prefetchForPace(limit int) int {
	size := min(c.pace.fit, 2*c.window()+sparePrefetch, limit)
	if size <= c.prefetch+c.prefetch/4 { // the increase is too small to be worth a new AMQP consumer
		return 0
	}
	return size
}

// window returns how many messages the host wants to have at once. The buffer must be empty.
func (c *consumer) window() int { return len(c.unacked) + c.demand.room }
