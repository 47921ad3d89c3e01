// SPDX-License-Identifier: Apache-2.0

package host

import (
	"time"

	"github.com/longshore-go/longshore/host/journaltype"
)

// Health is a snapshot of the host's status. It can be marshaled as JSON, where
// states are strings.
type Health struct {
	State State `json:"state"`
	// Ready reports that shutdown has not begun, every endpoint is connected, and
	// every subscription is open or has reached its end. A subscription paused by
	// the application or a circuit breaker counts as open. Ready is false while the
	// journal fails, or a service file's persistent command cannot start.
	//
	// A pause or a failing handler leaves Ready true, because removing the replica
	// from a load balancer would fix neither.
	Ready bool `json:"ready"`
	// Since is when State last changed.
	Since time.Time `json:"since"`
	// Reason is the error that prevented startup, caused shutdown or occurred during
	// shutdown, if any. While the host is serving, Reason reports a failing journal, or
	// waiting retries or snoozed messages that have filled the memory limit or a window.
	Reason string `json:"reason,omitempty"`
	// Problems has one entry for each cause of trouble, worst first, up to about 20. A shortened list
	// keeps at least one of each kind. With a shared journal, it includes the problems of the other
	// replicas, about 5 s late. Most problems do not change Ready.
	Problems []Problem `json:"problems,omitempty"`
	// CountsStale means that the journal is failing, so the counts of stored messages and the list of
	// replicas are out of date.
	CountsStale bool `json:"counts_stale,omitempty"`
	// Stalls lists this replica's stalls, oldest first, up to 100. A stall does not change Ready.
	Stalls []Stall `json:"stalls,omitempty"`
	// Waiting is the number of delayed retries that the host holds, and of stored messages that wait for a handler.
	Waiting int `json:"waiting"`
	// WaitingCopies is the part of Waiting that will be published again, instead of retried locally.
	WaitingCopies int `json:"waiting_copies,omitempty"`
	// Pending says where failed and postponed messages wait, for the subscriptions of all live replicas. It leaves
	// out those that are known to have none. It is empty unless the host is serving.
	Pending []PendingCounts `json:"pending,omitempty"`
	// Scheduled is the number of messages that the application has published for a later time, and
	// that wait in a SQLite or PostgreSQL journal. Other journals count them in Waiting. For
	// messages that have a schedule name or were stored by "longshore move", the count lags by 5 s,
	// or by up to a minute if there are millions.
	Scheduled int `json:"scheduled,omitempty"`
	// Parked is the number of messages in the journal whose publish failed and will be
	// tried again.
	Parked int `json:"parked,omitempty"`
	// Orphaned is the number of messages in the journal for endpoints or subscriptions that
	// are not configured or are permanently lost.
	Orphaned int `json:"orphaned,omitempty"`
	// Outbox is the number of messages that transactions have committed and that are
	// not yet published, up to 10,000. With a shared journal, Waiting, Scheduled, Parked,
	// Orphaned and Outbox cover all replicas.
	Outbox int `json:"outbox,omitempty"`
	// OverdueSince is the due time of the oldest stored retry that has not started although it
	// is due. It is zero if there is none. A retry that waits for "longshore move" is not overdue.
	OverdueSince time.Time `json:"overdue_since,omitzero"`
	// DeadLetters counts the stored dead letters, including those of subscriptions that are no
	// longer configured. OldestDeadLetter is when the first was stored. Both lag by up to 5 s.
	DeadLetters      int       `json:"dead_letters,omitempty"`
	OldestDeadLetter time.Time `json:"oldest_dead_letter,omitzero"`
	// TableBytes has the size of each table of a PostgreSQL journal, with its indexes. All services
	// in the database share the tables. The sizes lag by 30 s, or longer while a table is locked.
	TableBytes map[string]int64 `json:"table_bytes,omitempty"`
	// Replicas lists the live hosts that share the journal, oldest first. It is empty unless the
	// journal is shared.
	Replicas []Replica `json:"replicas,omitempty"`
	// CrashedReplicas lists the replicas whose heartbeats have ended without a shutdown in the last hour, latest
	// first. Each is remembered by the replica that took over its work, for as long as that one runs.
	CrashedReplicas []Replica `json:"crashed_replicas,omitempty"`
	// Endpoints lists the endpoints in registration order. It is empty until Run is
	// called.
	Endpoints []EndpointHealth `json:"endpoints"`
}

// Problem is one cause of trouble, with a headline, its impact and advice. See [journaltype.Problem]
// for its fields.
type Problem = journaltype.Problem

// Stall is work that has waited for a minute without any progress. A pause, an open circuit
// breaker, a rate limit, a backoff or a long handler is not a stall. The host looks for stalls
// every 5 s while it is serving.
type Stall struct {
	// WaitsFor names the cause:
	//   - "broker": the broker is down, does not complete acks, or delivers nothing despite a
	//     backlog. Or too many retries wait unacked.
	//   - "destination": a topic or queue does not accept messages.
	//   - "journal": database calls fail or hang, or due retries or the outbox make no progress.
	//   - "pool": the journal's connection pool has no free connection.
	//   - "registry": a schema registry does not supply a schema.
	WaitsFor string `json:"waits_for"`
	// Endpoint, Subscription and Destination say where the work waits. Each is empty if the
	// stall is not limited to one.
	Endpoint     string `json:"endpoint,omitempty"`
	Subscription string `json:"subscription,omitempty"`
	Destination  string `json:"destination,omitempty"`
	// Reason describes the waiting work, and includes the latest error if there is one.
	Reason string `json:"reason"`
	// Since is when the work last made progress, or began to wait.
	Since time.Time `json:"since"`
}

// Replica is a running host of a service whose journal is shared.
type Replica struct {
	Name    string    `json:"name"` // the machine's name and the process ID
	Started time.Time `json:"started"`
	Seen    time.Time `json:"seen"`           // the time of the latest heartbeat
	Self    bool      `json:"self,omitempty"` // true for the host that reports this snapshot
}

// State is a stage in a host's lifecycle.
type State string

// The states of a host, in order.
const (
	StateNew      State = "new"      // Run has not been called
	StateStarting State = "starting" // starting, validating and connecting plugins
	StateServing  State = "serving"
	StateStopping State = "stopping" // finishing in-flight work
	StateStopped  State = "stopped"  // Run has returned, or is about to
)

// EndpointHealth is a snapshot of an endpoint's status.
type EndpointHealth struct {
	Name      string        `json:"name"`
	Transport string        `json:"transport"` // empty if not yet known
	Optional  bool          `json:"optional,omitempty"`
	State     EndpointState `json:"state"`
	Since     time.Time     `json:"since"` // when State last changed
	// Reason explains why the endpoint is not up. It may come from the plugin.
	Reason string `json:"reason,omitempty"`
	// Generation is the sequence number of the plugin instance that was most
	// recently up, or 0 if none has been.
	Generation uint64 `json:"generation"`
	// Restarts counts attempts to restart the plugin, including failed ones.
	Restarts uint64 `json:"restarts"`
	// Lost counts messages that the plugin itself discarded, for example because a queue
	// was full. They are not part of any subscription's Counters.
	Lost uint64 `json:"lost,omitempty"`
	// Stderr holds the last 20 lines that the latest plugin process wrote to
	// standard error, oldest first, preceded by the first 20 lines of any panic. It
	// is empty for in-process transports.
	Stderr        []string             `json:"stderr,omitempty"`
	Published     Published            `json:"published"`
	Subscriptions []SubscriptionHealth `json:"subscriptions"` // in order of declaration
	// Panic is the first line of the plugin's latest panic, until the endpoint is up again.
	Panic string `json:"panic,omitempty"`
	// Failing lists the destinations that do not accept messages, by name. One stays listed until
	// it accepts a message, or is not used for some minutes. It does not change [Health.Ready].
	// If more than 64 are failing, some may be left out.
	Failing []FailingDestination `json:"failing,omitempty"`
}

// FailingDestination is a topic, queue or subject that is missing, full or not answering.
type FailingDestination struct {
	Name    string    `json:"name"`
	Reason  string    `json:"reason"` // the latest error
	Since   time.Time `json:"since"`
	Waiting int       `json:"waiting"` // publishes that wait for it in memory
	// OutboxID names the message that blocks this destination's outbox, such as "outbox-17".
	// The longshore retries commands and the admin API take this ID.
	OutboxID string `json:"outbox_id,omitempty"`
}

// EndpointState is the status of an endpoint.
type EndpointState string

// The states of an endpoint.
const (
	// EndpointStarting means the endpoint has not been up yet.
	EndpointStarting EndpointState = "starting"
	// EndpointUp means the plugin is running and reports that it is connected.
	EndpointUp EndpointState = "up"
	// EndpointDisconnected means the plugin is running and trying to reconnect.
	EndpointDisconnected EndpointState = "disconnected"
	// EndpointRestarting means the plugin died and will be restarted shortly.
	EndpointRestarting EndpointState = "restarting"
	// EndpointTripped means an optional endpoint's plugin crashed too often and is
	// now restarted once a minute. See [WithBreaker].
	EndpointTripped EndpointState = "tripped"
	// EndpointLost means the endpoint failed permanently. The host shuts down
	// unless the endpoint is optional.
	EndpointLost EndpointState = "lost"
	// EndpointStopped means the endpoint was closed by shutdown.
	EndpointStopped EndpointState = "stopped"
)

// Published counts an endpoint's publishes by result, including retry copies and
// dead letters. All fields except Missing only increase.
type Published struct {
	Confirmed uint64 `json:"confirmed"`
	Refused   uint64 `json:"refused"` // refused by the transport, or not sent because the endpoint was down
	Unknown   uint64 `json:"unknown"` // may or may not have been sent
	Missing   uint64 `json:"missing"` // gauge: awaiting a receipt or space in the publish window
}

// SubscriptionHealth is a snapshot of a subscription's status.
type SubscriptionHealth struct {
	Name  string            `json:"name"`
	State SubscriptionState `json:"state"`
	Since time.Time         `json:"since"` // when State last changed
	// Reason explains why deliveries have stopped unexpectedly, or are at risk of
	// stopping. It is empty otherwise.
	Reason   string   `json:"reason,omitempty"`
	Counters Counters `json:"counters"`
	// Problem is the Kind of the worst entry in [Health.Problems] that holds up the subscription on this
	// replica. It is empty if there is none.
	Problem string `json:"problem,omitempty"`
	// Hooks counts queued and running AfterSettle and OnFinalFailure calls.
	Hooks int `json:"hooks"`
	// Paused reports [Subscription.Paused], even if another State takes precedence.
	Paused bool `json:"paused,omitempty"`
	// DropsOverflow means that the source discards new messages once its queue is full, as an MQTT
	// broker does. Unless Spools is set, a pause or a slow handler can then lose messages, without any report.
	DropsOverflow bool `json:"drops_overflow,omitempty"`
	// Spools means that messages which cannot start soon are stored, so that the source need not drop them. That
	// needs a working journal, an automatic window and a closed circuit breaker. Spooled counts the stored
	// messages. Under [KeepOrder], those with a key count in LocalRetries and Held instead.
	Spools  bool `json:"spools,omitempty"`
	Spooled int  `json:"spooled,omitempty"`
	// Moving means that "longshore move" keeps the handler from running. LocalRetries and Held then
	// include the messages that the move has stored.
	Moving bool `json:"moving,omitempty"`
	// LocalRetries counts the messages that wait for a local retry, in the journal or in memory.
	LocalRetries int `json:"local_retries,omitempty"`
	// Snoozed counts the messages that wait in memory without using an attempt, after [Snooze] or
	// because an outage has made their handler fail.
	Snoozed int `json:"snoozed,omitempty"`
	// HeldKeys counts the keys that are blocked by a retry or a dead letter under
	// [KeepOrder]. Held counts the messages that wait behind them.
	HeldKeys int `json:"held_keys,omitempty"`
	Held     int `json:"held,omitempty"`
	// DeadLetters and OldestDeadLetter are the subscription's part of those in [Health].
	DeadLetters      int       `json:"dead_letters,omitempty"`
	OldestDeadLetter time.Time `json:"oldest_dead_letter,omitzero"`
	// Duplicates counts the messages that [Inbox] has skipped. They also count as acked.
	Duplicates uint64 `json:"duplicates,omitempty"`
	// Uncommitted counts the messages read beyond the last cumulative commit, if the transport
	// reports it. A crash or a rebalance repeats them, even if they were acked.
	Uncommitted int `json:"uncommitted,omitempty"`
	// Backlog counts the messages that the subscription's consumer group has not finished, as
	// the broker reported it in the last few seconds. It is nil if that is unknown.
	Backlog *int `json:"backlog,omitempty"`
	// BacklogUnacked is the part of Backlog that the broker has delivered, if the transport reports
	// it. It includes retries that wait at the broker.
	BacklogUnacked int `json:"backlog_unacked,omitempty"`
	// QueuedRetries counts the retries that wait at the broker, if the transport reports them. QueuedDelayed
	// counts the broker's delayed messages that are not due yet, which are not part of Backlog.
	QueuedRetries int `json:"queued_retries,omitempty"`
	QueuedDelayed int `json:"queued_delayed,omitempty"`
	// RateLimited means that messages are waiting for a [RateLimit] or a [SharedRateLimit].
	RateLimited bool `json:"rate_limited,omitempty"`
	// RateLimit and SharedRateLimit are this replica's settings for the rules of those names. Each is
	// zero without its rule.
	RateLimit       Rate `json:"rate_limit,omitzero"`
	SharedRateLimit Rate `json:"shared_rate_limit,omitzero"`
	// OldestHandler is when the oldest running handler started, up to 5 s late. It is zero if
	// none is running, and may be zero if all started in the last 5 s.
	OldestHandler time.Time `json:"oldest_handler,omitzero"`
}

// Rate describes a [RateLimit] or a [SharedRateLimit].
type Rate struct {
	Name      string  `json:"name,omitempty"` // the name passed to SharedRateLimit
	PerSecond float64 `json:"per_second"`
	Burst     int     `json:"burst"`
}

// SubscriptionState is the status of a subscription.
type SubscriptionState string

// The states of a subscription. If several apply, the order of precedence is ended,
// stopped, waiting, down, paused, tripped, caught up. A subscription that failed
// permanently stays down during shutdown.
const (
	// SubscriptionWaiting means this or another subscription has not opened yet.
	SubscriptionWaiting SubscriptionState = "waiting"
	// SubscriptionOpen means messages are delivered as they arrive.
	SubscriptionOpen SubscriptionState = "open"
	// SubscriptionPaused means the application called [Subscription.Pause].
	SubscriptionPaused SubscriptionState = "paused"
	// SubscriptionTripped means the circuit breaker is open or probing.
	SubscriptionTripped SubscriptionState = "tripped"
	// SubscriptionCaughtUp means all available messages were delivered. More may
	// arrive.
	SubscriptionCaughtUp SubscriptionState = "caught up"
	// SubscriptionEnded means all messages were delivered and no more will arrive.
	SubscriptionEnded SubscriptionState = "ended"
	// SubscriptionDown means the endpoint is not up, or the transport cannot read this
	// subscription, for example because its topic was deleted.
	SubscriptionDown SubscriptionState = "down"
	// SubscriptionStopped means shutdown has stopped deliveries.
	SubscriptionStopped SubscriptionState = "stopped"
)

// Counters counts a subscription's deliveries since Run was called. Every delivery
// is in exactly one category at any time:
//
//	Received = Acked + Retried + Dropped + DeadLettered + Parked + Released + Stale + InWork
type Counters struct {
	Received     uint64 `json:"received"`
	Acked        uint64 `json:"acked"`
	Retried      uint64 `json:"retried"`       // requeued, republished, retried locally, or stored in the journal
	Dropped      uint64 `json:"dropped"`       // discarded without a dead letter, including lost messages
	DeadLettered uint64 `json:"dead_lettered"` // published as a dead letter
	Parked       uint64 `json:"parked"`        // saved in the journal after a failed publish
	Released     uint64 `json:"released"`      // left unsettled with the transport
	Stale        uint64 `json:"stale"`         // reclaimed by the transport, or invalidated by a plugin crash

	InWork  uint64 `json:"in_work"` // gauge: in flight
	Waiting uint64 `json:"waiting"` // gauge: delayed retries in memory, included in InWork

	// The remaining counters are not part of the sum.
	Lost    uint64 `json:"lost"`    // messages lost unintentionally
	Failed  uint64 `json:"failed"`  // verdicts that failed or came too late
	Reports uint64 `json:"reports"` // transport errors not tied to a delivery
	// Waited is the part of Retried that has not failed, but was set aside to wait: for example for an
	// outage, a slow link or an earlier message of its key. It includes Moved.
	Waited uint64 `json:"waited,omitempty"`
	// Moved is the part of Retried that "longshore move" has stored without calling the handler.
	Moved uint64 `json:"moved,omitempty"`
}
