// SPDX-License-Identifier: Apache-2.0

package host

type localRules struct {
	local            bool
	prefersLocal     bool // see fate.Declared.PreferLocal
	keepOrder        bool
	allowReordering  bool
	holdOnDeadLetter bool // set by HoldOnDeadLetter
}

// LocalRetries retries a failed message in this subscription alone, instead of
// requeueing it or publishing a copy. The message keeps its name, headers and ID. Use
// it when other consumers read the same topic. Without a retry limit or a dead-letter
// destination, a message is retried until it succeeds.
//
// With a journal, the message is stored and acked, and attempts are counted across restarts.
// Otherwise it waits unacked in the subscription's [Window], and a crash or a lost connection
// resets its attempt count.
//
// With a journal, local retries are the default on most transports; see [WithServiceDefaults].
// Under [Lossy], they are the default only if replicas share the journal, or if the subscription
// has no address for copies and does not use [HandleReply]. Even without a journal, they replace
// copies on a transport that declares core.Capabilities.FansOut, unless [RetryTo] is set.
// Without [MaxAttempts], they also replace requeues if the broker would discard a message
// at a delivery limit of its own.
//
// Due retries and new messages take turns. On a transport that drops messages when its queue is
// full, such as MQTT, new messages go first. Stored retries and replays then use idle workers, and
// get at least one turn in 33.
//
// Without a journal, intake stops when waiting retries fill the window (L-FULL) or reach the
// broker's limit on unacked messages. Startup refuses a backoff that reaches a fixed ack timeout.
// Shutdown leaves waiting messages to the transport. If that would lose them, it waits for their
// retries, or for one retry if they are unlimited.
func LocalRetries() Rule {
	return Rule{"LocalRetries", caller(), func(s *ruleSet) *problem {
		s.local = true
		return nil
	}}
}

// KeepOrderOption configures [KeepOrder].
type KeepOrderOption func(*ruleSet)

// HoldOnDeadLetter keeps later messages of a key waiting until its dead letter is replayed
// successfully or deleted. It needs [StoreDeadLetters].
func HoldOnDeadLetter() KeepOrderOption { return func(s *ruleSet) { s.holdOnDeadLetter = true } }

// KeepOrder keeps the order of [ByKey] or [ByKeyFunc] through failures. While a message waits
// for a retry or is snoozed, later messages of its key wait behind it, and other keys continue.
// A message that is dead-lettered, dropped or left to the transport releases its key.
//
// It implies [LocalRetries], and cannot be used with [HandleBatch]. The order kept is that of
// arrival at this host, or at any replica that shares its journal. A broker that keeps a key on
// one replica uses the key of [WithKey], so ByKeyFunc must return the same one.
func KeepOrder(opts ...KeepOrderOption) Rule {
	return Rule{"KeepOrder", caller(), func(s *ruleSet) *problem {
		s.local, s.keepOrder = true, true
		for _, o := range opts {
			if o != nil {
				o(s)
			}
		}
		return nil
	}}
}

// AllowReordering lets newer messages of a key overtake one that waits for a retry. The key can then
// end on an old value, so use it only if the handler does not depend on the order. It overrides a
// default [KeepOrder].
func AllowReordering() Rule {
	return Rule{"AllowReordering", caller(), func(s *ruleSet) *problem {
		s.allowReordering = true
		return nil
	}}
}

// orderFindings reports a KeepOrder rule whose requirements are not met.
func (s *servedSubscription) orderFindings() []Finding {
	f, rules := s.newFinding(), s.rules()
	switch {
	case !rules.keepOrder:
		return nil
	case s.config.handler.funcName == "HandleBatch":
		f.Message, f.Fix = "cannot be used with batches, where a later message can succeed beside a failed one", "handle single messages, or remove this rule"
	case !rules.keyed():
		f.Message, f.Fix = "needs a key", "add ByKey or ByKeyFunc"
	case rules.holdOnDeadLetter && !rules.storeDeadLetters:
		f.Message, f.Fix = "only a stored dead letter can hold its key", "add StoreDeadLetters, or remove HoldOnDeadLetter"
	default:
		return nil
	}
	f.Option, f.Places = "KeepOrder", locationStrings(s.locationOf("KeepOrder"))
	return []Finding{f}
}
