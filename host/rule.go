// SPDX-License-Identifier: Apache-2.0

package host

import (
	"context"
	"fmt"
	"math"
	"time"

	"github.com/longshore-go/longshore/core"
)

// Rule configures how a subscription's deliveries are handled; see [Handle]. Only
// [OnError] may be repeated. Duplicate or conflicting rules cause a startup error
// that gives both source locations. Use [WithDefaults] and [Endpoint.Defaults] to
// apply rules to many subscriptions.
type Rule struct {
	name     string
	location location
	set      func(*ruleSet) *problem
}

// problem describes an invalid rule or option and how to fix it.
type problem struct{ message, fix string }

// ruleSet holds the applied rules of one subscription.
type ruleSet struct {
	maxAttempts      uint32
	deadLetter       core.Destination
	causeHeaders     bool
	storeDeadLetters bool              // set by StoreDeadLetters
	collectFor       *core.Destination // set by CollectDeadLetters; see settlement.Options.Collect
	retryTo          core.Destination
	retryFunc        func(core.Message, uint64) (core.Destination, error)
	backoff          Schedule
	maxElapsed       time.Duration
	maxSnoozes       int // the most snoozes for one delivery, from SnoozeLimit
	maxSnoozeTime    time.Duration
	errorRules       []errorClass // the OnError rules, in the order they are tried
	floor            time.Duration
	noFloor          bool
	timeout          time.Duration
	onPanic          Reaction
	onUndecodable    Reaction
	replyTo          core.Destination
	replyOn          *Endpoint // nil for the subscription's endpoint
	publishes        []core.Destination
	forwardRules
	dispatchRules
	localRules
	decodeRules
	typeRules
	inbox          *inboxRules // nil without Inbox
	afterSettle    func(context.Context, Settled)
	onFinalFailure func(context.Context, Failure)
	middleware     []middlewareEntry
	lossy          bool
	shellFilter    bool // the subscription reads standard input, and stops the host instead of making a dead letter

	given     map[string]location // the source location of each rule that is set, by rule name
	defaulted map[string]bool     // the names of the rules that come from defaults
}

// MaxAttempts limits a message to n attempts, including the first. When the last
// attempt fails, the message becomes a dead letter. The default is 10 with a journal, and 1
// on standard input if there is no place for dead letters. Otherwise attempts are unlimited.
//
// If the broker discards messages after a number of deliveries, startup refuses a higher limit for
// native requeues.
//
// Some brokers count a restart or a lost connection as a delivery of each prefetched message;
// [Host.Explain] says which. There, a message that arrives over the limit still gets one attempt,
// even if it had succeeded and only its ack was lost. A message that outlasted the ack timeout does
// not. Without a journal, these extra attempts end when the count is 20 over the limit or reaches
// the broker's own limit.
func MaxAttempts(n int) Rule {
	return Rule{"MaxAttempts", caller(), func(s *ruleSet) *problem {
		if n < 1 || n > math.MaxInt32 {
			return &problem{
				fmt.Sprintf("invalid attempt limit %d", n),
				fmt.Sprintf("use 1 to %d, or omit the rule for the default", math.MaxInt32),
			}
		}
		s.maxAttempts = uint32(n)
		return nil
	}}
}

// DeadLetterOption configures [DeadLetterTo].
type DeadLetterOption func(*ruleSet)

// WithCauses adds the x-longshore-* headers, which record a dead letter's origin
// and cause, even if the destination must embed headers in the payload.
// Destinations with native headers always receive them.
func WithCauses() DeadLetterOption { return func(s *ruleSet) { s.causeHeaders = true } }

// DeadLetterTo publishes a message to d when it runs out of attempts or its handler
// returns [DeadLetter]. Without a journal, [MaxAttempts] or [MaxElapsed], messages go there on
// their first failure. If d has no endpoint, the subscription's is used.
//
// d must not lead back to the same subscription. The original is acked once the dead letter is
// confirmed. If the headers of [WithCauses] would make it too large, the host omits the stack, then
// the reason, then the rest. Headers that d cannot represent are packed into one; see
// [core.DecodeHeaders].
//
// A dead letter keeps its attempt count in [core.CountHeader]. A handler that reads dead letters
// gets each at least once, and continues from that count, except on Pulsar. To retry them, give it
// a higher MaxAttempts, or use MaxElapsed, which starts again.
func DeadLetterTo(d core.Destination, opts ...DeadLetterOption) Rule {
	return Rule{"DeadLetterTo", caller(), func(s *ruleSet) *problem {
		s.deadLetter = d
		for _, o := range opts {
			if o != nil {
				o(s)
			}
		}
		return checkHasName(d)
	}}
}

// RetryTo publishes retry copies to d, which must lead back to this subscription or
// to one with an equivalent handler. The default is the subscription's own address,
// if it has one. If d has no endpoint, the subscription's is used.
//
// Startup refuses RetryTo if the transport counts deliveries, because a copy would reset the count.
// If d is a Pulsar topic that a shared subscription reads, the broker delays the copies, so they
// survive a crash without a journal.
//
// If copies return under another name, a name template sees that name. Use [RetryToFunc] to keep the
// original one.
func RetryTo(d core.Destination) Rule {
	return Rule{"RetryTo", caller(), func(s *ruleSet) *problem {
		s.retryTo = d
		return checkHasName(d)
	}}
}

// RetryToFunc is like [RetryTo] but calls f to choose each destination. f receives
// the message, which it must not retain, and the attempt number (0 if unknown). The
// subscription's worker waits for it. If f returns an error or an unusable
// destination, the message becomes a dead letter, or is dropped under [Lossy]. f is not
// called for dead letters.
func RetryToFunc(f func(m core.Message, attempt uint64) (core.Destination, error)) Rule {
	return Rule{"RetryToFunc", caller(), func(s *ruleSet) *problem {
		s.retryFunc = f
		if f == nil {
			return &problem{"has no function", "pass one, or omit the rule"}
		}
		return nil
	}}
}

// Floor configures the minimum retry delay, which keeps the transport from redelivering
// a failing message in a tight loop. The delay starts at 50 ms for a message's second
// redelivery and grows to longest. It does not apply with [MaxAttempts] or [Backoff],
// or if [DeadLetterTo] dead-letters messages on their first failure. The default is 1
// s. Zero disables the delay, so messages are redelivered as fast as the transport
// allows.
func Floor(longest time.Duration) Rule {
	return Rule{"Floor", caller(), func(s *ruleSet) *problem {
		if longest < 0 {
			return &problem{fmt.Sprintf("invalid delay %v", longest), "use a positive duration, or 0 to disable the minimum retry delay"}
		}
		s.floor, s.noFloor = longest, longest == 0
		return nil
	}}
}

// Timeout cancels the context of the handler and its middleware d after they
// receive a message or batch. The handler's return value still determines the
// outcome. By default there is no timeout.
func Timeout(d time.Duration) Rule {
	return Rule{"Timeout", caller(), func(s *ruleSet) *problem {
		if d <= 0 {
			return &problem{fmt.Sprintf("invalid timeout %v", d), "use a positive duration, or omit the rule for no limit"}
		}
		s.timeout = d
		return nil
	}}
}

// OnPanic sets the outcome of a handler panic. The default is [AsRetry]. The panic
// is always logged with its stack. For returned errors, see [OnError].
func OnPanic(r Reaction) Rule {
	return Rule{"OnPanic", caller(), func(s *ruleSet) *problem {
		s.onPanic = r
		return checkReaction(r)
	}}
}

// OnUndecodable sets the outcome for a message that cannot be decoded. The default
// is [AsDeadLetter]. Under [Lossy] it is [AsDrop], except with [HandleTypes], [CloudEvents]
// or a schema registry. The failure is always logged, and the handler is not called.
//
// This JSON is undecodable too:
//   - An object that has members, none of which matches a field of the handler's struct. The member of
//     [TypeField] counts as a match, unless another member is an object. If every field is a pointer, or is
//     tagged omitempty or omitzero, the handler gets an empty value instead, with one warning.
//   - A payload of type application/cloudevents+json without [CloudEvents], unless the struct has a
//     field for data, data_base64, source or specversion.
//   - null for a struct or a scalar, unless you add [AllowNull].
func OnUndecodable(r Reaction) Rule {
	return Rule{"OnUndecodable", caller(), func(s *ruleSet) *problem {
		s.onUndecodable = r
		return checkReaction(r)
	}}
}

func checkHasName(d core.Destination) *problem {
	if d.Name == "" {
		return &problem{"names no destination", "pass the name to publish to, as in endpoint.To(\"name\")"}
	}
	return nil
}

func checkReaction(r Reaction) *problem {
	if !r.valid() {
		return &problem{fmt.Sprintf("unknown reaction %d", int64(r)), "use FailFast, AsAck, AsRetry, AsRetryAfter, AsDrop, AsDeadLetter or NeverRetry"}
	}
	return nil
}
