// SPDX-License-Identifier: Apache-2.0

package core

func (e *explainer) journalText() string {
	longest := e.longestRetry()
	path := longest.successPath()
	if e.retriesLocally(path) {
		return e.localJournalText()
	}
	if longest.Notes&NoteWindow != 0 {
		return "None. " + e.shutdownWithoutJournal() + " Add one with journal: {path: FILE}, or journal.Open and WithJournal."
	}
	if !e.declared.Journal || !makesCopy(path) && !e.policy.DeadLetter {
		return ""
	}
	waiting := "Retries also wait in memory, within the waiting limits. Shutdown leaves them stored. "
	failures := "Copies that cannot be published are parked and not tried again."
	if e.declared.BatchJournal {
		waiting = "Retries wait on disk, with no memory limit, and do not delay shutdown. "
		if e.retry.Returns {
			waiting = "Retries stay on disk until they are handled, and do not delay shutdown. "
		}
		failures = "Failed publishes are parked and tried again. If the journal fails, messages wait unacked."
	}
	if e.dead.Store {
		if !makesCopy(path) {
			failures = "If the journal fails, messages wait unacked."
		}
		failures += " Dead letters are stored here; see longshore dlq."
	}
	if path.has(ActPublishLater) {
		return waiting + failures
	}
	return failures
}

func (e *explainer) shutdownWithoutJournal() string {
	switch e.retry.Caps.Retains {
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
func batchFallback(path Path, i int, then string) string {
	switch failed, rest := path[i].Step.Do, path[i+1:]; {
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
