// SPDX-License-Identifier: Apache-2.0

package fate

import "github.com/longshore-go/longshore/core"

func (e *explainer) describeJournal() string {
	longest := e.longestRetryPlan()
	path := longest.successPath()
	if e.retriesLocally(path) {
		return e.describeLocalJournal()
	}
	if longest.Notes&NoteWindow != 0 {
		return "None. " + e.describeShutdownWithoutJournal() + " Add one with journal: {path: FILE}, or journal.Open and WithJournal."
	}
	if !e.declared.Journal || !makesCopy(path) && !e.policy.DeadLetter {
		return ""
	}
	waiting := "Retries wait on disk, with no memory limit, and do not delay shutdown. "
	if e.retry.Returns {
		waiting = "Retries stay on disk until they are handled, and do not delay shutdown. "
	}
	failures := "Failed publishes are parked and tried again. If the journal fails, messages wait unacked."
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

func (e *explainer) describeShutdownWithoutJournal() string {
	switch e.retry.Caps.Retains {
	case core.RetainProcess:
		return "Shutdown loses waiting retries too."
	case core.RetainTransport:
		return "Shutdown waits for retries, and publishes them early at the drain limit."
	default:
		return "Shutdown waits for retries, and loses them at the drain limit."
	}
}

// describeJournalFallback describes what happens after step i of path fails. The
// argument remainingSteps describes the plan's own fallback. The result adds the
// recovery that the host performs if it has a journal.
func describeJournalFallback(path Path, i int, remainingSteps string) string {
	switch failed, rest := path[i].Step.Do, path[i+1:]; {
	case failed == ActStore:
		return "stay unacked and try again; during shutdown: " + remainingSteps
	case rest.has(ActPark):
		return remainingSteps + "; try again with backoff"
	case failed == ActAck && rest.has(ActForget) && !rest.has(ActPublishLater):
		return remainingSteps + "; the stored copy is kept if the transport gives the message an id"
	default:
		return remainingSteps
	}
}
