// SPDX-License-Identifier: Apache-2.0

package faulty

import (
	"time"

	pb "github.com/longshore-go/longshore/internal/wire/transportpb"
)

// Behavior holds the switches and hooks that make the plugin misbehave. The zero value
// is a correct plugin. Nil hooks are not called.
type Behavior struct {
	Process
	Calls
	Publishing
	Delivering
	Settling
	Persistence
	Group
	Ownership
}

// Group holds the consumer group mode and its defects. In this mode a queue is like a
// log with one partition: acks are cumulative, deliveries stay valid after a disconnect,
// and the newest process takes over.
type Group struct {
	InGroup             bool // enables consumer group mode; not a defect
	VoidsOnDisconnect   bool // a disconnect voids and redelivers unsettled messages; not a defect
	CommitsPastGaps     bool // commits each acked offset, even if earlier ones are unacked
	CommitsPastReleased bool // commits past a released delivery, which loses its message
	StopsCommitting     bool // after a disconnect, answers DONE to acks but never commits
	FailsPermanently    bool // an ack during a disconnect gets a permanent fault
}

// Ownership holds handovers and ownership confirmation, and their defects. Handovers need
// consumer group mode.
type Ownership struct {
	HandsOver              bool // announces a handover before another process takes over; not a defect
	DeliversDuringHandover bool // keeps delivering after it has announced a handover
	VoidsDuringHandover    bool // voids deliveries during a handover without waiting for the host's verdicts
	SharesDuringHandover   bool // lets the other process read at once, and sends no Void
	ForgetsHandoverAcks    bool // answers DONE to acks during a handover, but does not commit them
	// Confirm returns the responses to one ConfirmOwnership request. If it is nil, the plugin
	// does not declare that capability.
	Confirm func() []*pb.Ownership
}

// Process holds defects of the process lifecycle, logging and supervision.
type Process struct {
	IgnoresCookie   bool // serves hosts that send a wrong handshake cookie
	IgnoresVersion  bool // serves hosts of other protocol versions
	DiesOnSignal    bool // does not ignore SIGTERM and other signals
	OutlivesHost    bool // keeps running for OrphanLifetime after standard input closes
	LeavesChild     bool // starts a child process in its own session
	ExitsOnClose    bool // exits after Close without waiting for standard input to close
	AnnouncesNewest bool // announces the host's newest protocol version instead of its own
	KeepsRunDir     bool // does not remove its run directory
	WritesStdout    bool // prints to standard output after the handshake
	SplitsLogLines  bool // writes a long log record as several lines
	LogsSecrets     bool // logs its settings
	Leaks           bool // leaks a descriptor and 64 KiB per subscription
	LeaksOnCancel   bool // leaks a descriptor and 64 KiB per cancelled subscription
	MissesBeats     bool // answers no heartbeat while a subscription waits for messages
	// Beat returns the number to send in reply to heartbeat n.
	Beat func(n uint64) uint64
	// NoLinkState suppresses link state reports.
	NoLinkState bool
}

// OrphanLifetime is how long a defective plugin or its child outlives the host. It
// exceeds every timeout of the suite, but is finite so that tests leave no process
// behind.
const OrphanLifetime = 2 * time.Minute

// Calls holds defects of the unary RPCs.
type Calls struct {
	DescribeDelay        time.Duration
	Describe             func(r *pb.DescribeResponse, call int) // edits the response; call is the number of the call, from 1
	ConfigureIO          bool                                   // opens a file and a socket in Configure
	InspectIO            bool                                   // opens a file and a socket in Inspect
	AcceptsUnknownFields bool                                   // accepts unknown settings
	Diagnostics          func(ds []*pb.Diagnostic) []*pb.Diagnostic
	Inspect              func(r *pb.InspectResponse)
	Started              func(s *pb.Started)
	AllowsRepeatedCalls  bool // accepts a second Configure, Connect or stream
	AnswersUnsupported   bool // answers requests and seeks, although it declares neither
}

// Publishing holds defects of the publish stream.
type Publishing struct {
	// Store returns the message to store in place of o. If it returns nil, the message
	// is confirmed and dropped.
	Store               func(o *pb.Outgoing) *pb.Outgoing
	NoLimits            bool          // a message over a limit is confirmed and dropped
	NoDelays            bool          // deliver_after is ignored
	NoDedup             bool          // dedup_id is ignored
	IgnoresChains       bool          // chains are declared, but ignored
	Duplicates          int           // extra copies to store of each message
	StoreDelay          time.Duration // time between confirming a message and storing it
	LosesPending        bool          // at Close or stream end, drops confirmed messages that are not yet stored
	StoresFirstOnly     bool          // stores only the first message of a frame, but confirms all
	BlocksWhenUnread    bool          // blocks publishes while a queue has 500 unread messages
	IgnoresHalfClose    bool          // keeps the stream open after the host's half-close
	StallsAll           bool          // a stalled destination blocks the others
	LongNameDisconnects bool          // a name over 255 bytes breaks the connection
	Receipts            func(rs []*pb.Receipt) []*pb.Receipt
}

// Delivering holds defects in how messages are delivered.
type Delivering struct {
	Window              func(c *pb.Credit) *pb.Credit
	SendsBeforeCredit   bool // sends one delivery before the host has granted any credit
	SendsAfterStop      bool // sends deliveries after Ended
	NoEnded             bool // does not send Ended when the host stops a subscription
	EndedFault          bool // Ended reports a fault after a normal stop
	HangsOnLongName     bool // neither opens nor refuses a subscription whose name has over 255 bytes
	OpensOnce           bool // a subscription cannot be opened a second time
	NoReopenAfterCancel bool // a subscription cannot be reopened after its stream was cancelled
	StopsAll            bool // stopping one subscription stops all others too
	StrictByteCredit    bool // holds back a message that exceeds the remaining byte credit
	AlwaysCaughtUp      bool // sends CaughtUp after every frame
	DuplicatesOnCancel  bool // redelivers the unsettled messages of a cancelled stream twice
	// ID returns the id to use for the next delivery. Its first argument is the correct
	// id.
	ID        func(next uint64, unsettled int) uint64
	FrameSize int                       // messages per frame; 0 means the protocol's limit
	Attempt   func(n uint32) uint32     // returns the attempt number to send in place of n
	Deliver   func(d *pb.Delivery)      // edits a delivery before it is sent
	Reorders  bool                      // swaps every second pair of messages
	Void      func(v *pb.Void) *pb.Void // edits a Void, or returns nil to suppress it
	LosesVoid bool                      // never redelivers voided messages
	VoidDelay time.Duration             // delays a Void, so that the redeliveries overtake it
}

// Settling holds defects in how verdicts are applied and answered.
type Settling struct {
	// Effect returns the verdict to apply in place of k.
	Effect func(k pb.VerdictKind) pb.VerdictKind
	// Status returns the status to report in place of s. UNSPECIFIED suppresses the
	// result.
	Status func(r *pb.VerdictRun, s pb.SettleStatus) pb.SettleStatus
	// StaleStatus returns the status to report in place of STALE for a delivery that is
	// already settled or void.
	StaleStatus         func(k pb.VerdictKind) pb.SettleStatus
	AcksNext            bool          // an ack also acks the next unsettled delivery
	DefersVerdicts      bool          // defers verdicts while the subscription waits for messages
	ReleaseKeepsCredit  bool          // RELEASE returns no credit
	VoidKeepsCredit     bool          // voided deliveries return no credit
	IgnoresAfterEnded   bool          // answers DONE to verdicts after Ended, but does not apply them
	AcksCancelledStream bool          // an ack settles the message that had the same id on a cancelled stream
	AcksInOrderOnly     bool          // answers DONE to an out-of-order ack, but does not apply it
	AlwaysSendsDone     bool          // sends DONE even if the host asked for no result
	AcksUnknown         bool          // a verdict of an unknown kind removes the message
	DelayFactor         time.Duration // multiplies REQUEUE delays; 0 leaves them unchanged
	// ActualHold replaces the declared lease duration unless it is 0. If it is
	// negative, leases never expire.
	ActualHold      time.Duration
	IgnoresExtend   bool           // EXTEND is answered DONE and changes nothing
	AcceptsAnyHold  bool           // EXTEND accepts a hold beyond max_hold
	LazyRequeue     bool           // REQUEUE takes effect only after a full lease duration
	ReversesResults bool           // sends the results of a frame in reverse order
	NoDelay         bool           // delays of REQUEUE are ignored
	SameCount       bool           // REQUEUE does not raise the delivery count
	NoRewind        bool           // REQUEUE does not void later deliveries
	RewindsAll      bool           // REQUEUE voids earlier deliveries too
	DiscardsAfter   uint32         // REQUEUE discards a message once it has been delivered this many times; 0 means never
	VerdictOnClose  pb.VerdictKind // applied to unsettled deliveries at a clean shutdown, unless unspecified
}

// Persistence holds defects in what survives a restart.
type Persistence struct {
	ForgetsAcks    bool // redelivers settled messages
	ResetsCounts   bool // restarts delivery counts from 1
	LosesUnsettled bool // does not redeliver unsettled messages
	LosesRetries   bool // startup deletes waiting retries
	LosesDelayed   bool // startup deletes delayed messages
	NoLock         bool // does not lock the directory, so two processes can read it
}
