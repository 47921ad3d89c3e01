// SPDX-License-Identifier: Apache-2.0

package fate

import (
	"fmt"
	"slices"
	"time"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/internal/text/term"
)

// Declared holds the handler and host options that [ChooseRoute], [Check] and [Explain]
// need in addition to the [Policy].
type Declared struct {
	Cap            bool          // MaxAttempts was set explicitly, possibly to 0
	RetryTo        bool          // RetryTo or RetryToFunc is set
	DeadLetter     bool          // DeadLetterTo is set
	LongestBackoff time.Duration // maximum delay of the Backoff
	MaxElapsed     time.Duration // time limit for retries, from the first failure; 0 = none
	Floor          time.Duration // largest value that the minimum retry delay grows to (see [Floor]); 0 = disabled
	Forward        Route         // where messages are forwarded before the ack, if anywhere
	Reply          Route         // where replies are sent before the ack, if anywhere
	Publishes      []Route       // destinations of the Publishes rule, for messages sent after the handler returns
	Panic          Reaction      // how a panic is treated; zero = retry
	Undecodable    Reaction      // how an undecodable message is treated; zero = drop
	Errors         []ErrorClass  // handler errors that have their own reaction
	Snooze         SnoozeLimits
	Journal        bool
	Workers        int // number of concurrent handler calls; 0 means 1
	ByKey          bool
	Batch          int  // maximum batch size; 0 means 1
	KeepOrder      bool // later messages of a key wait for one that is being retried
	HoldKey        bool // a stored dead letter also blocks the later messages of its key
	SharedJournal  bool // all replicas use one journal
	Inbox          bool // the handler's work and publishes commit in one transaction
	DropsOverflow  bool // the source discards new messages if the host is slow to take them

	LocalRetries     bool // LocalRetries is set
	PreferLocal      bool // local retries are the default, unless the transport fully supports nacks
	StoreDeadLetters bool // dead letters are stored in the journal
}

// Reaction is the outcome that a failure maps to. The zero value selects the
// default.
type Reaction struct {
	Outcome core.Outcome // Cause is ignored
	Spent   bool         // treat the failure as the last attempt, so that it is not retried
}

// ErrorClass maps a class of handler errors to a reaction.
type ErrorClass struct {
	Match string // description of the class
	Reaction
}

// SnoozeLimits limits how often and how long a handler may postpone one delivery. With
// the zero value, [Explain] omits snoozing.
type SnoozeLimits struct {
	Times int
	Total time.Duration
}

// Check validates a policy against a source's capability sets. The arguments retry and
// dead are the routes for retry copies and dead letters. Check returns errors first,
// then warnings, without duplicates.
//
// If a destination cannot be published to, give its route the state [RouteRefused]. For
// a RetryToFunc, use [RouteOpen], or use [RouteNone] and set Declared.RetryTo. Check
// does not detect dead letters that loop back to their own subscription.
func Check(p Policy, profiles []core.Capabilities, retry, dead Route, d Declared) []core.Finding {
	c := checker{policy: p, retry: retry, dead: dead, declared: d}
	c.checkRanges()
	c.checkDestinations()
	c.checkUnusedDelays()
	for i := range profiles {
		s := &profiles[i]
		if err := s.Valid(); err != nil {
			c.addError("", "the transport reports inconsistent capabilities: "+err.Error(), "report it to the transport's author")
			continue
		}
		c.checkAckTimeout(s)
		c.checkOrder(s)
		if p.Local && retry.Local {
			continue
		}
		c.checkCopies(s)
		c.checkBackoff(s)
		c.checkMaxElapsed(s)
		c.checkRetries(s)
		c.checkDeliveryLimit(s)
	}
	slices.SortStableFunc(c.findings, func(a, b core.Finding) int {
		switch {
		case a.Warning == b.Warning:
			return 0
		case b.Warning:
			return -1
		default:
			return 1
		}
	})
	return c.findings
}

// checker holds the arguments of Check and collects its findings.
type checker struct {
	policy      Policy
	retry, dead Route
	declared    Declared
	findings    []core.Finding
}

func (c *checker) add(f core.Finding) {
	if !slices.Contains(c.findings, f) {
		c.findings = append(c.findings, f)
	}
}

func (c *checker) addError(option, message, fix string) {
	c.add(core.Finding{Option: option, Message: message, Fix: fix})
}

func (c *checker) addWarning(option, message, fix string) {
	c.add(core.Finding{Warning: true, Option: option, Message: message, Fix: fix})
}

func (c *checker) checkRanges() {
	if c.declared.Cap && c.policy.MaxAttempts == 0 {
		c.addError("MaxAttempts", "0 allows no attempts", "use 1 or more, or omit it for no attempt limit")
	}
	if c.declared.LongestBackoff < 0 {
		c.addError("Backoff", fmt.Sprintf("the maximum delay %s is negative", c.declared.LongestBackoff), "use delays of 0 or more")
	}
	if c.declared.MaxElapsed < 0 {
		c.addError("MaxElapsed", fmt.Sprintf("%s is negative", c.declared.MaxElapsed), "use a positive duration, or omit it for no time limit")
	}
	if c.declared.Floor < 0 {
		c.addError("Floor", fmt.Sprintf("%s is negative", c.declared.Floor), "use a positive duration, or 0 to disable it")
	}
	if c.declared.Workers < 0 {
		c.addError("Workers", fmt.Sprintf("%d is negative", c.declared.Workers), "use 1 or more")
	}
}

func (c *checker) checkDestinations() {
	if c.retry.State == RouteRefused {
		c.addError("RetryTo", fmt.Sprintf("cannot publish to %s", c.retry.To), "choose another destination, on any endpoint")
	}
	if !c.policy.DeadLetter && !c.declared.DeadLetter {
		return
	}
	switch c.dead.State {
	case RouteOpen:
		if c.dead.Caps.Headers == core.HeadersNone {
			c.addWarning("DeadLetterTo", fmt.Sprintf("%s does not support headers, so dead letters lose theirs, including the error and attempt count", c.dead.To),
				"choose a destination that supports headers")
		}
	case RouteRefused:
		c.addError("DeadLetterTo", fmt.Sprintf("cannot publish to %s", c.dead.To), "choose another destination, on any endpoint")
	default:
		c.addError("DeadLetterTo", "the destination is empty", "set a destination, on any endpoint")
	}
}

// checkUnusedDelays warns of retry delays in a policy that never retries.
func (c *checker) checkUnusedDelays() {
	if !c.policy.neverRetries() || c.declared.Cap {
		return
	}
	check := func(option string, hasDelay bool) {
		if hasDelay {
			c.addWarning(option, "the retry delay is never used: with DeadLetterTo and no attempt limit, the first failure is dead-lettered",
				"set MaxAttempts or MaxElapsed")
		}
	}
	check("Backoff", c.policy.Backoff)
	check("OnPanic", c.declared.Panic.Outcome.After > 0)
	check("OnUndecodable", c.declared.Undecodable.Outcome.After > 0)
	for _, e := range c.declared.Errors {
		check("OnError", e.Outcome.After > 0)
	}
}

// checkCopies checks that retry copies have a usable destination, if retries on this
// source are made by copying.
func (c *checker) checkCopies(source *core.Capabilities) {
	if keepsFirstFailure(&c.policy, c.dead.Store) && !c.declared.RetryTo {
		return
	}
	hasRoute := c.retry.State != RouteNone || c.declared.RetryTo
	switch {
	case source.Counts == core.CountNative:
		if c.declared.RetryTo || c.policy.RetryTo {
			c.addError("RetryTo", "this transport counts redeliveries, and republishing a message would reset its count",
				"remove RetryTo; MaxAttempts and DeadLetterTo use the transport's count")
		}
	case !hasRoute && needsCopies(&c.policy, source, c.dead.Store):
		c.addError("RetryTo", "there is no destination for copies: retries are republished as copies, and this subscription has no address to publish to",
			"retry locally, with LocalRetries or a journal, or set RetryTo or RetryToFunc to a destination that has a consumer")
	case c.retry.State == RouteOpen && c.retry.Caps.Headers == core.HeadersNone && !c.retry.To.IsZero():
		c.addError("RetryTo", fmt.Sprintf("%s does not support headers, which retries need for the attempt count", c.retry.To),
			"choose a destination that supports headers")
	}
}

// checkBackoff checks that the source can delay a retry by the Backoff's maximum delay.
func (c *checker) checkBackoff(source *core.Capabilities) {
	longest := c.declared.LongestBackoff
	if longest <= 0 || c.policy.neverRetries() {
		return // skip the check: there is no delay, or the first failure is dead-lettered without a retry
	}
	sourceCounts := source.Counts == core.CountNative
	canCopy := !sourceCounts && (c.retry.State != RouteNone || c.declared.RetryTo)
	canDelay := source.Requeue == core.RequeueDelayed && belowLimit(longest, source.MaxDelay)
	canStayUnacked := source.Requeue != core.RequeueNone && (source.Extend || belowLimit(longest, source.MaxHold))
	if canCopy || canDelay || canStayUnacked {
		return
	}
	if !sourceCounts && source.Requeue == core.RequeueNone {
		return // add no finding: checkCopies has already reported the missing retry destination
	}
	limit := "it cannot requeue messages"
	switch {
	case source.Requeue == core.RequeueDelayed && source.MaxDelay > 0:
		limit = fmt.Sprintf("requeue delays must be below MaxDelay %s", term.ShortDuration(source.MaxDelay))
	case source.Requeue != core.RequeueNone:
		limit = fmt.Sprintf("messages must be settled within MaxHold %s", term.ShortDuration(source.MaxHold))
	}
	c.addError("Backoff", fmt.Sprintf("the maximum delay %s is too long for this transport: %s", term.ShortDuration(longest), limit),
		"lower the maximum delay of Backoff, or raise the transport's limit")
}

// checkMaxElapsed warns if MaxElapsed is set with no Backoff or attempt limit, which
// retries a failing message in a tight loop. A source that counts deliveries is exempt:
// it retries by requeuing, and requeues have a minimum delay.
func (c *checker) checkMaxElapsed(source *core.Capabilities) {
	if c.policy.Elapsed && c.policy.MaxAttempts == 0 && !c.policy.Backoff && source.Counts == core.CountNone {
		c.addWarning("MaxElapsed", fmt.Sprintf("a message that always fails is retried without any delay for %s",
			term.ShortDuration(c.declared.MaxElapsed)), "also set Backoff or MaxAttempts")
	}
}

// checkRetries warns when failed messages cannot be retried.
func (c *checker) checkRetries(source *core.Capabilities) {
	redeliversOnTimeout := source.Unsettled == core.UnsettledOnTimeout && source.Ack == core.AckSingle
	if source.Requeue != core.RequeueNone || redeliversOnTimeout {
		return
	}
	switch {
	case c.policy.Empty():
		c.addWarning("MaxAttempts", "failed messages are not retried: this transport cannot requeue messages",
			"set LocalRetries, MaxAttempts, DeadLetterTo or Backoff")
	case source.Counts == core.CountNative && c.policy.MaxAttempts != 1 && !c.policy.neverRetries():
		c.addWarning("MaxAttempts", "failed messages are not retried: this transport cannot requeue messages, and republishing would reset its delivery count",
			"set DeadLetterTo, and remove MaxAttempts or set it to 1")
	}
}

// checkDeliveryLimit checks that the policy stops retrying before the source reaches
// its own delivery limit and discards the message.
func (c *checker) checkDeliveryLimit(source *core.Capabilities) {
	const fix = "set MaxAttempts to at most %d, raise the broker's limit, or use LocalRetries"
	switch limit, p := source.MaxDeliveries, &c.policy; {
	case limit == 0:
	case p.MaxAttempts > limit:
		c.addError("MaxAttempts", fmt.Sprintf("%d is more than the broker allows: it discards a message after %d deliveries", p.MaxAttempts, limit),
			fmt.Sprintf(fix, limit))
	case p.MaxAttempts == 0 && !p.neverRetries() && source.Reject != core.RejectDeadLetters:
		c.addError("MaxAttempts", fmt.Sprintf("the broker discards a message that keeps failing after %d deliveries", limit), fmt.Sprintf(fix, limit))
	}
}
