// SPDX-License-Identifier: Apache-2.0

package fate

import "github.com/longshore-go/longshore/core"

// describeLocalRetries says where local retries run and how they are ordered, for
// [core.Overview.Retries].
func (e *explainer) describeLocalRetries() string {
	text := "; nothing is published, and the host counts attempts"
	order := "; within this instance, later"
	if e.declared.SharedJournal {
		text, order = "; they run on any replica"+text, "; later"
	}
	if e.declared.KeepOrder {
		text += order + " messages of a key wait for a failed one"
	}
	if e.declared.HoldKey {
		text += ", and for its dead letter to be replayed or deleted"
	}
	return text
}

// describeLocalSteps describes the wait of a local retry and what follows it.
func (e *explainer) describeLocalSteps(path Path, names Names) (words []string) {
	for _, d := range path {
		if d.Step.Delay == 0 {
			continue
		}
		wait := "wait " + names.Delay(d.Step.Delay)
		if d.Step.Do == ActRedeliver {
			wait += " in memory"
		}
		words = append(words, wait)
	}
	return append(words, "run again")
}

// describeLocalJournal says where local retries wait, for [core.Overview.Journal].
func (e *explainer) describeLocalJournal() string {
	if e.retry.Store {
		text := "Retries wait on disk, with no memory limit, and do not delay shutdown. If the journal fails, messages wait unacked."
		if e.dead.Store {
			text += " Dead letters are stored here; see longshore dlq."
		}
		return text
	}
	text := "Waiting retries stay unacked, and receiving pauses when they fill the window."
	if e.source.Ack == core.AckNone {
		text = "Receiving pauses when waiting retries fill the window."
	}
	if e.source.Unsettled == core.UnsettledLost {
		text += " Shutdown waits for them, and loses them at the drain limit."
	}
	return "None. " + text + " Add one with journal: {path: FILE}, or journal.Open and WithJournal."
}

// skipsHandlerOverLimit reports whether the host skips the handler once the source's
// delivery count exceeds the attempt limit. With local retries in a journal, the host
// normally ignores that count. It still uses the count if the source has a fixed ack
// timeout, which can expire before the handler's result is stored.
func (e *explainer) skipsHandlerOverLimit() bool {
	ignored := e.policy.Local && e.retry.Store && (e.source.MaxHold == 0 || e.source.Extend)
	return e.source.Counts == core.CountNative && e.policy.MaxAttempts > 0 && !ignored
}
