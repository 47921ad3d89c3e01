// SPDX-License-Identifier: Apache-2.0

package host

import (
	"fmt"
	"math"
	"slices"
	"time"

	"github.com/longshore-go/longshore/internal/base/backoff"
)

// Schedule is a sequence of retry delays for [Backoff]. Create one with [Constant],
// [Linear], [Exponential] or [Delays]; using the zero value is a startup error.
// Delays have a jitter of 0.15 unless changed with [Schedule.Jitter]. A Schedule is
// immutable and safe for concurrent use.
type Schedule struct {
	kind    scheduleKind
	first   time.Duration
	longest time.Duration
	listed  []time.Duration
	jitter  float64 // the largest fraction by which a delay is shortened
}

// defaultJitter spreads the retries of messages that failed together, and still lets the attempts span
// most of the time that the schedule suggests.
const defaultJitter = 0.15

// scheduleKind is how delays grow.
type scheduleKind uint8

const (
	scheduleNone scheduleKind = iota
	scheduleConstant
	scheduleLinear
	scheduleExponential
	scheduleListed
)

// Constant returns a schedule whose delay is always d, which must be positive.
func Constant(d time.Duration) Schedule {
	return Schedule{kind: scheduleConstant, first: d, longest: d, jitter: defaultJitter}
}

// Linear returns a schedule whose delay starts at first and grows by first after
// each attempt, up to longest: 1 s, 2 s, 3 s. first must be positive and at most
// longest.
func Linear(first, longest time.Duration) Schedule {
	return Schedule{kind: scheduleLinear, first: first, longest: longest, jitter: defaultJitter}
}

// Exponential returns a schedule whose delay starts at first and doubles after each
// attempt, up to longest: 1 s, 2 s, 4 s. first must be positive and at most
// longest.
func Exponential(first, longest time.Duration) Schedule {
	return Schedule{kind: scheduleExponential, first: first, longest: longest, jitter: defaultJitter}
}

// Delays returns a schedule that uses the given delays in order and then repeats
// the last. Zero means an immediate retry. No delay may be negative, and at least
// one must be positive.
func Delays(d ...time.Duration) Schedule {
	s := Schedule{kind: scheduleListed, listed: slices.Clone(d), jitter: defaultJitter}
	if len(d) > 0 {
		s.first, s.longest = d[0], slices.Max(d)
	}
	return s
}

// Jitter returns a copy of s that shortens each delay by a uniformly random
// fraction of at most share, so that messages that failed together do not retry
// together. share ranges from 0 (exact delays) to 1 (full jitter), and the default is 0.15.
// With 0.2, a 10 s delay lasts 8 to 10 s.
func (s Schedule) Jitter(share float64) Schedule {
	s.jitter = share
	return s
}

func (s *Schedule) isSet() bool { return s.kind != scheduleNone }

// delay returns the retry delay after the given attempt, without jitter. Attempts are
// numbered from 1, and an unknown attempt (0) counts as the first.
func (s *Schedule) delay(attempt uint64) time.Duration {
	n := max(attempt, 1)
	switch s.kind {
	case scheduleLinear:
		if n > uint64(s.longest/s.first) {
			return s.longest
		}
		return time.Duration(n) * s.first
	case scheduleExponential:
		return backoff.Delay(s.first, s.longest, int(min(n-1, math.MaxInt32)))
	case scheduleListed:
		return s.listed[min(n, uint64(len(s.listed)))-1]
	default:
		return s.longest
	}
}

// jitteredDelay returns the wait after an attempt. Jitter never reduces a positive
// delay to zero.
func (s *Schedule) jitteredDelay(attempt uint64) time.Duration {
	return backoff.Jitter(s.delay(attempt), s.jitter)
}

// shortestSpan returns the least time that jitter can leave between the first and the last of
// the given number of attempts.
func (s *Schedule) shortestSpan(attempts uint64) time.Duration {
	const maxSummed = 1 << 16 // caps the loop for a huge attempt limit; later attempts reuse the last delay
	var sum, delay float64
	for n := uint64(1); n < min(attempts, maxSummed); n++ {
		delay = float64(s.delay(n))
		sum += delay
	}
	if attempts > maxSummed {
		sum += delay * float64(attempts-maxSummed)
	}
	return time.Duration(min(sum*(1-s.jitter), math.MaxInt64/2))
}

func (s *Schedule) validate() *problem {
	return joinProblems(s.validateDelays(), require(s.kind == scheduleNone || s.jitter >= 0 && s.jitter <= 1,
		fmt.Sprintf("jitter %v is out of range", s.jitter), "use 0 for no jitter, up to 1 for the whole delay"))
}

func (s *Schedule) validateDelays() *problem {
	switch {
	case s.kind == scheduleNone:
		return &problem{"has no delays", "use Constant, Linear, Exponential or Delays"}
	case s.kind == scheduleListed && len(s.listed) == 0:
		return &problem{"lists no delays", "pass at least one delay to Delays"}
	case s.kind == scheduleListed && slices.Min(s.listed) < 0:
		return &problem{
			fmt.Sprintf("invalid delay %v", slices.Min(s.listed)), "use a positive delay, or 0 to retry immediately",
		}
	case s.kind == scheduleListed && s.longest == 0:
		return &problem{"lists no delay above 0", "add a positive delay, or omit the rule to retry immediately"}
	case s.kind == scheduleConstant && s.longest <= 0:
		return &problem{fmt.Sprintf("invalid delay %v", s.longest), "use a delay above 0"}
	case s.kind != scheduleListed && (s.first <= 0 || s.longest < s.first):
		return &problem{
			fmt.Sprintf("invalid delay range %v to %v", s.first, s.longest),
			"use a positive first delay that does not exceed the longest",
		}
	}
	return nil
}
