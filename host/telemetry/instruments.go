// SPDX-License-Identifier: Apache-2.0

package telemetry

import (
	"strings"

	"go.opentelemetry.io/otel/attribute"
	semconv "go.opentelemetry.io/otel/semconv/v1.43.0"

	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/host/internal/health/diagnosis"
	"github.com/longshore-go/longshore/host/internal/health/stall"
)

const (
	unitMessage = "{message}"
	unitSecond  = "s"
)

var (
	consumed        = instrument{"messaging.client.consumed.messages", unitMessage, "Messages delivered to the host."}
	processDuration = instrument{"messaging.process.duration", unitSecond, "Duration of handler calls, including decoding and middleware."}
	sent            = instrument{"messaging.client.sent.messages", unitMessage, "Publishes that were confirmed or failed."}
	sendDuration    = instrument{"messaging.client.operation.duration", unitSecond, "Time from a publish to its receipt."}

	ready     = instrument{"longshore.ready", "", "1 if the host is ready, else 0."}
	uptime    = instrument{"longshore.uptime", unitSecond, "Time since the counters started at 0."}
	delayed   = instrument{"longshore.delayed.pending", unitMessage, "Delayed retries that wait in the journal or in memory."}
	scheduled = instrument{"longshore.scheduled.messages", unitMessage, "Scheduled messages that wait in the journal."}
	parked    = instrument{"longshore.journal.parked", unitMessage, "Journal entries whose publish failed and will be tried again."}
	orphaned  = instrument{"longshore.journal.orphaned", unitMessage, "Journal entries for endpoints or subscriptions that are not configured or are lost."}
	outbox    = instrument{"longshore.outbox.pending", unitMessage, "Committed outbox messages that are not yet published, up to 10,000."}

	tableSize = instrument{"longshore.journal.table.size", "By", "Size of a table of the PostgreSQL journal, with its indexes."}

	problems      = instrument{"longshore.problems", "{problem}", "Entries in the problem list, which covers all replicas that share a journal."}
	stallAge      = instrument{"longshore.stall.age", unitSecond, "How long stalled work has made no progress, or 0."}
	overdue       = instrument{"longshore.retry.overdue", unitSecond, "How long the oldest stored retry has been due without starting."}
	deadLetters   = instrument{"longshore.dead_letters.stored", unitMessage, "Dead letters in the journal."}
	deadLetterAge = instrument{"longshore.dead_letters.oldest_age", unitSecond, "Age of the oldest dead letter in the journal."}

	pluginUp    = instrument{"longshore.plugin.up", "", "1 if the plugin is running, else 0."}
	linkUp      = instrument{"longshore.link.up", "", "1 if the plugin is connected, else 0."}
	restarts    = instrument{"longshore.plugin.restarts", "{restart}", "Attempts to restart the plugin."}
	pluginLost  = instrument{"longshore.plugin.lost.messages", unitMessage, "Messages that the plugin discarded."}
	unconfirmed = instrument{"longshore.publish.pending", unitMessage, "Publishes that await a receipt."}
	failing     = instrument{"longshore.destinations.failing", "{destination}", "Destinations that refuse messages or do not answer."}

	subscriptionState = instrument{"longshore.subscription.state", "", "1 for the subscription's current state, else 0."}
	settlements       = instrument{"longshore.settlements", unitMessage, "Finished deliveries by result."}
	waited            = instrument{"longshore.waited.messages", unitMessage, "Deliveries that count as retried, but only had to wait and did not fail."}
	inFlight          = instrument{"longshore.in_flight", unitMessage, "Deliveries that are queued, being handled or being settled."}
	uncommitted       = instrument{"longshore.uncommitted.messages", unitMessage, "Messages read beyond the last cumulative commit, which a crash would repeat."}
	backlog           = instrument{"longshore.backlog.messages", unitMessage, "Messages that the consumer group has not finished, as the broker reports it."}
	backlogUnacked    = instrument{"longshore.backlog.unacked.messages", unitMessage, "The delivered part of the backlog, including retries that wait at the broker."}
	queuedRetries     = instrument{"longshore.queued.retries", unitMessage, "Retries that wait at the broker, if the transport counts them."}
	queuedDelayed     = instrument{"longshore.queued.delayed.messages", unitMessage, "Messages that the broker holds until their time, if the transport counts them."}
	rateLimited       = instrument{"longshore.rate_limited", "", "1 if messages wait for the rate limit, else 0."}
	handlerAge        = instrument{"longshore.handler.oldest_age", unitSecond, "How long the oldest running handler has run, or 0."}
	queueTime         = instrument{"longshore.message.queue_time", unitSecond, "Time from a message's publish to the start of its handler."}
	lost              = instrument{"longshore.lost.messages", unitMessage, "Delivered messages that were lost contrary to the retry policy."}
	duplicates        = instrument{"longshore.inbox.duplicates", unitMessage, "Duplicates that the inbox skipped."}
	settleFailures    = instrument{"longshore.settle.failures", "{failure}", "Acks and nacks that failed or came too late."}
	receiveErrors     = instrument{"longshore.receive.errors", "{error}", "Transport errors that belong to no delivery, such as damaged records."}

	localRetries = instrument{"longshore.local_retries.pending", unitMessage, "Messages that wait for a local retry."}
	heldKeys     = instrument{"longshore.held.keys", "{key}", "Ordering keys that wait for a retry or a dead letter."}
	heldMessages = instrument{"longshore.held.messages", unitMessage, "Messages that wait behind a held key."}
	movePending  = instrument{"longshore.move.pending", unitMessage, "Stored messages that wait for a move to end."}
)

var subscriptionStates = []host.SubscriptionState{
	host.SubscriptionWaiting, host.SubscriptionOpen, host.SubscriptionPaused, host.SubscriptionTripped,
	host.SubscriptionCaughtUp, host.SubscriptionEnded, host.SubscriptionDown, host.SubscriptionStopped,
}

func (m *Metrics) collectHost(c *collection, h host.Health) {
	c.gauge(ready, oneIf(h.Ready))
	c.gauge(uptime, c.secondsSince(m.start))
	c.gauge(delayed, waitingRetries(&h))
	c.gauge(scheduled, h.Scheduled)
	c.gauge(parked, h.Parked)
	c.gauge(orphaned, h.Orphaned)
	c.gauge(outbox, h.Outbox)
	c.gauge(overdue, c.secondsSince(h.OverdueSince))
	for table, bytes := range h.TableBytes {
		c.add(c.gauges, tableSize, bytes, attribute.NewSet(attribute.String("table", table)))
	}
	collectProblems(c, h.Problems)
	collectStalls(c, h.Stalls)
	// A series with empty labels counts the dead letters of subscriptions that are no longer configured.
	others, counted := h.DeadLetters, map[subscriptionKey]bool{}
	for _, e := range h.Endpoints {
		m.collectEndpoint(c, &e)
		for _, s := range e.Subscriptions {
			m.collectSubscription(c, &e, &s)
			if key := (subscriptionKey{e.Name, s.Name}); !counted[key] {
				counted[key], others = true, others-s.DeadLetters
				c.gauge(deadLetters, s.DeadLetters, attribute.String("endpoint", e.Name), attribute.String("subscription", s.Name))
			}
		}
	}
	if others > 0 {
		c.gauge(deadLetters, others, attribute.String("endpoint", ""), attribute.String("subscription", ""))
	}
	c.gauge(deadLetterAge, c.secondsSince(h.OldestDeadLetter))
}

// collectProblems reports each kind of problem, with 0 for kinds that are absent. If a series just stopped,
// an OTLP receiver would keep its last value.
func collectProblems(c *collection, list []host.Problem) {
	add := func(n int, kind string, critical bool) {
		c.gauge(problems, n, attribute.String("kind", kind), attribute.String("severity", diagnosis.Severity(critical)))
	}
	for _, kind := range diagnosis.Kinds() {
		add(0, string(kind), false)
		add(0, string(kind), true)
	}
	for _, p := range list {
		add(1, p.Kind, p.Critical)
	}
}

// collectStalls reports the stalls, without their destinations, because those names can come from messages. Each
// kind of stall always has a series with empty labels, so that the metric exists.
func collectStalls(c *collection, stalls []host.Stall) {
	add := func(s host.Stall) {
		c.maxGauge(stallAge, c.secondsSince(s.Since), attribute.String("waits_for", s.WaitsFor),
			attribute.String("endpoint", s.Endpoint), attribute.String("subscription", s.Subscription))
	}
	for _, kind := range []string{stall.Broker, stall.Destination, stall.Journal, stall.Pool, stall.Registry} {
		add(host.Stall{WaitsFor: kind})
	}
	for _, s := range stalls {
		add(s)
	}
}

func (m *Metrics) collectEndpoint(c *collection, e *host.EndpointHealth) {
	endpoint := attribute.String("endpoint", e.Name)
	c.gauge(pluginUp, oneIf(e.State == host.EndpointUp || e.State == host.EndpointDisconnected), endpoint)
	c.gauge(linkUp, oneIf(e.State == host.EndpointUp), endpoint)
	c.gauge(unconfirmed, int(e.Published.Missing), endpoint)
	c.gauge(failing, len(e.Failing), endpoint)
	c.counter(restarts, e.Restarts, endpoint)
	c.counter(pluginLost, e.Lost, endpoint)

	stats := m.publishes.get(e.Name)
	for i, purpose := range purposes {
		for j, receipt := range receipts {
			attrs := operationAttributes(operationSend, e.Transport, endpoint, enumAttribute("purpose", purpose))
			if receipt != host.ReceiptConfirmed {
				attrs = append(attrs, enumAttribute(semconv.ErrorTypeKey, receipt))
			}
			count := c.histogram(sendDuration, &stats[i][j], attrs...)
			c.counter(sent, count, attrs...)
		}
	}
}

func (m *Metrics) collectSubscription(c *collection, e *host.EndpointHealth, s *host.SubscriptionHealth) {
	endpoint, subscription, n := attribute.String("endpoint", e.Name), attribute.String("subscription", s.Name), &s.Counters
	for _, state := range subscriptionStates {
		c.gauge(subscriptionState, oneIf(s.State == state), endpoint, subscription, enumAttribute("state", state))
	}
	for result, count := range map[string]uint64{
		"acked": n.Acked, "retried": n.Retried - n.Moved, "dropped": n.Dropped, "dead_lettered": n.DeadLettered,
		"parked": n.Parked, "released": n.Released, "stale": n.Stale, "moved": n.Moved,
	} {
		c.counter(settlements, count, endpoint, subscription, attribute.String("result", result))
	}
	c.counter(waited, n.Waited-n.Moved, endpoint, subscription)
	c.gauge(inFlight, int(n.InWork-n.Waiting), endpoint, subscription)
	c.maxGauge(handlerAge, c.secondsSince(s.OldestHandler), endpoint, subscription)
	c.gauge(uncommitted, s.Uncommitted, endpoint, subscription)
	if s.Backlog != nil {
		c.gauge(backlog, *s.Backlog, endpoint, subscription)
		c.gauge(backlogUnacked, s.BacklogUnacked, endpoint, subscription)
		c.gauge(queuedRetries, s.QueuedRetries, endpoint, subscription)
		c.gauge(queuedDelayed, s.QueuedDelayed, endpoint, subscription)
	}
	c.maxGauge(rateLimited, oneIf(s.RateLimited), endpoint, subscription)
	collectWaiting(c, s, endpoint, subscription)
	c.counter(lost, n.Lost, endpoint, subscription)
	c.counter(duplicates, s.Duplicates, endpoint, subscription)
	c.counter(settleFailures, n.Failed, endpoint, subscription)
	c.counter(receiveErrors, n.Reports, endpoint, subscription)

	destination := semconv.MessagingDestinationName(s.Name)
	c.counter(consumed, n.Received, operationAttributes(operationProcess, e.Transport, endpoint, subscription, destination)...)
	stats := m.handlers.get(subscriptionKey{e.Name, s.Name})
	c.histogram(queueTime, &stats.age, endpoint, subscription)
	stats.untyped.collect(c, e.Transport, endpoint, subscription, destination)
	for name, d := range stats.byType.all {
		d.collect(c, e.Transport, endpoint, subscription, destination, attribute.String("message_type", name))
	}
}

// collectWaiting reports a subscription's waiting messages. During a move to another broker, they count as pending
// for that move instead of as retries or held messages, because they have not failed.
func collectWaiting(c *collection, s *host.SubscriptionHealth, labels ...attribute.KeyValue) {
	retries, keys, held := s.LocalRetries, s.HeldKeys, s.Held
	if s.Moving {
		retries, keys, held = 0, 0, 0
	}
	c.gauge(localRetries, retries, labels...)
	c.gauge(heldKeys, keys, labels...)
	c.gauge(heldMessages, held, labels...)
	c.gauge(movePending, waitingForMove(s), labels...)
}

func waitingForMove(s *host.SubscriptionHealth) int {
	if !s.Moving {
		return 0
	}
	return s.LocalRetries + s.Held
}

// waitingRetries returns h.Waiting, minus the messages that only wait for a move to another broker.
func waitingRetries(h *host.Health) int {
	n := h.Waiting
	for _, e := range h.Endpoints {
		for i := range e.Subscriptions {
			n -= waitingForMove(&e.Subscriptions[i])
		}
	}
	return max(n, 0)
}

func (d *durations) collect(c *collection, transport string, labels ...attribute.KeyValue) {
	for cause, errorType := range errorTypes {
		attrs := operationAttributes(operationProcess, transport, labels...)
		if errorType != "" {
			attrs = append(attrs, semconv.ErrorTypeKey.String(errorType))
		}
		c.histogram(processDuration, &d[cause], attrs...)
	}
}

// enumAttribute returns an attribute for one of the host's constants, in snake case.
func enumAttribute[T ~string](key attribute.Key, value T) attribute.KeyValue {
	return key.String(strings.ReplaceAll(string(value), " ", "_"))
}

func oneIf(b bool) int {
	if b {
		return 1
	}
	return 0
}
