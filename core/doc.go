// SPDX-License-Identifier: Apache-2.0

// Package core defines longshore's shared types and decides how messages are
// settled. It needs no other module, does no I/O and starts no goroutines.
//
// # For services
//
// Start with package host. A service needs only these names from core:
//
//   - [Message], [Headers] and [Header] are a raw message. [IDHeader] sets its id.
//   - [Destination] is a name to publish to on an endpoint.
//   - [Fault] is a transport error. Test its [FaultCode] or Transient flag.
//   - [Outcome] is a handler's result, as reported to hooks and meters.
//   - [Table] is the result of Host.Explain. Print [Table.Summary].
//   - [ReasonHeader] and its group, and [DecodeHeaders], read dead letters.
//
// # For transports
//
// A transport declares its [Capabilities] and [Publishing] with their mode
// constants, and applies each [VerdictKind]. Its settings can use [Secret] and
// [Duration], and it reports invalid ones with a [Diagnostic]. See package
// pluginapi.
//
// # For the host and tools
//
// The names that only the host needs are marked as deprecated. They keep working.
//
// [Decide] takes a retry [Policy] and a [Case], which holds a handler's outcome and
// the source's capabilities. It produces a [Plan]: the steps that settle the
// message. If the source cannot requeue and count a message, the plan republishes
// it instead. The republished message is called a copy. The host executes the plan
// with a [Cursor].
//
// [Check] validates a policy at startup, [Explain] describes its plans, and [Fate]
// computes what a crash after each step can lose or duplicate.
package core

// The files decide*.go build and step through plans, and check*.go validate
// policies. The files explain*.go only describe plans and never affect them. The
// other files define the shared types.
