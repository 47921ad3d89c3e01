// SPDX-License-Identifier: Apache-2.0

// Package core defines the types that services, transports and the host share. It needs no
// other module, does no I/O and starts no goroutines.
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
package core
