// SPDX-License-Identifier: Apache-2.0

package core

import (
	"fmt"
	"slices"
	"time"
)

// Declared holds the handler and host options that [Check] and [Explain] need in
// addition to the [Policy].
type Declared struct {
	Cap            bool          // MaxAttempts is set, even to 0
	RetryTo        bool          // RetryTo or RetryToFunc is set
	DeadLetter     bool          // DeadLetterTo is set
	LongestBackoff time.Duration // maximum delay of the Backoff
	MaxElapsed     time.Duration // time limit for retries, from the first failure; 0 = none
	Floor          time.Duration // upper bound of the minimum retry delay; 0 = disabled
	Forward        Route         // where messages are forwarded before the ack, if anywhere
	Reply          Route         // where replies are sent before the ack, if anywhere
	Publishes      []Route       // destinations of publishes that are deferred until the handler returns
	Panic          Reaction      // how a panic is treated; zero = retry
	Undecodable    Reaction      // how an undecodable message is treated; zero = drop
	Errors         []ErrorClass  // handler errors that have their own reaction
	Snooze         Snooze
	Journal        bool
	Workers        int // 0 = 1
	ByKey          bool
	Batch          int  // maximum batch size; 0 = 1
	BatchJournal   bool // the journal is a host.BatchJournal
	KeepOrder      bool // later messages of a key wait behind one that is retried
	HoldKey        bool // and behind its stored dead letter
	SharedJournal  bool // all replicas use one journal
	Inbox          bool // the handler's work and publishes commit in one transaction
}

// Reaction is the outcome that a failure maps to. The zero value selects the
// default.
type Reaction struct {
	Outcome Outcome // Cause is ignored
	Spent   bool    // treat the failure as the last attempt; see Case.Spent
}

// ErrorClass maps a class of handler errors to a reaction.
type ErrorClass struct {
	Match string // description of the class
	Reaction
}

// Snooze limits how often and how long a handler may postpone one delivery. With
// the zero value, [Explain] omits snoozing.
type Snooze struct {
	Times int
	Total time.Duration
}

// Finding is a configuration error or warning found at startup. The caller adds
// the subscription that it concerns.
type Finding struct {
	Warning bool   `json:"warning"` // the service can still start
	Option  string `json:"option"`  // the option at fault, such as "RetryTo"
	Message string `json:"message"`
	Fix     string `json:"fix"`
}

// String returns the finding as one line.
func (f Finding) String() string {
	s := f.Message
	if f.Option != "" {
		s = f.Option + ": " + s
	}
	if f.Fix != "" {
		s += "; " + f.Fix
	}
	return s
}

// Check validates a policy against a source's capability sets. It returns errors
// first, then warnings, without duplicates.
//
// Pass a destination that cannot be published to as [RouteRefused]. Pass a
// RetryToFunc as [RouteOpen], or as [RouteNone] with Declared.RetryTo set. Check
// does not detect dead letters that loop back to their own subscription.
func Check(p Policy, profiles []Capabilities, retry, dead Route, d Declared) []Finding {
	k := checker{p: p, retry: retry, dead: dead, d: d}
	k.rules()
	k.destinations()
	k.unusedDelays()
	for i := range profiles {
		s := &profiles[i]
		if err := s.Valid(); err != nil {
			k.refuse("", "the transport reports inconsistent capabilities: "+err.Error(), "report it to the transport's author")
			continue
		}
		k.ackTimeout(s)
		k.order(s)
		if p.Local && retry.Local {
			continue
		}
		k.copies(s)
		k.backoff(s)
		k.elapsed(s)
		k.retries(s)
	}
	slices.SortStableFunc(k.found, func(a, b Finding) int {
		switch {
		case a.Warning == b.Warning:
			return 0
		case b.Warning:
			return -1
		default:
			return 1
		}
	})
	return k.found
}

// checker collects findings.
type checker struct {
	p           Policy
	retry, dead Route
	d           Declared
	found       []Finding
}

func (k *checker) add(f Finding) {
	if !slices.Contains(k.found, f) {
		k.found = append(k.found, f)
	}
}

func (k *checker) refuse(option, message, fix string) {
	k.add(Finding{Option: option, Message: message, Fix: fix})
}

func (k *checker) warn(option, message, fix string) {
	k.add(Finding{Warning: true, Option: option, Message: message, Fix: fix})
}

// rules checks the ranges of numeric options.
func (k *checker) rules() {
	if k.d.Cap && k.p.MaxAttempts == 0 {
		k.refuse("MaxAttempts", "0 allows no attempts", "use 1 or more, or omit it for no attempt limit")
	}
	if k.d.LongestBackoff < 0 {
		k.refuse("Backoff", fmt.Sprintf("the maximum delay %s is negative", k.d.LongestBackoff), "use delays of 0 or more")
	}
	if k.d.MaxElapsed < 0 {
		k.refuse("MaxElapsed", fmt.Sprintf("%s is negative", k.d.MaxElapsed), "use a positive duration, or omit it for no time limit")
	}
	if k.d.Floor < 0 {
		k.refuse("Floor", fmt.Sprintf("%s is negative", k.d.Floor), "use a positive duration, or 0 to disable it")
	}
	if k.d.Workers < 0 {
		k.refuse("Workers", fmt.Sprintf("%d is negative", k.d.Workers), "use 1 or more")
	}
}

// destinations checks what the destinations can carry.
func (k *checker) destinations() {
	if k.retry.State == RouteRefused {
		k.refuse("RetryTo", fmt.Sprintf("cannot publish to %s", k.retry.To), "choose another destination, on any endpoint")
	}
	if !k.p.DeadLetter && !k.d.DeadLetter {
		return
	}
	switch k.dead.State {
	case RouteOpen:
		if k.dead.Caps.Headers == HeadersNone {
			k.warn("DeadLetterTo", fmt.Sprintf("%s does not support headers, so dead letters lose theirs, including the error and attempt count", k.dead.To),
				"choose a destination that supports headers")
		}
	case RouteRefused:
		k.refuse("DeadLetterTo", fmt.Sprintf("cannot publish to %s", k.dead.To), "choose another destination, on any endpoint")
	default:
		k.refuse("DeadLetterTo", "the destination is empty", "set a destination, on any endpoint")
	}
}

// unusedDelays warns of retry delays in a policy that never retries.
func (k *checker) unusedDelays() {
	if !k.p.DeadLetter || k.p.capped() || k.d.Cap {
		return
	}
	check := func(option string, delays bool) {
		if delays {
			k.warn(option, "the retry delay is never used: with DeadLetterTo and no attempt limit, the first failure is dead-lettered",
				"set MaxAttempts or MaxElapsed")
		}
	}
	check("Backoff", k.p.Backoff)
	check("OnPanic", k.d.Panic.Outcome.After > 0)
	check("OnUndecodable", k.d.Undecodable.Outcome.After > 0)
	for _, e := range k.d.Errors {
		check("OnError", e.Outcome.After > 0)
	}
}

// copies checks where copies go on a source with the capabilities s.
func (k *checker) copies(s *Capabilities) {
	if k.dead.Store && !k.p.capped() && !k.d.RetryTo {
		return // the first failure is stored, so nothing is republished
	}
	possible := k.retry.State != RouteNone || k.d.RetryTo
	switch {
	case s.Counts == CountNative:
		if k.d.RetryTo || k.p.RetryTo {
			k.refuse("RetryTo", "this transport counts redeliveries, and republishing a message would reset its count",
				"remove RetryTo; MaxAttempts and DeadLetterTo use the transport's count")
		}
	case !possible && (s.Requeue != RequeueDelayed || k.p.capped()):
		k.refuse("RetryTo", "there is no destination for copies: retries are republished as copies, and this subscription has no address to publish to",
			"retry locally, with LocalRetries or a journal, or set RetryTo or RetryToFunc to a destination that has a consumer")
	case k.retry.State == RouteOpen && k.retry.Caps.Headers == HeadersNone && !k.retry.To.IsZero():
		k.refuse("RetryTo", fmt.Sprintf("%s does not support headers, which retries need for the attempt count", k.retry.To),
			"choose a destination that supports headers")
	}
}

// backoff checks that the maximum delay of a Backoff is achievable.
func (k *checker) backoff(s *Capabilities) {
	longest := k.d.LongestBackoff
	if longest <= 0 || !k.p.capped() && k.p.DeadLetter {
		return // without an attempt limit, the first failure is dead-lettered
	}
	counts := s.Counts == CountNative
	copies := !counts && (k.retry.State != RouteNone || k.d.RetryTo)
	delay := s.Requeue == RequeueDelayed && within(longest, s.MaxDelay)
	hold := s.Requeue != RequeueNone && (s.Extend || within(longest, s.MaxHold))
	if copies || delay || hold {
		return
	}
	if !counts && s.Requeue == RequeueNone {
		return // copies has already reported the missing retry destination
	}
	limit := "it cannot requeue messages"
	switch {
	case s.Requeue == RequeueDelayed && s.MaxDelay > 0:
		limit = fmt.Sprintf("requeue delays must be below MaxDelay %s", shortDuration(s.MaxDelay))
	case s.Requeue != RequeueNone:
		limit = fmt.Sprintf("messages must be settled within MaxHold %s", shortDuration(s.MaxHold))
	}
	k.refuse("Backoff", fmt.Sprintf("the maximum delay %s is too long for this transport: %s", shortDuration(longest), limit),
		"lower the maximum delay of Backoff, or raise the transport's limit")
}

// elapsed warns of a time limit that would be spent in a tight retry loop. Native
// requeues are exempt, because the minimum retry delay spaces them out.
func (k *checker) elapsed(s *Capabilities) {
	if k.p.Elapsed && k.p.MaxAttempts == 0 && !k.p.Backoff && s.Counts == CountNone {
		k.warn("MaxElapsed", fmt.Sprintf("a message that always fails is retried without any delay for %s",
			shortDuration(k.d.MaxElapsed)), "also set Backoff or MaxAttempts")
	}
}

// retries warns when failed messages cannot be retried.
func (k *checker) retries(s *Capabilities) {
	timeout := s.Unsettled == UnsettledOnTimeout && s.Ack == AckSingle
	if s.Requeue != RequeueNone || timeout {
		return
	}
	switch {
	case k.p.Empty():
		k.warn("MaxAttempts", "failed messages are not retried: this transport cannot requeue messages",
			"set LocalRetries, MaxAttempts, DeadLetterTo or Backoff")
	case s.Counts == CountNative && k.p.MaxAttempts != 1 && (k.p.capped() || !k.p.DeadLetter):
		k.warn("MaxAttempts", "failed messages are not retried: this transport cannot requeue messages, and republishing would reset its delivery count",
			"set DeadLetterTo, and remove MaxAttempts or set it to 1")
	}
}
