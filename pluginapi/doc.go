// SPDX-License-Identifier: Apache-2.0

// Package pluginapi is the SDK for writing transport plugins. Most transports should
// use package [github.com/longshore-go/longshore/pluginapi/driver], which implements
// the interfaces below.
//
// A [Transport] is configured into an [Endpoint], which connects to give a [Conn],
// which opens each [Subscription]. Pass the Transport to [Serve] in main.
//
// A transport declares its capabilities as data: a [Spec] for the whole transport,
// [core.Capabilities] for each subscription and [core.Publishing] for each
// destination. The host plans acks and retries from them and never requests
// anything else. See docs/internals/writing-a-transport.md for a tutorial.
//
// # Lifecycle
//
//  1. Describe returns the same Spec on every call. No I/O.
//  2. Configure receives settings that already match the schema. Called once. No
//     I/O.
//  3. Inspect reports capabilities and configuration errors for all registrations
//     and destinations. May be repeated. No I/O.
//  4. Connect opens connections, given the previous process's resume state.
//     Repeated only after a failure.
//  5. Subscribe, Publish and Request handle traffic. Each subscription runs one
//     Receive and one Settle concurrently. Each endpoint runs one Publish at a
//     time.
//  6. Subscription.Close follows the last verdicts at shutdown. If the host exits,
//     it is called without further verdicts.
//  7. Conn.Close stops receiving, flushes accepted publishes and verdicts within
//     its context, and returns resume state.
//
// The SDK rejects out-of-order calls before they reach the transport.
//
// # The path of a message
//
// Receive returns a [Batch] with a [Delivery]. The host runs its handler and sends
// back a [Verdict], such as an ack, which Settle applies and answers with a
// [Result]. In the other direction, Publish takes an [Outgoing] and reports a
// [Receipt].
//
// [Held] adds delayed requeues to a subscription, and [Cumulative] adapts a source
// with cumulative acks. Return the result of either from Subscribe without wrapping
// it. Package plugintest runs the conformance suite.
//
// # What the SDK does
//
// The SDK handles delivery ids, flow control and framing. A [Delivery] has a Handle
// of your choice that is returned in its [Verdict], and [Room] tells Receive how
// much to return. Deliveries are batched into frames automatically, so Receive may
// return one at a time.
//
// The SDK validates settings and options against their schemas, verdicts against
// the delivery's profile, and messages against protocol and destination limits. A
// subscription that declares more than Inspect did ends with a fault naming the
// field. A panic in a call from the SDK fails that call or stream, not the process.
//
// # What the transport does
//
// A transport that does not use package driver must also:
//
//   - Report in Inspect which subscriptions compete (Shares), and which receive a
//     destination's messages (ReturnsTo, Exactly).
//   - Return a [Void] at once after a disconnect, rebalance or expired lease, and
//     before any redelivery.
//   - Follow the rules for verdicts and publishing in docs/internals/protocol.md.
//   - Report outages and reconnect with backoff. After the first connection, treat
//     refused credentials as an outage too.
//   - Report a problem of one subscription through [ProblemReporter], and of one
//     destination in its receipts. Neither takes the link down.
//   - Log each message that it discards, and call Settings.Lost.Add.
//
// # Errors
//
// Return a [Fault] to classify an error: Transient means that a retry may succeed,
// and Diagnostics identify invalid fields. Other errors become internal faults with
// the same message. The host never interprets message text.
//
// # Caveats
//
// Do not modify data passed to or returned from a call. Payloads and headers
// returned by Receive may be read at any later time. Reuse their buffers only after
// the batch's [Memory], if any, is released. The slices of the [Batch] itself may
// be reused in the next Receive.
//
// The payload, header values, Carry and Options passed to Publish are valid only
// until done is called. Clone them to keep them. Strings may be kept.
//
// While the flow-control window is full, Receive is called with a Room of 0
// messages so that it can still return voids, reports or an error. That call is
// canceled and repeated when there is room.
//
// A call that has not returned five seconds after its context is done is abandoned.
// The SDK logs an error and discards its result.
//
// Handles used with [Void], [Held] or [Cumulative] must be comparable.
//
// A panic on a goroutine that the transport started terminates the process, and the
// host restarts it.
package pluginapi

// The public contract is in transport*.go, settings*.go, stdio.go and wrapper_*.go.
// serve.go starts the plugin process. server*.go is private: it implements the
// protocol and calls the transport. Start reading it at the server type.
// The two share a package because splitting them would need aliases of internal
// types, which authors would see in documentation and compiler errors.
