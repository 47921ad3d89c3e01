// SPDX-License-Identifier: Apache-2.0

// Package sqs is the transport for Amazon SQS queues, which can also publish to SNS topics. Its
// manual is docs/reference/transports/sqs.md.
//
// # Message format
//
// Text and JSON payloads pass unchanged, and headers are message attributes. Two attributes cover what
// AWS would refuse:
//
//   - longshore.encoding is "base64" if the payload is not UTF-8 or has characters that XML forbids.
//     It is "empty" if the body "-" stands for an empty payload.
//   - longshore.headers has the headers that are empty or repeated, have an invalid name, or exceed the
//     ten attributes. It is the base64 of alternating names and values, each after its length as a
//     big-endian uint32.
//
// A message from a fair queue keeps its group when it is forwarded or dead-lettered to SQS.
//
// SNS filter policies cannot see the headers in longshore.headers. A topic therefore refuses a
// message with more than ten headers, or nine if its payload is encoded.
//
// # Design
//
// AWS bills each request, and a request holds at most ten messages. The transport therefore batches
// acks, and prefetches as many messages as the host has finished in the last second, up to one request.
//
// AWS can hand messages to a long poll that its client has closed. Those messages then stay invisible, and
// use up a receive. The transport closes a poll only after a failure, or to shut down an idle subscription.
// With KeepOrder on a FIFO queue, a poll lasts at most two thirds of the visibility timeout.
//
// There is no connection to watch. Dial makes one request, and the session fails when SQS stops
// answering or refuses the credentials. Dialing again reloads them. An outage of SNS or of another
// region affects only its own destinations and subscriptions.
//
// # Caveats
//
// The AWS SDK repeats a request whose response was lost. On a standard queue or topic, one confirmed
// publish can therefore arrive twice.
//
// If you read a dead-letter queue, a message's attempts start again when a replica first receives it
// there.
//
// If a dead letter exceeds a queue's own MaximumMessageSize, the headers that describe its failure are
// dropped until it fits.
//
// A standard queue gets a message's key only as an attribute, because AWS charges extra for
// message groups there.
package sqs
