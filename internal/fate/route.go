// SPDX-License-Identifier: Apache-2.0

package fate

import (
	"slices"
	"time"

	"github.com/longshore-go/longshore/core"
)

// Choice is the result of [ChooseRoute].
type Choice struct {
	Kind   core.RetryKind // the route of an ordinary handler error
	Reason string         // why Kind was chosen, as a phrase that follows "because"

	// A handler can request a delay that the route in Kind cannot provide. These fields restrict the
	// routes of all retries, including those. Each field implies the ones above it.
	NoCopies  bool // local retries replace copies: the Route in [Case] is Local
	NoNacks   bool // local retries replace nacks too: the [Policy] is Local
	Requested bool // a rule or default requests local retries, so the transport need not support the policy
}

// ChooseRoute chooses how a subscription retries: by a nack, a copy or a local retry. It is a
// pure function of the retry policy, the source's capability sets, and the rules and journal in d.
// It ignores p.Local, which the caller sets from the result.
//
// Kind and Reason describe the first capability set. The other fields hold for all of them.
// Without a capability set, ChooseRoute assumes the weakest.
func ChooseRoute(p Policy, profiles []core.Capabilities, d Declared) Choice {
	if len(profiles) == 0 {
		profiles = []core.Capabilities{{}}
	}
	source := &profiles[0]
	var c Choice
	nackProblem := whyNackFails(&p, source, p.Backoff, d.LongestBackoff)
	copyProblem := whyNoCopies(&p, profiles, &d)

	switch request := whyLocalIsRequested(&p, profiles, &d); {
	case request != "":
		c = Choice{Kind: core.RetryLocal, Reason: request, NoNacks: true, Requested: true}
	case reachesDeliveryLimit(&p, profiles):
		c = Choice{Kind: core.RetryLocal, Reason: "unlimited nacks would reach the broker's delivery limit", NoNacks: true}
	case copyProblem != "" && !slices.ContainsFunc(profiles, canNack):
		// Retry locally even without a retry policy, so that failed messages are not discarded.
		c = Choice{Kind: core.RetryLocal, Reason: noNack + ", and " + copyProblem, NoNacks: true}
	case nackProblem != "" && copyProblem != "":
		c = Choice{Kind: core.RetryLocal, Reason: nackProblem + ", and " + copyProblem}
	case nackProblem != "" && (p.RetryTo || slices.ContainsFunc(profiles, hasAddress)):
		c = Choice{Kind: core.RetryCopy, Reason: nackProblem}
	case canNack(*source):
		c = Choice{Kind: core.RetryNack, Reason: "the transport can requeue"}
	case source.Unsettled == core.UnsettledOnTimeout && source.Ack != core.AckCumulative:
		c = Choice{Kind: core.RetryTimeout, Reason: noNack}
	case !p.hasLimit() && !p.Backoff:
		c = Choice{Kind: core.RetryNone, Reason: noNack + " and no retry policy is set"}
	default:
		c = Choice{Kind: core.RetryNone, Reason: noNack + " and copies cannot be used"}
	}
	c.NoCopies = c.NoNacks || copyProblem != ""

	// Whichever route is available, the policy may give up at the first failure.
	switch {
	case p.MaxAttempts == 1:
		c.Kind, c.Reason = core.RetryNone, "the attempt limit is 1"
	case p.neverRetries():
		c.Kind, c.Reason = core.RetryNone, "a dead-letter destination is set without an attempt limit"
	}
	return c
}

const (
	noNack  = "the transport has no nack"
	noCount = "the transport does not count redeliveries"
)

// whyLocalIsRequested names the rule or default that makes all retries local, or returns "".
func whyLocalIsRequested(p *Policy, profiles []core.Capabilities, d *Declared) string {
	switch {
	case d.KeepOrder:
		return "each key is kept in order"
	case d.LocalRetries:
		return "the subscription asks for local retries"
	case !d.PreferLocal || p.RetryTo:
		return ""
	}
	// Under the service defaults, retries are local unless the transport fully supports them.
	for _, source := range profiles {
		switch {
		case !canNack(source):
			return noNack
		case source.Counts != core.CountNative:
			return noCount
		case source.Requeue != core.RequeueDelayed:
			return "the transport cannot delay a nack"
		case source.MaxDelay > 0:
			// A transport that limits the delay usually keeps the message unacked, which slows other messages.
			return "the transport limits the delay of a nack"
		}
	}
	return ""
}

// reachesDeliveryLimit reports whether nacks could go on until the broker discards the message.
func reachesDeliveryLimit(p *Policy, profiles []core.Capabilities) bool {
	if p.MaxAttempts > 0 || p.neverRetries() || p.RetryTo {
		return false
	}
	return slices.ContainsFunc(profiles, func(source core.Capabilities) bool {
		return source.MaxDeliveries > 0 && source.Reject != core.RejectDeadLetters
	})
}

// whyNackFails says why a retry needs a copy or a local retry. It returns "" if the transport can
// carry out the retry. [BuildPlan] calls it for each retry, with that retry's delay.
func whyNackFails(p *Policy, source *core.Capabilities, delayed bool, delay time.Duration) string {
	switch {
	case source.Counts == core.CountNative:
		return "" // use no copy, because it would reset the transport's delivery count
	case !delayed && !p.hasLimit():
		return "" // there is no delay to apply, and no attempt to count
	case source.Requeue == core.RequeueNone:
		return noNack
	case p.hasLimit():
		return noCount
	case source.Requeue != core.RequeueDelayed || !belowLimit(delay, source.MaxDelay):
		return "the transport cannot delay a nack that long"
	}
	return ""
}

// whyNoCopies says why local retries must replace copies, or returns "".
func whyNoCopies(p *Policy, profiles []core.Capabilities, d *Declared) string {
	lacksCount := func(source core.Capabilities) bool { return source.Counts != core.CountNative }
	copiesFanOut := func(source core.Capabilities) bool { return source.FansOut && (lacksCount(source) || !canNack(source)) }
	needsAddress := func(source core.Capabilities) bool { return needsCopies(p, &source, d.StoreDeadLetters) }
	switch {
	case p.RetryTo:
		return "" // the user has chosen copies
	case slices.ContainsFunc(profiles, copiesFanOut):
		return "a copy would reach other consumer groups"
	case d.SharedJournal && slices.ContainsFunc(profiles, lacksCount):
		// A copy could be stranded in the broker session of a replica that never returns.
		return "replicas share the journal"
	case !d.Journal:
		return ""
	case d.Reply.State != RouteNone:
		return "" // the requester has usually stopped waiting by the time a stored retry runs
	case !slices.ContainsFunc(profiles, hasAddress) && slices.ContainsFunc(profiles, needsAddress):
		return "the subscription has no address for copies"
	}
	return ""
}

// needsCopies reports whether some retry on the source would need a destination for its copy. Any
// handler may ask for a delay, so this can be true even without a retry policy.
func needsCopies(p *Policy, source *core.Capabilities, storesDeadLetters bool) bool {
	return !keepsFirstFailure(p, storesDeadLetters) && whyNackFails(p, source, true, 0) != ""
}

// keepsFirstFailure reports whether the first failure becomes a dead letter, so that copies need no destination.
func keepsFirstFailure(p *Policy, storesDeadLetters bool) bool {
	return (storesDeadLetters || p.Lossless && p.DeadLetter) && !p.hasLimit()
}

func canNack(source core.Capabilities) bool { return source.Requeue != core.RequeueNone }

func hasAddress(source core.Capabilities) bool { return source.Address != "" }
