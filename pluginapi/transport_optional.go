// SPDX-License-Identifier: Apache-2.0

package pluginapi

import (
	"context"
	"time"
)

// Releaser is a [Subscription] that is notified of released deliveries. A release
// sends nothing to the source, and no verdict follows it. Most transports do not
// need this. Release is called in order with Settle, on the same goroutine, and
// must not block.
type Releaser interface {
	Release(handles []any)
}

// LateAcker is a [Subscription] whose source accepts an ack by message identity
// after the delivery was voided, for example after an ack timeout. AckLate is
// called in order with Settle, on the same goroutine. It returns ResultDone or
// ResultStale for each handle.
type LateAcker interface {
	AckLate(ctx context.Context, handles []any) []Result
}

// IntakeStopper is a [Subscription] that is notified when Receive will not be called
// again. That happens when the host stops or half-closes the stream, the host exits,
// the endpoint closes, or Receive ends the subscription.
//
// StopIntake is called at most once, on the Receive goroutine, after the last Receive
// has returned. By then each delivery of the last batch has either been sent to the
// host or been left unsettled. The host is told that the subscription ended only after
// StopIntake returns. Verdicts continue, so Settle may be called during or after
// StopIntake. StopIntake must not block.
//
// It is not called if Receive fails to return within the SDK's timeout.
type IntakeStopper interface {
	StopIntake()
}

// Drainer is a [Subscription] that holds messages which its source does not redeliver. Implement it
// so that a graceful shutdown does not lose them.
//
// Drain asks the senders to stop. Receive is still called. It returns the messages that the transport
// holds and those that arrive until the senders have closed, and then io.EOF, even if it has no room.
// The host may stop receiving before that, or without calling Drain; count what is left in the
// [LossCounter]. Drain is called concurrently with the other methods, and must not block.
type Drainer interface {
	Drain()
}

// Pauser is a [Subscription] that is notified when the host pauses it or opens its circuit breaker,
// and when that ends. A pause can last for hours, so a transport that prefetches should stop doing
// so. A full window is not a pause. SetPaused is called concurrently with the other methods, and
// must not block.
type Pauser interface {
	SetPaused(paused bool)
}

// Finisher is a [Subscription] that is notified of a graceful shutdown: the host has
// sent its last verdict, and all verdicts have been applied.
//
// At that point, a delivery with neither a verdict nor a release never reached a
// handler, or its handler snoozed it. A source that counts deliveries may leave such
// deliveries out of its count. The exceptions are the handles in the held argument,
// which count as usual. The host requeued those with a delay, and the requeue is still
// waiting in [Held], so Settle has not seen it.
//
// Finish is called at most once, after the last Receive and Settle and before Close,
// and must return when ctx is done. It is not called if the stream was canceled, the
// host exited, the endpoint closed first, or a call on the subscription failed to
// return within the SDK's timeout.
type Finisher interface {
	Finish(ctx context.Context, held []any)
}

// Holder is a [Subscription] that is notified when [Held] starts delaying a
// requeue. The requeue follows when the delay expires, so the transport can suspend
// its ack timeout until then. Hold is called in order with Settle, on the same
// goroutine, and must not block.
type Holder interface {
	Hold(handles []any)
}

// HandoverRequester is a [Subscription] whose source moves scopes between consumers,
// as a rebalance moves partitions. It lets the host finish its work on a scope before
// the next consumer starts. The host releases the deliveries that it will not start, so
// use it only if the source redelivers them.
//
// SetHandoverFunc is called once, before the first Receive. Call handOver when the
// source is about to take scopes away, from any goroutine but those of Receive and
// Settle. The deadline of ctx is how long the source can wait; the default is one
// minute. Later calls of Receive must return no deliveries of the scopes until they
// have voided them.
//
// handOver returns nil once Settle has applied the host's last verdict for the scopes.
// Shortly before the deadline, the host cancels the handlers that still run. Whatever
// handOver returns, commit the acks and then void the scopes. With a host that is too old
// to know handovers, handOver waits for at most a second.
type HandoverRequester interface {
	SetHandoverFunc(handOver func(ctx context.Context, scopes []string) error)
}

// OwnershipConfirmer is a [Subscription] whose source gives a silent consumer's
// messages to another consumer. A host that keeps key order starts a message only while
// ownership is confirmed. After a freeze or a network partition, it therefore does not
// run prefetched messages that another replica has already handled.
//
// ConfirmOwnership makes a round trip to the source. It returns how long after the
// start of the call the subscription is sure to keep its deliveries, present and future,
// even if the process stops. That is usually a session or heartbeat timeout. A handover
// may end that time early. ConfirmOwnership must fail if the source has taken back a
// delivery and Receive has not returned its [Void] yet. It is called concurrently with
// the other methods, and has five seconds to return.
type OwnershipConfirmer interface {
	ConfirmOwnership(ctx context.Context) (time.Duration, error)
}

// ProblemReporter is a [Subscription] that can be unable to receive while the connection works,
// for example because its topic was deleted. The host shows that subscription as down and is
// not ready, but publishes and other subscriptions continue. The transport must keep trying by
// itself. Use [LinkReporter] only for problems of the whole connection.
//
// ReportProblem is called once, after Subscribe. Call report with the cause, and with nil when
// the subscription has recovered. report never blocks, and may be called from any goroutine.
// A host that is too old to know such problems sees the link as down instead.
type ProblemReporter interface {
	ReportProblem(report func(error))
}

// DestinationFinder is a [Conn] that can ask its broker whether a destination exists. The host
// uses it to warn of missing destinations at startup and in "longshore doctor".
//
// FindDestination must not create or publish anything. It returns nil if the destination exists,
// or if a publish would create it. If the destination is missing, it returns a [*Fault] with
// [core.FaultNotFound], whose message ends with the fix. If it is not missing but may refuse or
// discard messages, it returns a [*Finding], with Risk set if that is certain. Any other error means
// that the transport cannot tell.
//
// Calls may overlap, and must return when ctx is done or the connection closes. Inspect may never
// have seen the destination, so its For field is empty.
type DestinationFinder interface {
	FindDestination(ctx context.Context, destination Target) error
}

// SourceFinder is a [DestinationFinder] that can also look for the topic or queue of a subscription,
// for "longshore doctor". FindSource has the rules of FindDestination, and consumes nothing.
//
// If Inspect has assumed a dead-letter queue that the source lacks, return a risk whose Option is
// "dead_letter". Doctor then fails if the service needs that queue, as its startup would.
type SourceFinder interface {
	DestinationFinder
	FindSource(ctx context.Context, source Registration) error
}

// SchemaFinder is a [Conn] whose broker stores schemas. Such a transport sets [core.SchemaHeader] on
// deliveries, and the host passes the header's value to FindSchema. The host caches the answer, so a
// reference must never come to mean another schema. A reference may be forged.
//
// The format is "avro" for Avro's binary encoding, or "json" for plain JSON. Both have a definition in
// Avro's syntax. The host decodes any other format as if the message had no schema.
//
// If the reference is malformed or its schema is gone, FindSchema returns a [*Fault] with
// [core.FaultNotFound], and the message is undecodable. After any other error the message waits.
// Calls may overlap, and must return when ctx is done or the connection closes.
type SchemaFinder interface {
	FindSchema(ctx context.Context, reference string) (format, definition string, err error)
}

// PublishAborter is a [Conn] that can stop unconfirmed publishes from arriving late. The host calls it
// before another replica takes over the outbox, so that old messages cannot arrive after newer ones.
//
// Once AbortPublishes has returned nil, neither the client library nor the kernel may send any more
// of the earlier publishes, including those with an unknown receipt. Usually that means closing a
// socket on which [net.TCPConn.SetLinger] was called with 0. Each publish still needs its receipt,
// and later publishes must work again.
//
// AbortPublishes must return within a second even if the network is down. It can overlap any other
// call, including Close, and must make a blocked Publish return.
type PublishAborter interface {
	AbortPublishes(ctx context.Context) error
}

// StatsReporter is a [Subscription] with statistics for the host's health and metrics.
// Stats is called about once a second, concurrently with the other methods, and must
// not block.
type StatsReporter interface {
	Stats() Stats
}

// Stats holds the statistics of a subscription.
type Stats struct {
	// Uncommitted counts the messages read beyond the position that is committed at the
	// broker. They are redelivered after a crash or a rebalance, even if they were
	// acked.
	Uncommitted int
	// Backlog counts the messages that the subscription's group has not finished, as the broker
	// reports it. It is valid only if HasBacklog is set. Clear HasBacklog while the number cannot
	// be refreshed.
	Backlog    int
	HasBacklog bool
	// BacklogUnacked is the part of Backlog that the broker has delivered to the group, including
	// messages that wait for a delayed redelivery. Without it, a long backoff looks like a stuck backlog.
	BacklogUnacked int
	// BacklogRetries is the part of BacklogUnacked that waits for a delayed redelivery.
	BacklogRetries int
	// BacklogBlocked is the part of Backlog that the broker cannot deliver yet, such as the records
	// behind an open transaction. The host reports no stall for it.
	BacklogBlocked int
	// Delayed counts the messages that were published with a delay which has not ended. They are not
	// part of Backlog. It is valid only if HasBacklog is set.
	Delayed int
	// CountedAt is when the count of Backlog and Delayed began, by the plugin's clock. A cached count
	// keeps its time. If the broker's figures lag, subtract the longest lag.
	//
	// "longshore move" leaves a broker once a recent count is zero. So set CountedAt only if the count
	// covers the whole group: unread messages, unacked ones at any consumer (even a dead one), waiting
	// retries and delayed messages. An estimate will do if it is zero only when none remain. Without
	// CountedAt, an operator must check the broker.
	CountedAt time.Time
	// BacklogIndirect reports that the backlog comes from another service, such as an admin API.
	// Without it, the host treats a backlog that becomes unknown as a sign that the broker is unresponsive.
	BacklogIndirect bool
	// Stall says why new messages are held back although the subscription works, and ends with the
	// fix. The host reports a stall once it has been set for a minute, and stays ready.
	Stall string
	// Warning says what is wrong with the source although messages arrive, and ends with the fix. The
	// host lists it among its problems, and stays ready.
	Warning string
}
