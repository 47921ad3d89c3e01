// SPDX-License-Identifier: Apache-2.0

package core

// localMechanism returns Overview.Retries for local retries.
func (e *explainer) localMechanism() string {
	text := "local, because the subscription has no address for copies"
	order := "; at this instance, later"
	switch {
	case e.declared.SharedJournal:
		text, order = "local, on any replica that shares the journal", "; later"
	case e.policy.Local && (e.source.Address != "" || e.source.Requeue != RequeueNone):
		text = "local, as configured"
	}
	text += "; nothing is published, and the host counts attempts"
	if e.declared.KeepOrder {
		text += order + " messages of a key wait behind a failed one"
	}
	if e.declared.HoldKey {
		text += ", and behind its dead letter until that is replayed or deleted"
	}
	return text
}

// localWords describes the wait of a local retry and what follows it.
func (e *explainer) localWords(path Path, names Names) (words []string) {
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

// localJournalText returns Overview.Journal for local retries.
func (e *explainer) localJournalText() string {
	if e.retry.Store {
		text := "Retries wait on disk, with no memory limit, and do not delay shutdown. If the journal fails, messages wait unacked."
		if e.dead.Store {
			text += " Dead letters are stored here; see longshore dlq."
		}
		return text
	}
	text := "Waiting retries stay unacked, and intake stops when they fill the window."
	if e.source.Ack == AckNone {
		text = "Intake stops when waiting retries fill the window."
	}
	if e.source.Unsettled == UnsettledLost {
		text += " Shutdown waits for them, and loses them at the drain limit."
	}
	if e.declared.Journal {
		return "This journal cannot store local retries. " + text
	}
	return "None. " + text + " Add one with journal: {path: FILE}, or journal.Open and WithJournal."
}

// limitsRedeliveries reports whether the source's count can end a message without a handler
// call. Stored local retries ignore that count, unless a fixed ack timeout can void their results.
func (e *explainer) limitsRedeliveries() bool {
	ignored := e.policy.Local && e.retry.Store && (e.source.MaxHold == 0 || e.source.Extend)
	return e.source.Counts == CountNative && e.policy.MaxAttempts > 0 && !ignored
}
