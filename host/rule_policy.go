// SPDX-License-Identifier: Apache-2.0

package host

import (
	"fmt"
	"time"
)

// Backoff delays retries according to s. It applies to errors, panics and [Retry],
// but not to [RetryAfter]. Startup fails if neither a native requeue nor a retry
// copy can provide the longest delay. With a journal, the default is that of
// [WithServiceDefaults]. Otherwise retries are immediate, subject to [Floor].
func Backoff(s Schedule) Rule {
	return Rule{"Backoff", caller(), func(set *ruleSet) *problem {
		c := s.validate()
		if c == nil {
			set.backoff = s
		}
		return c
	}}
}

// MaxElapsed limits how long a message is retried. A failure d or more after the
// first failure is final: the message becomes a dead letter. It replaces the default attempt
// limit, but not one from [MaxAttempts]. It does not interrupt a running attempt or a retry delay. By default there is no time limit.
//
// Retry copies record the time of the first failure in the
// x-longshore-first-failure header. If the transport counts and redelivers messages
// itself, the host remembers that time for the subscription's last 4,096 failing
// messages, keyed by the transport's message identity. The clock restarts for older
// messages and after a host restart. If the transport provides no identity, the
// limit is not enforced and this is logged once (L-CHECK).
func MaxElapsed(d time.Duration) Rule {
	return Rule{"MaxElapsed", caller(), func(s *ruleSet) *problem {
		s.maxElapsed = d
		if d <= 0 {
			return &problem{fmt.Sprintf("invalid duration %v", d), "use a positive duration, or omit the rule for no limit"}
		}
		return nil
	}}
}

// The defaults of SnoozeLimit.
const (
	defaultSnoozes    = 100       // enough to poll every few minutes for hours
	defaultSnoozeTime = time.Hour // for longer waits, a delayed retry costs less than an unsettled delivery
)

// SnoozeLimit allows a delivery to be snoozed at most n times, and for at most total
// from the first snooze. Beyond either limit, [Snooze] behaves like [RetryAfter]. An n
// of 0 disables snoozing. The defaults are 100 and 1 h.
func SnoozeLimit(n int, total time.Duration) Rule {
	return Rule{"SnoozeLimit", caller(), func(s *ruleSet) *problem {
		s.maxSnoozes, s.maxSnoozeTime = n, total
		return joinProblems(
			require(n >= 0, fmt.Sprintf("invalid count %d", n), "use a positive count, or 0 to disable Snooze"),
			require(n == 0 || total > 0, fmt.Sprintf("invalid duration %v", total), "use a positive duration"),
		)
	}}
}
