// SPDX-License-Identifier: Apache-2.0

package pluginapi

import (
	"context"
	"time"

	"github.com/longshore-go/longshore/core"
)

// Transport is the entry point of a transport. Its methods must not block or do
// I/O.
type Transport interface {
	// Describe returns the transport's description, which must never change.
	Describe() Spec
	// Configure validates the settings and returns an endpoint. It is called once per
	// process. Return a *Fault with diagnostics to identify invalid fields.
	Configure(s Settings) (Endpoint, error)
}

// Endpoint is a configured transport that is not connected yet.
type Endpoint interface {
	// Inspect reports the capabilities of all the endpoint's subscriptions and
	// destinations, and returns a [Finding] for each that cannot work. It must not do
	// I/O. It may be called several times; the last result applies. Entries whose
	// options fail schema validation are not passed to it.
	Inspect(u Usage) Inspection
	// Connect opens the connections that the registrations need. resume is the state
	// saved by the previous plugin process, or nil for the first. ctx limits only the
	// call, not the connection. Connect may be called again after it fails.
	Connect(ctx context.Context, resume []byte) (Conn, error)
}

// Conn is a connected endpoint. Its methods may be called from any goroutine.
type Conn interface {
	// Subscribe opens a subscription. Each registration has at most one open at a
	// time. It must not consume messages before the first Receive. ctx is canceled
	// when the subscription's stream ends.
	Subscribe(ctx context.Context, r Registration) (Subscription, error)
	// Publish sends msgs in order and calls done once for each, from any goroutine,
	// before or after returning. Calls to Publish never overlap. A blocked destination
	// must not delay others.
	//
	// A message's byte slices are valid until its done call; its strings may be kept.
	// A message with no done call when Close returns gets an unknown receipt. Extra
	// done calls are ignored.
	Publish(ctx context.Context, msgs []Outgoing, done func(i int, r Receipt))
	// Close stops receiving, flushes accepted publishes and verdicts, and returns
	// resume state for the next plugin process. If ctx is done first, it must still
	// return the state, with or without ctx.Err(). Close must not settle any other
	// delivery. Use [HostGone] to find out whether the host requested the close.
	//
	// If confirmed publishes may be lost, return an error that wraps [ErrUnflushed].
	// The host only logs other errors.
	Close(ctx context.Context) (resume []byte, err error)
}

// Subscription receives and settles messages. Receive and Settle run concurrently
// with each other, but neither runs concurrently with itself.
type Subscription interface {
	// Profiles returns the capability sets of the subscription's deliveries. They may
	// be narrower than those from Inspect, but not wider. It is called once.
	Profiles() []core.Capabilities
	// Receive blocks until it has a non-empty batch or ctx is done. In the latter case
	// it returns ctx.Err() along with any messages already consumed. At shutdown it
	// has five seconds to return; later deliveries are discarded and stay unsettled.
	//
	// The deliveries must fit in room. If room.Messages is 0, Receive waits only for
	// voids, reports or the end of the subscription.
	//
	// io.EOF ends the subscription normally, and any other error ends it with that
	// cause. A batch returned with an error is delivered first.
	Receive(ctx context.Context, room Room) (Batch, error)
	// Settle applies verdicts in order and returns one result for each. It must not
	// wait for a requeue's delay. Verdicts are acks, requeues, rejects and extends
	// that the delivery's profile allows; see [Releaser] for releases. Return
	// ResultStale for a delivery that is no longer outstanding. ctx is canceled if the
	// host exits; deliveries whose verdict has not been sent then stay unsettled.
	Settle(ctx context.Context, vs []Verdict) []Result
	// Close ends the subscription after Receive and Settle have returned. The
	// Unsettled capability describes what happens to outstanding deliveries.
	Close(ctx context.Context) error
}

// Requester is a [Conn] that can send a request and wait for the reply. Declare it
// with Spec.Requests.
type Requester interface {
	Request(ctx context.Context, m Outgoing) (core.Message, error)
}

// Seeker is a [Subscription] that can change its position. Declare it with
// Spec.Seeks.
//
// Seek never overlaps Receive or Settle, and runs after all earlier verdicts. Its
// context times out after one minute. Outstanding deliveries become void and are
// never passed to Settle or AckLate again. Seek must send or discard any verdicts
// that Settle has buffered. On error the position must be unchanged, unless the
// error is a [*PartlyMovedError].
type Seeker interface {
	Seek(ctx context.Context, to Position) error
}

// PartlyMovedError reports a failed Seek that may have changed the position of some of
// the subscription's scopes, such as partitions. The host passes this on to its caller.
type PartlyMovedError struct {
	Err error // the cause of the failure
}

// Error returns the message of Err.
func (e *PartlyMovedError) Error() string { return e.Err.Error() }

// Unwrap returns Err.
func (e *PartlyMovedError) Unwrap() error { return e.Err }

// LinkReporter is a [Conn] that reports the state of its broker connection. Declare
// it with Spec.LinkStates. report may be called from any goroutine until Close
// returns.
type LinkReporter interface {
	ReportLink(report func(LinkState))
}

// Resumer is a [Conn] whose resume state changes while it runs. That is the state that
// [Endpoint.Connect] receives in the next plugin process. Pass each new value to the
// keep function, because Close is not called after a crash.
type Resumer interface {
	ReportResume(keep func(resume []byte))
}

// SubscriptionPruner is a [Conn] whose broker keeps a client's subscriptions between connections, even
// those that the service has since edited or removed. Declare it with Spec.PrunesSubscriptions.
//
// PruneSubscriptions is called once, after Connect and before Subscribe, and must not block. It gets
// what any replica of the service has subscribed to on this endpoint, including the current
// registrations. The list is empty without a built-in journal, or if the endpoint has no registrations.
//
// Remove the former subscriptions only after the broker has confirmed all current ones, or messages are
// lost in between. Remove only this client's, because another replica may still use its own.
type SubscriptionPruner interface {
	PruneSubscriptions(recorded []Queue)
}

// Addresser is a [Conn] that listens for connections. Addresses returns the
// addresses that peers dial, with the actual ports, such as
// "tcp://127.0.0.1:40913". It is called once, after Connect. The limit is 64
// addresses of 1,024 bytes of printable text each; others are omitted and logged as
// an error.
type Addresser interface {
	Addresses() []string
}

// LinkState is the state of an endpoint's connection to its broker or peers. Report it as down
// also if the broker as a whole cannot work, as after losing its quorum. Do not report it as down
// for one destination or subscription; see [Receipt] and [ProblemReporter].
type LinkState struct {
	Up     bool
	Reason string // one line; empty when up
}

// Spec describes a transport.
type Spec struct {
	Name         string // the <name> in longshore-transport-<name>
	Version      string
	NeverRestart bool // do not restart the plugin after a crash
	WantsStdio   bool // the endpoint must be attached with the host's stdin and stdout

	Settings     Schema // endpoint settings; see SchemaOf
	Subscription Schema // options of a subscription
	Publish      Schema // options of one message

	// Ceilings are the widest capability sets that any subscription can have. Every
	// profile must fit within one of them. A non-empty Address means that subscriptions
	// may have their own address.
	//
	// Some modes have no ranking, so a profile must use the ceiling's mode or the zero
	// value. These are Ack, Reject and Unsettled. For example, a ceiling with single
	// acks does not cover cumulative acks.
	//
	// Publishing is the ceiling for destinations.
	Ceilings   []core.Capabilities
	Publishing core.Publishing

	Requests   bool // Conn is a Requester
	Seeks      bool // Subscription is a Seeker
	LinkStates bool // Conn is a LinkReporter

	PrunesSubscriptions bool // Conn is a SubscriptionPruner

	// Lingers says that Conn.Close waits for receivers to read confirmed publishes. After a
	// confirmed publish, Close then gets the rest of the shutdown timeout, or 20 s without
	// one. Otherwise it gets at most 5 s.
	Lingers bool

	ListsQueues   bool // Conn is a QueueLister
	ChangesQueues bool // Conn is also a QueueChanger

	// OriginFormat, if set, lets stored dead letters show where their message was, as in
	// "partition {uint:4}, offset {uint:8}". Each placeholder reads the next bytes of the
	// delivery's Position, or of its Identity if it has no position:
	//
	//	{uint:N}  a big-endian number of N bytes, from 1 to 8
	//	{skip:N}  N bytes, from 1 to 8, which are not shown
	//	{varint}  a number written by binary.AppendVarint
	//	{text}    all remaining bytes, as text
	OriginFormat string

	// Env asks for environment variables, by name or by a prefix such as "AWS_*". It grants
	// nothing, because only the user can allow a variable. The host warns of those that are set
	// but not allowed.
	Env []string
	// CloudEventsPrefix starts the header names of a binary CloudEvent. Use the one in the broker's
	// protocol binding: "ce-" (the default), "ce_", "cloudEvents:", "cloudEvents_" or "".
	// With any other, the host sends structured events.
	CloudEventsPrefix *string
	// Tools tells the command line how to use an endpoint beside a running service. It may be nil.
	Tools *Tools
	// Typical, if set, holds the capabilities of a typical subscription. hosttest.StartService
	// imitates them when it replaces this transport in a service that runs it in process.
	Typical *core.Capabilities
}

// Usage lists the subscriptions and destinations that a host uses on one endpoint.
type Usage struct {
	Registrations []Registration
	Destinations  []Target
}

// Registration describes a subscription and its retry policy.
type Registration struct {
	ID         uint32 // index of this registration in Usage.Registrations
	Name       string // what to read: a topic, key, queue or filter
	Options    Options
	Attempts   uint32        // attempt limit (MaxAttempts); 0 if none
	DeadLetter string        // dead-letter destination, if any; "name@endpoint" on another endpoint
	RetryTo    string        // destination of retry copies, in the same form
	Backoff    time.Duration // longest delay of the configured Backoff
	Elapsed    time.Duration // time limit for retries (MaxElapsed); 0 if none
	Batch      bool          // the handler takes messages in batches
	Decoded    bool          // the host decodes payloads with a codec before it calls the handler
	Workers    int           // how many handler calls run at once; 0 if the host does not say
	MaxWindow  int           // the host's largest window, in messages; 0 if the host does not say
	KeepOrder  bool          // the host keeps the order of each key
	// KeepsDeadLetters reports that the host stores or publishes the dead letters, so it does not
	// depend on the broker's dead-letter queue. Unlike DeadLetter, it is set with local retries too.
	KeepsDeadLetters bool
}

// Target is a destination that the host may publish to.
type Target struct {
	Name    string
	Purpose Purpose  // a destination with several purposes appears once for each
	For     []uint32 // ids of the registrations that use it, for copies and dead letters
	Options Options
	// Subscribed reports that the service also subscribes to the destination. It is set only for
	// a [DestinationFinder].
	Subscribed bool
}

// Inspection is the result of Inspect. Its reports match the entries of [Usage] by
// index.
type Inspection struct {
	Registrations []RegistrationReport
	Destinations  []TargetReport
	Findings      []Finding // findings about the endpoint as a whole
}

// RegistrationReport gives the capabilities of one registration. It must have at
// least one profile, or a finding that rejects the registration.
type RegistrationReport struct {
	Profiles []core.Capabilities
	Shares   []uint32 // ids of registrations that compete for the same messages
	Findings []Finding
	// Queues optionally identifies the queues that the registration takes messages from, such
	// as a topic in a consumer group. Give one ID for each broker address, in any format.
	// "longshore doctor" reports subscriptions that have an ID in common, even on different
	// endpoints of the transport, because each gets only some of the messages.
	Queues []string
	// ProfileNames optionally labels the Profiles in "longshore explain", as in "QoS 0".
	ProfileNames []string
	// Group is the consumer group, if there is one. The journal records it, and with the
	// registration's name it names a [Queue].
	Group string
	// Temporary means that the broker removes the group and its messages when the host has gone, so a
	// deploy cannot leave any behind. Profiles that never redeliver imply it.
	Temporary bool
	// SharedQueue means that the source does not fan out: all services that subscribe under this name
	// compete for its messages, and no group can separate them. A move to such a source warns of that.
	SharedQueue bool
}

// TargetReport gives the capabilities of one destination.
type TargetReport struct {
	Publishing core.Publishing
	ReturnsTo  []uint32 // ids of this endpoint's registrations that would receive messages sent here
	Exactly    []uint32 // the subset of ReturnsTo that subscribes by exact name, not by pattern
	Findings   []Finding
}

// Finding is a configuration error, warning or risk.
type Finding struct {
	Warning bool   // log it at startup; if neither this nor Risk is set, startup fails
	Option  string // field path of the option or setting
	Message string
	Fix     string
	// Risk marks a way to lose messages or multiply retries, on which "longshore doctor --strict"
	// fails. If a registration has one, the host does not add that its profiles lose unacked
	// messages, so name that cause too. If its Option starts with "settings.", it is
	// reported once for the endpoint.
	Risk bool
}

// Error returns the message and the fix, so that a [DestinationFinder] can return a finding.
func (f *Finding) Error() string { return f.Message + "; " + f.Fix }

// Purpose says why a message is published.
type Purpose uint8

// Reasons for publishing a message.
const (
	PurposeUnspecified Purpose = iota
	PurposeApplication         // published by the service
	PurposeRetry               // a retry copy
	PurposeDeadLetter          // a dead letter
	PurposeReply               // a reply
)

// Outgoing is a message to publish. Its key, if any, is the last partition-key header. If the broker
// has keys or message groups, send it as one.
type Outgoing struct {
	Message      core.Message
	Purpose      Purpose
	Carry        []byte        // Delivery.Carry of the original, for a copy or dead letter; see also Publishing.ForwardsCarry
	DeliverAfter time.Duration // delivery delay, applied by the transport
	DedupID      string        // deduplication id; empty if none
	Options      Options
	// Chain identifies publishes to one destination that keep their order through failures, and
	// ChainIndex counts them from 0. Both are 0 unless the transport declares Publishing.Chains.
	//
	// The broker must never store a chained message ahead of an earlier one of the same chain and partition,
	// unless the earlier one is itself to blame (see [Receipt]). Refuse a message with FaultCanceled if its
	// predecessor failed or was not published on this connection. A new chain may end the previous chain.
	Chain, ChainIndex uint64
}

// ReceiptStatus says whether a publish succeeded.
type ReceiptStatus uint8

// The statuses of a receipt.
const (
	ReceiptUnspecified ReceiptStatus = iota
	ReceiptConfirmed                 // the publish met the destination's [core.Confirm] level
	ReceiptRefused                   // not sent; the fault gives the cause
	ReceiptUnknown                   // may or may not have been sent
)

// Receipt is the result of publishing one [Outgoing]. Its fault tells the host who is to blame:
//
//   - The message: FaultTooLarge, FaultInvalid, FaultUnsupported, and any fault that is neither
//     Transient nor listed below. Only these cost the message an attempt.
//   - The destination: FaultNotFound, FaultDenied, FaultExhausted, FaultConflict,
//     FaultUnavailable, FaultTimeout and other Transient faults. The destination's messages wait
//     in order, and other destinations continue.
//   - The connection: a Transient FaultUnavailable or FaultTimeout while the [LinkState] is down,
//     or a Transient FaultUnavailable in an unknown receipt. All messages wait.
//
// If only some of a destination's queues have stored the message, return an unknown receipt with
// FaultConflict. Each try duplicates the message, so the host backs off for up to five minutes.
type Receipt struct {
	Status   ReceiptStatus
	Fault    *core.Fault // the cause, if refused or unknown
	Unrouted bool        // accepted, but there is no subscriber
	Position []byte
}

// Room limits how much Receive may return. The last message may exceed Bytes.
type Room struct {
	Messages int
	Bytes    int64
}

// Batch is the result of Receive. The host sees its voids first, then reports,
// deliveries and CaughtUp.
type Batch struct {
	Voids      []Void
	Reports    []Report
	Deliveries []Delivery
	CaughtUp   bool // the backlog is empty; the subscription stays open
	// Memory optionally lets the transport reuse the deliveries' buffers.
	Memory Memory
}

// Memory owns the buffers of a batch's byte slices and header lists. Release is called
// at most once, from any goroutine, after the whole batch has been written to the host.
// The transport may then reuse the buffers. Release must not block. It is never called
// for an in-process transport, or if only part of the batch was sent.
type Memory interface{ Release() }

// Delivery is a received message. If the broker has keys or message groups, put the message's key in
// the partition-key header, where ByKey and KeepOrder look for it.
type Delivery struct {
	Handle  any // any value unique to this delivery; returned in its Verdict
	Message core.Message
	// Attempt is the source's delivery count, starting at 1. It is required if the
	// delivery's profile has [core.CountNative]: leaving it at 0 then ends the
	// subscription with a fault. For other profiles it is ignored.
	Attempt     uint32
	Profile     uint32 // index into Profiles
	Scope       string // partition or session; the unit of ordering, cumulative acks and voids
	Identity    []byte // message id that is stable across redeliveries; optional
	Position    []byte // the message's position at the source; can be passed to Seek
	Carry       []byte // opaque data, returned with copies and dead letters
	PublishedAt time.Time
	// Undecodable is set if the transport could not parse the message.
	Undecodable *core.Fault
	// LastError is as in [QueuedMessage]. "longshore move" keeps it when it stores the delivery as a retry.
	LastError string
}

// Void reports deliveries that ended without a verdict, for example because the
// connection was lost. Select them with Handles, Scope or All.
type Void struct {
	Handles []any  // specific deliveries
	Scope   string // all outstanding deliveries in this scope
	All     bool   // all outstanding deliveries
	Returns bool   // the source will redeliver them
	// Reassigned reports that another consumer may already have the messages. The host then
	// cancels their running handlers, at no cost in attempts. It needs Returns.
	Reassigned bool
}

// Report is an error that is not tied to a delivery. The subscription continues.
type Report struct {
	Fault    *core.Fault
	Position string // human-readable location, such as a line number or offset
}

// Verdict is the host's instruction for settling a delivery.
type Verdict struct {
	Handle any
	Kind   core.VerdictKind
	Delay  time.Duration // how long a requeue waits before redelivery; a restart must not lose the message
	Hold   time.Duration // how long an extend keeps the delivery from timing out
	Reason string        // why the message is rejected
	Refund bool          // the requeued delivery must not count; see [core.Capabilities.Refunds]
	// LastError says why a requeued message has failed, in at most 1 KiB of UTF-8 that may include NUL.
	// A transport may ignore it, or store it for [QueuedMessage] and [Delivery]. If it is empty, the
	// stored error stays. The requeue must succeed even if the error cannot be stored.
	LastError string

	id uint64 // delivery id; [Held] needs it to report the verdict's result after Settle returns
}

// ResultStatus says whether a verdict was applied.
type ResultStatus uint8

// The results of verdicts.
const (
	ResultUnspecified ResultStatus = iota
	ResultDone                     // the transport accepted the verdict
	ResultStale                    // the delivery is no longer outstanding
	ResultUnsupported              // the delivery's capabilities do not allow the verdict
	ResultFailed                   // could not be applied; see Fault

	// resultDeferred means that [Held] is at its limit of delayed requeues, and will
	// report the result later through [resultDeferrer].
	resultDeferred ResultStatus = 255
)

// Result is the result of applying one [Verdict].
type Result struct {
	Status ResultStatus
	Fault  *core.Fault
}

// PositionKind says where a subscription seeks to.
type PositionKind uint8

// The kinds of positions.
const (
	PositionUnspecified PositionKind = iota
	PositionBeginning
	PositionEnd
	PositionTime  // seek to the time in Position.Time
	PositionExact // seek to the Delivery.Position in Position.Value
)

// Position is a place to seek to.
type Position struct {
	Kind  PositionKind
	Time  time.Time
	Value []byte
}

// Fault is a structured error that keeps its fields across the process boundary.
type Fault = core.Fault
