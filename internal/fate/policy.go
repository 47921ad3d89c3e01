// SPDX-License-Identifier: Apache-2.0

package fate

import "github.com/longshore-go/longshore/core"

// Policy is the part of a handler's retry options that [BuildPlan] reads. The caller
// resolves destinations, backoff and jitter first, so a retry with a Backoff
// reaches BuildPlan as [core.OutcomeRetryAfter].
type Policy struct {
	MaxAttempts uint32 // attempt limit, including the first delivery; 0 = unlimited
	DeadLetter  bool   // DeadLetterTo is set
	RetryTo     bool   // RetryTo or RetryToFunc is set
	Backoff     bool   // Backoff is set
	Elapsed     bool   // MaxElapsed, the time limit for retries, is set
	Local       bool   // every retry is a local retry, even if the source can requeue
	// Lossless keeps plans from discarding a failed message. One that cannot be retried is dead-lettered,
	// and one that cannot be dead-lettered stops the host. No message is acked before its copy is safe.
	Lossless bool
}

// Empty reports whether the policy has no limit, backoff or dead-letter
// destination, and does not ask for local retries.
func (p Policy) Empty() bool { return !p.hasLimit() && !p.DeadLetter && !p.Backoff && !p.Local }

// hasLimit reports whether attempts are limited in number or time.
func (p *Policy) hasLimit() bool { return p.rules().Limited() }

// Attempt counts a message's deliveries.
type Attempt struct {
	Native uint32 // the source's own count, first delivery = 1; 0 = unknown
	Copies uint64 // copies published so far, from the count header
}

// Number returns the attempt number, starting at 1, or 0 if it is unknown. If the
// source counts deliveries, Number returns that count. Otherwise the number is known
// only if retries are published as copies, which the argument copies reports. It is
// then a.Copies plus one, saturating on overflow.
func (a Attempt) Number(source core.Capabilities, copies bool) uint64 {
	switch {
	case source.Counts == core.CountNative:
		return uint64(a.Native)
	case !copies:
		return 0
	default:
		return saturatingIncrement(a.Copies)
	}
}
