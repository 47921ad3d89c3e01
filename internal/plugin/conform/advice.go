// SPDX-License-Identifier: Apache-2.0

package conform

// Advice for failures that can occur in any case, where Case.Fix would mislead.
const (
	fixStart       = "Check the plugin's output for the cause. It must print the handshake line and then answer Describe."
	fixExit        = "Read stdin from startup. At EOF, stop all child processes, remove LONGSHORE_RUN_DIR and exit."
	fixHeartbeat   = "Echo each heartbeat's number from a thread that nothing else can block."
	fixConfigure   = "Make Configure depend only on the settings that it is given."
	fixReports     = "Return one report for each registration and destination, in request order."
	fixCall        = "Check the plugin's log for the cause. A common one is a lock or connection left over from an earlier stream or process."
	fixCrash       = "Check whether the plugin crashed or hung."
	fixStreamOpen  = "Keep the stream open until the host closes it, and check the plugin's log for a crash."
	fixKeepReading = "Read the stream on a thread that never waits for writes or for the broker."
	fixHalfClose   = "After the host half-closes, send all remaining results or receipts and end the stream with OK."

	fixStarted    = "Answer start with exactly one started message that lists the profiles, before sending anything else."
	fixEnded      = "Answer stop with exactly one ended message, after the last delivery, and keep the stream open."
	fixIDs        = "Number deliveries from 1 on each stream, without gaps or reuse, and use those ids in void and sought messages."
	fixProfile    = "Set profile to a zero-based index into the profiles of the started message."
	fixCredit     = "Deliver only while the unsettled messages and bytes are both below the latest window, which starts at 0."
	fixPayload    = "Deliver payloads and headers unchanged, and do not reuse a buffer before it has been sent."
	fixRouting    = "Deliver only the messages that match the subscription's name."
	fixDuplicate  = "Check that only one consumer reads for each subscription, and that it queues each message once."
	fixIdentity   = "Use the source's message id or offset as the identity, or leave it empty."
	fixAttempt    = "Set attempt to the source's delivery count, starting at 1, or do not declare counts."
	fixVoidFirst  = "Send a void for the earlier delivery before redelivering its message."
	fixResults    = "Send at most one result per verdict, in verdict order. Send DONE only if want_result is set or the delivery was voided meanwhile."
	fixOutage     = "If a verdict cannot reach the broker, answer FAILED with a transient fault."
	fixOvercounts = "Declare overcounts, or return such messages to the source without counting the delivery."
	fixUnknownID  = "Answer verdicts for unknown ids, including 0, with STALE and keep the stream open."
	fixHandover   = "After sending handover, deliver nothing from its scopes until their deliveries are settled or voided."
	fixOwnership  = "Answer each confirm_ownership with one ownership message, which has either a positive valid_for or a fault."
	fixReceipts   = "Send exactly one receipt for each published message, with that message's id."

	// Advice for failures that are not the plugin's fault.
	fixTestSetup   = "Check the injector, collector or broker command given to the suite."
	fixEnvironment = "Check the suite's settings and the machine's temporary directory and process limits."
	fixSuite       = "Report this as a bug in longshore."
)

// Advice to append to Case.Fix when a failure may have a general cause, such as a
// crash, rather than one that is specific to the case.
const (
	fixIfManyMiss = "If many cases miss messages, first check that the plugin delivers at all, or raise --wait."
	fixIfManyFail = "If many cases fail this way, first check the plugin's log for a crash or an error."
)

// withCaseFix returns the running case's Fix with the general advice appended.
func (t *Trial) withCaseFix(general string) string {
	if t.fix == "" {
		return general
	}
	return t.fix + " " + general
}
