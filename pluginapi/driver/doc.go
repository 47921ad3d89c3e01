// SPDX-License-Identifier: Apache-2.0

// Package driver is the short way to write a transport. Declare the settings and
// capabilities in a [Driver], write its Dial function and the four methods of [Session], and
// pass [Driver.Transport] to [pluginapi.Serve].
//
// The package does the rest: Inspect, flow control, buffering, delayed requeues, cumulative
// commits, lease expiry, voids, reconnects with backoff, flushing at shutdown, and checks of
// names and headers.
//
// # The path of a message
//
//  1. Session.Read opens a consumer and calls [Subscription.Poll] with a fetch function.
//  2. When the host has room, Poll calls that function. It passes messages from the broker
//     to [Subscription.Put], each with a handle of its choice.
//  3. A handler runs, and Session.Settle gets the verdict with that handle.
//
// A message's key is in its partition-key header. If the broker has keys of its own, set the header
// before Put and read it in Send.
//
// # Errors
//
// The type of an error from a Session says how much has failed:
//
//   - A plain error means that the connection is broken. The session is closed, Dial is
//     called until it succeeds, and Read starts again for each subscription.
//     That is the safe response to an error that the transport has not classified.
//   - A [*pluginapi.Fault] means that one operation failed and had no effect. With the code
//     FaultTimeout, its effect is unknown instead. If a fault comes from Read and is Transient
//     or FaultDenied, only that Read starts again. Any other fault from Read ends the
//     subscription, unless Driver.RetriesReads is set.
//
// The host is not ready meanwhile, and shows the error as the reason. A broken connection marks
// the whole endpoint as disconnected. A fault from Read marks only its subscription as down.
// Errors of the first Dial, and of a subscription's first Read before it calls Poll, go to the host
// instead. The host repeats that Read until its connect timeout, if the error is plain or Transient.
//
// Any error of the first Dial fails startup, but an optional endpoint tries again if it is plain or
// Transient. Later Dials are repeated after every error, with a backoff of up to 2 seconds.
// Publishes wait during the first 2 seconds of a reconnect, and are then refused as transient.
//
// After a fault from Settle, Read starts again to get the message back. A cumulative commit with a
// Transient fault is instead left to the next commit, for up to 30 seconds.
//
// When Read ends, its unsettled deliveries become void and never reach Settle. The next
// Read must get them again, for example by starting at the last commit. With
// [core.UnsettledOnTimeout] they instead stay valid until their lease expires, and can be settled
// through a later session. An error from Settle then restarts nothing.
//
// # Leases
//
// Declare UnsettledOnTimeout only if handles survive a reconnect. An ack or reject that fails with a
// plain error, a timeout or a Transient fault is passed to Settle again, up to ten times and even after
// its lease has ended. If a message with the same Identity is redelivered anyway, it gets the same verdict
// without reaching the host. Sources without leases never get an ack twice.
//
// With OrdersKeys, an ack is passed to Settle only during its lease, and only after the earlier acks of its
// key. If it never succeeds, its message and the key's later messages run again. Another replica may have
// repeated an older message by then, so a late ack could leave a wrong final value.
//
// With Refunds, a failed refund is also passed to Settle again. A void delivery that is still leased is
// refunded with a short Delay, so that its key does not wait for the lease.
//
// [Subscription.OnHandBack] returns leased messages at shutdown, and [Subscription.OnUnacked] sorts
// redeliveries. For a broker that returns few messages at a time, see [Subscription.OverlapFetches]. For
// one that bills each request, see [Subscription.BatchAcks].
//
// # Caveats
//
// A subscription has one capability set. Several sets, Rewinds, cumulative acks with
// UnsettledOnTimeout, listening addresses and stdio need the interfaces of [pluginapi]. So do resume
// state, reused buffers and [pluginapi.SchemaFinder].
//
// With cumulative acks, one slow message holds back all later commits. To limit the duplicates
// after a crash, reading pauses at 4,096 uncommitted messages, or four times the host's largest
// window if that is more. The pause affects all of the subscription's partitions, because the
// driver cannot pause just one.
//
// On a broker with RequeueNow, a delayed requeue waits unacked, so it occupies the prefetch.
package driver
