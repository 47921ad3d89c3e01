// SPDX-License-Identifier: Apache-2.0

// Package fate is the engine that decides what happens to each message. It does no I/O and
// starts no goroutines.
//
// Brokers differ in what they can do with a failed message. The engine gives a handler the
// same retry policy on all of them, in four steps. The example shows them.
//
//  1. A transport declares the [core.Capabilities] of each subscription: whether it has acks and
//     nacks, counts deliveries, and has an address that leads back to the subscription.
//  2. At startup, [ChooseRoute] picks the retry route from the capabilities, the [Policy] and
//     the journal. A nack asks the broker to redeliver the message. A copy is the message
//     published again, with its attempt count in a header. A local retry waits in the host's
//     journal. [Check] refuses a policy that no route can carry out.
//  3. After a failure, [Decide] says whether the message is retried, waits without using an
//     attempt, or is given up. No other function knows those rules.
//  4. [BuildPlan] turns the [core.Outcome] into a [Plan], such as "publish a copy, then ack".
//     The plan includes a fallback for each step that can fail. The host executes it with a
//     [Cursor].
//
// [Explain] describes the same plans in words, [EndingOf] computes what a crash after each step can
// lose or duplicate, and [Risks] lists the settings that can lose messages. The host chooses no
// fallback outside a plan, so its behavior cannot drift from these descriptions.
package fate

// The file route.go chooses the route, fate.go and wait.go decide, plan*.go build and step through
// plans, and check*.go validate policies. The files explain*.go only describe plans.
