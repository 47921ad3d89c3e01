// SPDX-License-Identifier: Apache-2.0

// Package core defines longshore's shared types and decides how messages are
// settled. It uses only the standard library, does no I/O and starts no
// goroutines.
//
// A handler produces an [Outcome]. [Decide] combines it with the retry [Policy]
// and the source's [Capabilities] into a [Plan]: the steps that settle the
// message. If the source cannot requeue and count a message, the plan republishes
// it instead. The republished message is called a copy.
//
// The host executes the plan, [Explain] describes it, and [Fate] computes what a
// crash after each step can lose or duplicate.
package core
