// SPDX-License-Identifier: Apache-2.0

package simulation

import (
	"time"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/host/hosttest"
	"github.com/longshore-go/longshore/internal/testkit/leasetest"
	"github.com/longshore-go/longshore/internal/testkit/memory/settings"
)

// The names of the endpoint and its queues.
const (
	endpointName = "broker"
	inputQueue   = "orders"
	deadQueue    = "dead"
	outputQueue  = "shipped" // receives forwarded messages and a handler's publishes
	sideQueue    = "billed"  // receives a handler's publishes for sideKey
	eventQueue   = "events"  // receives events from an application's transactions
	otherEvents  = "changes" // like eventQueue, but never affected by a fault
	effectQueue  = "effects" // receives the publishes of inbox handlers

	timerQueue    = "timers"    // receives messages scheduled outside a handler
	reminderQueue = "reminders" // receives messages scheduled by a handler; never affected by a fault
)

// sideKey is the only key whose handler publishes to sideQueue instead of outputQueue.
const sideKey = "a"

const (
	longestBackoff = 2 * time.Second
	drainLimit     = 20 * time.Second
	batchWait      = 20 * time.Millisecond
)

// config holds the settings that a user would choose, and the defaults that replace the others. Its fields are printed after a failure.
type config struct {
	Defaults bool      // use the default durations of a host with a journal, and of the real brokers
	Partial  faultKind // in a run with a partial fault, its kind

	Source     string // a key of sourceKinds
	Identities bool   // the source identifies redeliveries
	Session    time.Duration
	Handover   time.Duration
	Journal    string // shared, alone or none
	Replicas   int
	Moves      int // how many times the service moves to another broker

	Route       string // the retry route: default, local, copies or func
	Backoff     time.Duration
	MaxAttempts int
	MaxElapsed  time.Duration
	DeadLetters string // none, queue, store or hold
	Order       string // none, by-key or keep
	Workers     int
	Batch       int
	Window      int
	WindowBytes int64 // if set, the messages have mixed sizes
	Budget      int64 // the memory budget; if set, the messages have mixed sizes
	NoKeyHeader bool  // messages have no key header, so only ByKeyFunc can find their keys

	Output       string // how handlers publish: none, forward, publish, template or reply
	Inbox        bool
	Outbox       bool
	OutboxByKey  bool
	AcrossNames  bool // the outbox keeps a key's order across eventQueue and otherEvents
	Chains       bool // the transport keeps dependent publishes in order, as Kafka's does
	PublishLimit time.Duration

	lossRules
	rareRules
	scheduling
}

type source struct {
	core.Capabilities
	group  bool // each partition has one reader at a time
	single bool // the source allows only one reader
	drops  bool // the source discards new messages when its queue is full
	pulled bool // the plugin fetches messages through package driver, as for NATS
	leased bool // the plugin leases messages through package driver, as for SQS or PostgreSQL
}

var sourceKinds = map[string]source{
	"kafka":          {Capabilities: hosttest.Kafka(), group: true},
	"keyed-queue":    {Capabilities: keyedQueue(), group: true},
	"queue":          {Capabilities: hosttest.Queue()},
	"counting-queue": {Capabilities: hosttest.CountingQueue()},
	"nats":           {Capabilities: shortLease(hosttest.NATS())},
	"pulled":         {Capabilities: shortLease(hosttest.NATS()), single: true, pulled: true},
	"postgres":       {Capabilities: leasetest.Refunding(), leased: true},
	"sqs":            {Capabilities: leasetest.Limited(5), leased: true},
	"tight-sqs":      {Capabilities: leasetest.Limited(2), leased: true},
	"uncounted":      {Capabilities: uncountedLease(), leased: true},
	"rabbitmq":       {Capabilities: hosttest.RabbitMQ()},
	"quorum":         {Capabilities: tightLimits(hosttest.RabbitMQ())},
	"lease":          {Capabilities: hosttest.Lease()},
	"mqtt":           {Capabilities: hosttest.Session(), single: true, drops: true},
	"log":            {Capabilities: hosttest.Log(), single: true},
	"file":           {Capabilities: hosttest.Group(), single: true},
	"session":        {Capabilities: hosttest.Session(), single: true},
	"stream":         {Capabilities: hosttest.Stream(), single: true},
}

// keyedQueue is a queue with single acks whose partitions are rebalanced like Kafka's.
func keyedQueue() core.Capabilities {
	c := hosttest.Queue()
	c.Unsettled, c.Order = core.UnsettledOnRebalance, core.OrderPerScope
	return c
}

// uncountedLease is a leasing source without a delivery count. With a count, the host would refuse retry copies.
func uncountedLease() core.Capabilities {
	c := leasetest.Limited(0)
	c.Counts, c.Overcounts, c.OrdersKeys = core.CountNone, false, false
	return c
}

// shortLease shortens the ack timeout, so that a frozen process can miss it.
func shortLease(c core.Capabilities) core.Capabilities {
	c.MaxHold = 8 * time.Second
	return c
}

// tightLimits lowers the ack timeout and the delivery limit, so that one outage can exceed both.
func tightLimits(c core.Capabilities) core.Capabilities {
	c.MaxHold, c.MaxDelay, c.MaxDeliveries = 40*time.Second, 40*time.Second, 4
	return c
}

// drawConfig returns a random configuration, which the host may refuse.
func drawConfig(d dice) (c config) {
	if d.of("defaults").chance(defaultsShare) {
		c = drawDefaults(d)
	} else {
		c = drawShortDurations(d)
	}
	c.Budget = drawBudget(d)
	if c.source().Refunds {
		c.WindowBytes = pick[int64](d.of("window bytes"), 0, 0, 0, 2*largePayload)
		c.NoKeyHeader = c.KeyFunc && d.of("no key header").chance(0.7)
	}
	return c
}

// drawBudget returns no memory budget, or one with room for one message, a few small ones or two large ones.
func drawBudget(d dice) int64 {
	if !d.of("has budget").chance(0.3) {
		return 0
	}
	return pick[int64](d.of("budget"), 1, 4*largePayload, 128*largePayload)
}

// drawShortDurations returns a random configuration with short timeouts. It favours strong guarantees.
func drawShortDurations(d dice) config {
	c := config{
		Source:       pick(d.of("source"), "kafka", "kafka", "keyed-queue", pick(d.of("other"), otherSources...), pick(d.of("other"), otherSources...)),
		Identities:   d.of("identities").chance(0.8),
		Journal:      pick(d.of("journal"), "shared", "shared", "shared", "alone", "alone", "none"),
		Replicas:     pick(d.of("replicas"), 1, 2, 2, 3),
		Route:        pick(d.of("route"), "default", "default", "default", "local", "local", "copies", "func"),
		Backoff:      pick(d.of("backoff"), 0, 100*time.Millisecond, time.Second, longestBackoff),
		Order:        pick(d.of("order"), "keep", "keep", "keep", "keep", "by-key", "none"),
		Workers:      pick(d.of("workers"), 1, 2, 4, 8),
		Window:       pick(d.of("window"), 0, 0, 4, 16),
		Output:       pick(d.of("output"), "none", "none", "forward", "publish", pick(d.of("rare output"), "forward", "publish", "template", "reply")),
		DeadLetters:  "none",
		PublishLimit: time.Minute,
	}
	if d.of("pulled").chance(pulledShare) {
		c.Source, c.Identities = "pulled", true
	}
	if d.of("leased").chance(leasedShare) {
		c.Source, c.Identities = pick(d.of("lease"), "postgres", "postgres", "postgres", "sqs", "tight-sqs"), true
		if c.Order != "keep" && (c.Route == "copies" || c.Route == "func") {
			c.Source = "uncounted"
		}
	}
	if c.source().group {
		c.Session = pick(d.of("session"), 3*time.Second, 6*time.Second, 12*time.Second)
		c.Handover = c.Session * pick[time.Duration](d.of("handover"), 1, 2)
	}
	if c.source().single || c.Journal == "alone" {
		c.Replicas = 1
	}
	if c.Order == "keep" {
		c.Route = "default"
	} else {
		c.Batch = pick(d.of("batch"), 0, 0, 4)
	}
	if c.Output == "reply" {
		c.Batch = 0
	}
	if d.of("limited").chance(0.55) {
		limits := pick(d.of("limits"), "attempts", "attempts", "attempts", "time", "both")
		if limits != "time" {
			c.MaxAttempts = d.of("attempts").between(1, 3)
		}
		if limits != "attempts" {
			c.MaxElapsed = pick(d.of("elapsed"), 50*time.Millisecond, time.Second, 3*time.Second)
		}
		c.DeadLetters = c.drawDeadLetters(d.of("dead letters"))
	}
	if c.Journal == "shared" {
		c.Inbox = d.of("inbox").chance(0.3) || c.Batch > 0 && d.of("batch inbox").chance(0.4)
		c.Outbox = d.of("outbox").chance(0.35)
	}
	if c.Outbox {
		c.OutboxByKey = d.of("outbox order").chance(0.5)
		c.AcrossNames = d.of("across names").chance(0.3)
		c.PublishLimit = pick(d.of("publish limit"), 300*time.Millisecond, time.Second, time.Minute)
	}
	c.Chains = (c.Outbox || c.Inbox) && d.of("chains").chance(0.5)
	c.rareRules = c.drawRareRules(d.of("rules"))
	c.scheduling = c.drawScheduling(d.of("scheduling"))
	return c
}

var otherSources = []string{"queue", "counting-queue", "nats", "rabbitmq", "quorum", "lease", "mqtt", "log", "file", "session", "stream"}

func (c config) drawDeadLetters(d dice) string {
	switch {
	case c.Journal == "none":
		return "queue"
	case c.Order == "keep":
		return pick(d, "queue", "store", "hold", "hold")
	}
	return pick(d, "queue", "store")
}

func (c config) source() source {
	s := sourceKinds[c.Source]
	if s.Refunds {
		s.OrdersKeys = c.Order == "keep"
	}
	if s.pulled && c.Defaults {
		s.Capabilities = hosttest.NATS()
	}
	return s
}

// limitsHold reports whether the source has an ack timeout that cannot be extended.
func (s source) limitsHold() bool {
	return s.MaxHold > 0 && !s.Extend
}

// hasFixedAckTimeout reports whether such an ack timeout is short enough to expire during a run.
func (s source) hasFixedAckTimeout() bool {
	return s.limitsHold() && s.MaxHold < settleLimit
}

func (c config) settings(session string) settings.Settings {
	s := settings.Settings{Address: "in process", Session: session}.WithSource(inputQueue, settings.Source{
		Profiles:        []settings.Profile{settings.ProfileOf(c.source().Capabilities)},
		NoIdentity:      !c.Identities,
		SessionTimeout:  core.Duration(c.Session),
		HandoverTimeout: core.Duration(c.Handover),
	})
	if c.BrokerDelay > 0 {
		delays := settings.Destination{MaxDelay: core.Duration(c.BrokerDelay)}
		s = s.WithDestination(timerQueue, delays).WithDestination(reminderQueue, delays)
	}
	return s
}

func (c config) subscriptionOptions() []host.SubscriptionOption {
	if c.Window == 0 && c.WindowBytes == 0 {
		return nil
	}
	return []host.SubscriptionOption{host.Window(c.Window, c.WindowBytes)}
}
