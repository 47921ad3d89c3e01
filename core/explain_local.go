// SPDX-License-Identifier: Apache-2.0

package core

// localMechanism returns Overview.Retries for local retries.
func (x *explainer) localMechanism() string {
	text := "local, because the subscription has no address for copies"
	order := "; at this instance, later"
	switch {
	case x.d.SharedJournal:
		text, order = "local, on any replica that shares the journal", "; later"
	case x.p.Local && (x.s.Address != "" || x.s.Requeue != RequeueNone):
		text = "local, as configured"
	}
	text += "; nothing is published, and the host counts attempts"
	if x.d.KeepOrder {
		text += order + " messages of a key wait behind a failed one"
	}
	if x.d.HoldKey {
		text += ", and behind its dead letter until that is replayed or deleted"
	}
	return text
}

// localWords describes the wait of a local retry and what follows it.
func (x *explainer) localWords(path Path, names Names) (words []string) {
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
func (x *explainer) localJournalText() string {
	if x.retry.Store {
		text := "Retries wait on disk, with no memory limit, and do not delay shutdown. If the journal fails, messages wait unacked."
		if x.dead.Store {
			text += " Dead letters are stored here; see longshore dlq."
		}
		return text
	}
	text := "Waiting retries stay unacked, and intake stops when they fill the window."
	if x.s.Ack == AckNone {
		text = "Intake stops when waiting retries fill the window."
	}
	if x.s.Unsettled == UnsettledLost {
		text += " Shutdown waits for them, and loses them at the drain limit."
	}
	if x.d.Journal {
		return "This journal cannot store local retries. " + text
	}
	return "None. " + text + " Add one with journal: {path: FILE}, or journal.Open and WithJournal."
}

// limitsRedeliveries reports whether the source's count can end a message without a handler
// call. Stored local retries ignore that count, unless a fixed ack timeout can void their results.
func (x *explainer) limitsRedeliveries() bool {
	ignored := x.p.Local && x.retry.Store && (x.s.MaxHold == 0 || x.s.Extend)
	return x.s.Counts == CountNative && x.p.MaxAttempts > 0 && !ignored
}
