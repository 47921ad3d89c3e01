// SPDX-License-Identifier: Apache-2.0

package conform

// Headings of docs/internals/protocol.md, as reports cite them.
const (
	sectionHandshake    = "1. Process, Handshake"
	sectionParentExit   = "1. Process, Parent-death detection"
	sectionEnvironment  = "1. Process, Environment"
	sectionSignals      = "1. Process, Signals"
	sectionStdio        = "1. Process, Standard input and output of the host"
	sectionLog          = "1. Process, Log"
	sectionCalls        = "2. Calls"
	sectionCapabilities = "3. Capabilities"
	sectionStreams      = "4. Subscriptions"
	sectionCredit       = "4. Subscriptions, Credit"
	sectionDeliveries   = "4. Subscriptions, Deliveries"
	sectionVerdicts     = "4. Subscriptions, Verdicts"
	sectionVoid         = "4. Subscriptions, Void"
	sectionHandover     = "4. Subscriptions, Handover"
	sectionOwnership    = "4. Subscriptions, Ownership"
	sectionSeek         = "4. Subscriptions, Seek"
	sectionSchemas      = "4. Subscriptions, Schemas"
	sectionQueues       = "4. Subscriptions, Queues"
	sectionPublishing   = "5. Publishing"
	sectionAborting     = "5. Publishing, Aborting publishes"
	sectionSupervision  = "6. Supervision"
	sectionLimits       = "7. Limits"
)
