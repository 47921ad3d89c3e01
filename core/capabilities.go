// SPDX-License-Identifier: Apache-2.0

package core

import "time"

// AckMode says how deliveries of a source are acknowledged.
type AckMode uint8

// The ack modes. The zero value is the weakest.
const (
	AckNone       AckMode = iota // the transport has no acks
	AckSingle                    // each delivery is acked individually
	AckCumulative                // an ack also covers earlier deliveries of the same partition or session
)

// RequeueMode says whether a source can redeliver a message on request (a nack).
type RequeueMode uint8

// The requeue modes.
const (
	RequeueNone    RequeueMode = iota // the source has no nack
	RequeueNow                        // the source redelivers immediately
	RequeueDelayed                    // the source can redeliver after a delay; see Capabilities.MaxDelay
)

// RejectMode says what a reject does with a delivery.
type RejectMode uint8

// The reject modes.
const (
	RejectNone        RejectMode = iota // there is no reject
	RejectDrops                         // the source discards the message permanently
	RejectDeadLetters                   // the source moves the message to its own dead-letter queue
)

// CountMode says whether the source counts deliveries.
type CountMode uint8

// The count modes.
const (
	CountNone   CountMode = iota // the source does not count deliveries
	CountNative                  // the source counts every delivery, starting at 1
)

// Unsettled says what a source does with a message that is never acked, requeued
// or rejected.
type Unsettled uint8

// The ways a source treats unacked messages.
const (
	UnsettledLost         Unsettled = iota // never redelivered
	UnsettledOnResume                      // redelivered when the persistent session resumes
	UnsettledOnDisconnect                  // redelivered when the connection closes
	UnsettledOnTimeout                     // redelivered after the ack timeout, Capabilities.MaxHold
	UnsettledOnRebalance                   // redelivered when the consumer leaves its group or loses the partition, but not after a reconnect
)

// OrderMode says in what order a source delivers.
type OrderMode uint8

// The order modes.
const (
	OrderNone     OrderMode = iota // deliveries arrive in any order
	OrderPerScope                  // in order within a partition or session
	OrderTotal                     // all deliveries arrive in order
)

// Capabilities describes how a source settles messages. A zero mode is the
// weakest, and a zero limit means no limit. Limits are exclusive. A subscription
// whose deliveries differ, as MQTT's QoS levels do, has several capability sets,
// called profiles.
type Capabilities struct {
	Ack       AckMode
	Requeue   RequeueMode
	MaxDelay  time.Duration // limit on the delay of a requeue
	MaxHold   time.Duration // ack timeout: how long a delivery may stay unsettled
	Extend    bool          // the ack timeout can be extended
	Reject    RejectMode
	Counts    CountMode
	Recounts  bool   // the delivery count is not persisted, so it may restart at 1 after a reconnect
	Address   string // destination name that reaches this subscription on its endpoint; empty if none
	Unsettled Unsettled
	Durable   bool // unacked messages survive a broker restart
	Order     OrderMode
	// Rewinds means that a requeue rewinds the partition to the message. Later
	// deliveries are voided and redelivered in order. With UnsettledOnTimeout, an ack
	// timeout also rewinds.
	Rewinds bool
	// Overcounts means that the delivery count can be too high: it also counts a
	// delivery that was prefetched but not handled before a graceful shutdown. The host
	// therefore runs the handler once more, even if the count is over the attempt
	// limit.
	Overcounts bool
	// MaxDeliveries is the source's own limit: it discards a message after this many deliveries.
	// The host refuses a higher attempt limit, unless retries are local.
	MaxDeliveries uint32
	// FansOut means that a republished copy would also reach other consumer groups. The host
	// retries locally instead.
	FansOut bool
	// Exclusive means that no other consumer competes for the subscription's messages, as
	// the members of a group do. Other subscriptions may still receive their own copies.
	// The host can then detect a retry copy that was dropped; see [Publishing.Drops].
	// With a journal it publishes that copy again, so setting this for a group causes duplicates.
	Exclusive bool
	// ContinuesCount means that the delivery count continues from the message's
	// [CountHeader] instead of starting at 1.
	ContinuesCount bool
	// OrdersKeys means that the broker keeps each key's order itself, as an SQS FIFO queue does.
	// While a message is unacked, no other consumer gets a later one of its key, and redelivery
	// starts at the oldest. The key must be in the partition-key header.
	OrdersKeys bool
	// Refunds means that a requeue can leave its delivery out of the delivery count. A replica then
	// requeues the messages that it has not started within an ack timeout, if that keeps their order. The
	// source should redeliver them in order, before later ones. With OrdersKeys, a key's unacked messages
	// must all come from one read, so that none is still in transit when the others are requeued.
	Refunds bool
}

// Confirm says what a destination guarantees when it confirms a publish.
type Confirm uint8

// The confirmation levels, weakest first.
const (
	ConfirmNothing    Confirm = iota // no guarantee
	ConfirmQueued                    // queued in the plugin or its client
	ConfirmHandedOver                // handed to the operating system or a peer
	ConfirmStored                    // stored by the transport
)

// Retention says who keeps a published message until it is read.
type Retention uint8

// The retention modes.
const (
	RetainNothing   Retention = iota // the message is lost unless a consumer is listening
	RetainProcess                    // the message waits in this service's memory, and only this service reads it
	RetainTransport                  // the transport keeps it
)

// HeaderMode says how a destination carries headers.
type HeaderMode uint8

// The header modes.
const (
	HeadersNone        HeaderMode = iota // headers are not supported
	HeadersNativeText                    // native headers with text values
	HeadersNativeBytes                   // native headers with binary values
	HeadersEnveloped                     // headers and payload are wrapped in an envelope
)

// Publishing describes the capabilities of a destination.
type Publishing struct {
	Confirms    Confirm
	Retains     Retention
	MaxDelay    time.Duration // exclusive limit on a message's delivery delay; 0 = delays are not supported
	Dedups      bool          // the destination deduplicates messages by id
	Headers     HeaderMode
	Repeats     bool  // header names may repeat
	MaxBytes    int64 // largest payload plus headers; 0 = the protocol's own limit
	MaxHeaders  int   // maximum number of headers; 0 = no limit
	HeaderOrder bool  // headers with different names keep their order
	// Drops means that a confirmed message can be discarded when a consumer falls behind,
	// as when a broker's queue overflows. If a transport's description sets it, it applies
	// to every destination, and each subscription needs a journal unless it is lossy.
	Drops bool
	// Compresses means that the broker limits a message's size after compression or another encoding.
	// A message above MaxBytes is then passed to the transport, which may still refuse it.
	Compresses bool
	// ForwardsCarry asks the host to pass a delivery's carry with its forwards, as it does with
	// copies and dead letters. It applies if the delivery came from the same transport.
	ForwardsCarry bool
	// Chains means that the transport keeps the order of a chain of publishes through failures, so
	// the outbox need not wait for each receipt. See Outgoing.Chain in package pluginapi. If a
	// transport's description sets it, it applies to every destination.
	Chains bool
}
