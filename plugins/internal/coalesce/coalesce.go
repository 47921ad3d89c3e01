// SPDX-License-Identifier: Apache-2.0

// Package coalesce spaces out the reads of a busy connection. Each read wakes a chain of
// goroutines in the plugin and the host, which costs more than several messages do.
package coalesce

import "time"

const (
	// sampleTime is how long the pacer measures a connection before it decides whether to pause.
	sampleTime = 10 * time.Millisecond
	// busyReads is the fewest reads that one pause must combine. A pause that combines fewer is not worth the delay.
	busyReads = 3
	// largeRead is the size in bytes at which a read is big enough to need no pause after it.
	largeRead = 48 << 10
	// pausingTime is how long the pacer keeps pausing before it measures the unpaused rate again.
	pausingTime = 250 * time.Millisecond
	// A peer that waits for responses sends less during pauses. If the rate falls below keptRate times
	// the unpaused rate, pauses stop. They resume after a delay that doubles each time, up to maxRest.
	keptRate = 0.8
	maxRest  = 2 * time.Second
)

// Pacer decides when a connection is read next. It is not safe for concurrent use.
type Pacer struct {
	// Pause is the time between the reads of a busy connection, and so the most that a
	// message is delayed. Zero turns the pauses off.
	Pause time.Duration

	since        time.Time // the start of the current sample
	reads, bytes int       // the number of reads and of bytes in the current sample
	unpaused     float64   // bytes per second before the pauses began; 0 while not pausing
	rest         time.Duration
	restUntil    time.Time
	next         time.Time // the earliest time of the next read
}

// Wait blocks until the next read is due.
func (p *Pacer) Wait() {
	if p.unpaused == 0 {
		return
	}
	for d := time.Until(p.next); d > 0; d = time.Until(p.next) {
		sleep(d)
	}
}

// Record notes that a read returned n bytes at the given time.
func (p *Pacer) Record(n int, now time.Time) {
	if p.since.IsZero() {
		p.since = now
	}
	p.reads, p.bytes = p.reads+1, p.bytes+n
	if elapsed := now.Sub(p.since); elapsed >= sampleTime {
		p.decide(now, elapsed)
	}
	p.next = now
	if p.unpaused > 0 && n < largeRead {
		p.next = now.Add(p.Pause)
	}
}

// Suspend ends the pauses for the next two seconds.
func (p *Pacer) Suspend(now time.Time) { p.unpaused, p.restUntil = 0, now.Add(maxRest) }

func (p *Pacer) decide(now time.Time, elapsed time.Duration) {
	switch rate := float64(p.bytes) / elapsed.Seconds(); {
	case p.unpaused == 0:
		if time.Duration(p.reads)*p.Pause >= busyReads*elapsed && now.After(p.restUntil) {
			p.unpaused = rate
		}
	case rate < keptRate*p.unpaused:
		p.rest = min(max(2*p.rest, sampleTime), maxRest)
		p.unpaused, p.restUntil = 0, now.Add(p.rest)
	case elapsed >= pausingTime:
		p.unpaused, p.rest = 0, 0
	default:
		return // keep adding to the current sample
	}
	p.since, p.reads, p.bytes = now, 0, 0
}
