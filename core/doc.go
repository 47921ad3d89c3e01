// SPDX-License-Identifier: Apache-2.0

// Package core is the engine that decides what happens to each message, and defines
// longshore's shared types. It needs no other module, does no I/O and starts no goroutines.
//
// # From capabilities to a plan
//
// Brokers differ in what they can do with a failed message. The engine gives a handler the
// same retry policy on all of them, in three steps. The example runs them in order.
//
//  1. A transport declares the [Capabilities] of each subscription: whether it has acks and
//     nacks, counts deliveries, and has an address that leads back to the subscription.
//  2. At startup, [ChooseRoute] picks the retry route from the capabilities, the [Policy] and
//     the journal. A nack asks the broker to redeliver the message. A copy is the message
//     published again, with its attempt count in a header. A local retry waits in the host's
//     journal. [Check] refuses a policy that no route can carry out.
//  3. After each handler call, [BuildPlan] turns the [Outcome] into a [Plan], such as "publish a
//     copy, then ack". The plan includes a fallback for each step that can fail. The host
//     executes it with a [Cursor].
//
// [Explain] describes the same plans in words, [EndingOf] computes what a crash after each step can
// lose or duplicate, and [Risks] lists the settings that can lose messages. The host chooses no
// fallback outside a plan, so its behavior cannot drift from these descriptions.
//
// Package host makes all of these calls. Services and transports need not call any of them.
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

// The file route.go chooses the route, decide*.go build and step through plans, and check*.go
// validate policies. The files explain*.go only describe plans and never affect them. The other
// files define the shared types.
