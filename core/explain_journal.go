// SPDX-License-Identifier: Apache-2.0

package core

// journalText returns Overview.Journal.
func (x *explainer) journalText() string {
	longest := x.longestRetry()
	path := longest.successPath()
	if x.local(path) {
		return x.localJournalText()
	}
	if longest.Notes&NoteWindow != 0 {
		return "None. " + x.shutdownWithoutJournal() + " Add one with journal: {path: FILE}, or journal.Open and WithJournal."
	}
	if !x.d.Journal || !copying(path) && !x.p.DeadLetter {
		return ""
	}
	waiting := "Retries also wait in memory, within the waiting limits. Shutdown leaves them stored. "
	failures := "Copies that cannot be published are parked and not tried again."
	if x.d.BatchJournal {
		waiting = "Retries wait on disk, with no memory limit, and do not delay shutdown. "
		if x.retry.Returns {
			waiting = "Retries stay on disk until they are handled, and do not delay shutdown. "
		}
		failures = "Failed publishes are parked and tried again. If the journal fails, messages wait unacked."
	}
	if x.dead.Store {
		if !copying(path) {
			failures = "If the journal fails, messages wait unacked."
		}
		failures += " Dead letters are stored here; see longshore dlq."
	}
	if path.has(ActPublishLater) {
		return waiting + failures
	}
	return failures
}

func (x *explainer) shutdownWithoutJournal() string {
	switch x.retry.Caps.Retains {
	case RetainProcess:
		return "Shutdown loses waiting retries too."
	case RetainTransport:
		return "Shutdown waits for retries, and publishes them early at the drain limit."
	default:
		return "Shutdown waits for retries, and loses them at the drain limit."
	}
}

// batchFallback adds what a batch journal does by itself after step i of walk has
// failed. then describes the remaining steps.
func batchFallback(walk Path, i int, then string) string {
	switch failed, rest := walk[i].Step.Do, walk[i+1:]; {
	case failed == ActStore:
		return "stay unacked and try again; during shutdown: " + then
	case rest.has(ActPark):
		return then + "; try again with backoff"
	case failed == ActAck && rest.has(ActForget) && !rest.has(ActPublishLater):
		return then + "; the row stays if the message has an identity"
	default:
		return then
	}
}
