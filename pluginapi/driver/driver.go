// SPDX-License-Identifier: Apache-2.0

package driver

import (
	"context"
	"log/slog"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/pluginapi"
)

// Driver describes a transport. S is the struct of its settings; see [pluginapi.SchemaOf]
// for the tags. Name, Version and Dial are required.
type Driver[S any] struct {
	Name    string // the <name> in longshore-transport-<name>
	Version string

	// Capabilities say what the broker itself can do, for the most capable
	// subscription. Declare RequeueNow if it cannot delay a requeue; this package adds
	// the delay. If Address is not empty, each subscription gets its own name as its
	// address.
	Capabilities core.Capabilities
	// Publishing says what the most capable destination guarantees.
	Publishing core.Publishing

	// SubscriptionOptions is the schema of each subscription's options, if it has any.
	SubscriptionOptions pluginapi.Schema
	// PublishOptions is the schema of each published message's options, if it has any.
	PublishOptions pluginapi.Schema

	Seeks    bool // set it if Read calls Subscription.OnSeek
	Requests bool // set it if the Session implements pluginapi.Requester

	ListsQueues   bool // set it if the Session implements pluginapi.QueueLister
	ChangesQueues bool // set it if the Session also implements pluginapi.QueueChanger

	// These optional fields are explained in [pluginapi.Spec].
	OriginFormat      string             // the format of a message's position in a stored dead letter
	Env               []string           // environment variables that the plugin asks the user to allow
	CloudEventsPrefix *string            // the prefix of a binary CloudEvent's header names
	Tools             *pluginapi.Tools   // how CLI commands may use an endpoint
	Typical           *core.Capabilities // the capabilities that package hosttest imitates

	// RetriesReads makes every fault from Read temporary once the subscription has opened. The
	// subscription then waits for a deleted topic or queue to return, instead of ending the service.
	RetriesReads bool

	// Dial connects to the broker. ctx limits only the call. Read credentials from files
	// here, so that a reconnect picks up rotated ones.
	Dial func(ctx context.Context, e Endpoint[S]) (Session, error)

	// CheckSettings runs checks that tags cannot express. The three Check functions must
	// not do I/O. Return a *pluginapi.Fault with diagnostics to name a field and a fix.
	CheckSettings func(settings *S) error
	// CheckSource validates a subscription, and may change its [Source].
	CheckSource func(settings *S, r pluginapi.Registration, source *Source) error
	// CheckDestination validates a name to publish to, and may narrow its capabilities.
	// It runs at startup, and again before Send, because a handler can publish to any
	// name.
	CheckDestination func(settings *S, name string, p *core.Publishing) error
}

// Endpoint is the input to Dial.
type Endpoint[S any] struct {
	Settings *S
	Logger   *slog.Logger // writes to the host's log
	// InstanceID is random, and stays the same through reconnects and plugin restarts while
	// the host runs. With it, a restarted plugin can take its predecessor's place in a group.
	InstanceID string
	// Lost counts messages that the broker is known to have lost, for the host's metrics.
	Lost *pluginapi.LossCounter
}

// Source describes what one subscription reads.
type Source struct {
	// Capabilities are a copy of the Driver's. CheckSource may narrow them, which includes
	// changing RejectDeadLetters to RejectDrops, and clearing Exclusive for a member of a group.
	Capabilities core.Capabilities
	// Group is the consumer group. Subscriptions with the same name and group compete for messages.
	// The journal records it.
	Group string
	// Temporary marks a group that does not outlast the host; see [pluginapi.RegistrationReport].
	Temporary bool
	// SharedQueue marks a source that does not fan out; see [pluginapi.RegistrationReport].
	SharedQueue bool
	// Matches reports whether a subscription to a pattern receives messages published to
	// name. Leave it nil for a subscription to one exact name.
	Matches func(name string) bool
	// Risks are the ways in which the options lose messages. Each is reported as if its Risk
	// field were set; see [pluginapi.Finding].
	Risks []pluginapi.Finding
	// Queues lets the host find subscriptions on other endpoints that compete with this one; see
	// [pluginapi.RegistrationReport].
	Queues []string
}

// Session is a connection to the broker. Its methods run concurrently with each other. The
// package overview explains how their errors are handled. It may also implement [Pinger],
// [pluginapi.DestinationFinder], [pluginapi.SourceFinder] and [pluginapi.PublishAborter].
type Session interface {
	// Read runs one subscription. It opens a consumer, returns the result of
	// [Subscription.Poll], and closes the consumer in a deferred call. ctx ends after
	// the last verdict, or when the session fails.
	Read(ctx context.Context, sub *Subscription) error

	// Settle applies one subscription's verdicts in order. They are of the kinds that its
	// capabilities allow, and carry the handles given to Put. With cumulative acks, Settle
	// gets only the last delivery of a scope that has no unacked delivery before it.
	//
	// Before it returns, Settle calls fail for each verdict that did not succeed. Pass
	// [ErrStale] if the broker no longer has the delivery. A nil error is ignored. With OrdersKeys,
	// an ack or reject must not succeed while an earlier message of its key stays at the broker.
	Settle(ctx context.Context, verdicts []pluginapi.Verdict, fail func(i int, err error))

	// Send publishes msgs in order and calls done once for each, from any goroutine, before
	// or after it returns. See [Receipt]. Calls never overlap, so Send must not wait for a
	// blocked destination; see [SendQueue]. A message's byte slices are valid until done or
	// Close returns. Its key, if any, is in the partition-key header.
	Send(ctx context.Context, msgs []pluginapi.Outgoing, done func(i int, r pluginapi.Receipt))

	// Close closes the connection, and makes calls that are blocked on it return. It must not
	// settle anything. At shutdown it runs after the last receipt, or when time runs out.
	Close(ctx context.Context) error
}

// Pinger is a [Session] that can check its connection. Ping is called once a second,
// and its context ends after ten seconds. A plain error causes a reconnect. A fault
// only makes the endpoint unready until Ping succeeds. That suits a client that
// reconnects by itself, and a broker that has lost its quorum. For a problem of one
// subscription, use [Subscription.SetProblem] instead.
type Pinger interface {
	Ping(ctx context.Context) error
}

// Transport returns the transport to pass to [pluginapi.Serve].
func (d Driver[S]) Transport() pluginapi.Transport { return transport[S]{&d} }
