// SPDX-License-Identifier: Apache-2.0

package nats

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"
	"slices"
	"time"

	"github.com/nats-io/nats.go/jetstream"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/pluginapi/driver"
	"github.com/longshore-go/longshore/plugins/nats/settings"
)

// temporaryLifetime is how long the server keeps an inactive temporary consumer. It lets the
// consumer keep its position across a reconnect, and removes the consumer after a crash.
const temporaryLifetime = 5 * time.Minute

func temporaryName(instanceID string, subscription uint32) string {
	return fmt.Sprintf("longshore-temporary-%s-%d", instanceID, subscription)
}

func startPosition(o *settings.SubscribeOptions) (jetstream.DeliverPolicy, *time.Time, error) {
	switch {
	case o.Start == "end", o.Start == "" && o.Temporary:
		return jetstream.DeliverNewPolicy, nil, nil
	case o.Start == "beginning", o.Start == "":
		return jetstream.DeliverAllPolicy, nil, nil
	}
	at, err := time.Parse(time.RFC3339, o.Start)
	if err != nil {
		return 0, nil, invalid("start", "is not a position", "use beginning, end or a time such as 2026-01-31T12:00:00Z")
	}
	return jetstream.DeliverByStartTimePolicy, &at, nil
}

// openConsumer finds or creates a subscription's consumer. It then reduces the subscription's
// capabilities to match the consumer's configuration. It never changes an existing consumer.
func (s *session) openConsumer(ctx context.Context, sub *driver.Subscription, o *settings.SubscribeOptions) (jetstream.Consumer, error) {
	found, err := s.sourceStream(ctx, sub.Name, o, s.settings.AutoCreate)
	if err != nil {
		return nil, err
	}
	stream := &found.CachedInfo().Config
	// Lift the limit on pending messages, which is 1,000 by default. Messages with a delayed nak
	// count as pending, so 1,000 waiting retries would stall the consumer.
	want := jetstream.ConsumerConfig{
		Name: o.Group, Durable: o.Group, FilterSubject: sub.Name,
		AckPolicy: jetstream.AckExplicitPolicy, AckWait: sub.Capabilities.MaxHold, MaxAckPending: math.MaxInt32,
	}
	want.DeliverPolicy, want.OptStartTime, _ = startPosition(o) // checkSource has validated it
	if o.Temporary {
		if stream.Retention == jetstream.WorkQueuePolicy {
			return nil, fault(core.FaultUnsupported, "stream %s is a work queue, so a temporary subscription would take the service's messages; inspect it with nats stream view", stream.Name)
		}
		want.Name = temporaryName(s.instanceID, sub.ID)
		want.InactiveThreshold = capped(temporaryLifetime, stream.ConsumerLimits.InactiveThreshold)
	}
	consumer, err := s.consumer(ctx, stream.Name, want.Name)
	if errors.Is(err, jetstream.ErrConsumerNotFound) {
		if !sub.Opened.IsZero() && !o.Temporary {
			s.log.Warn("the consumer is gone and will be recreated; expect duplicates", "stream", stream.Name, "consumer", want.Name)
			want = s.openings.replacement(s.subscriptionID(sub), found.CachedInfo(), want)
		}
		consumer, err = s.createConsumer(ctx, stream.Name, want)
	}
	what := fmt.Sprintf("consumer %s of stream %s", want.Name, stream.Name)
	if errors.Is(err, jetstream.ErrNotPullConsumer) {
		return nil, fault(core.FaultConflict, "%s is a push consumer; use another group", what)
	} else if err != nil {
		return nil, s.classifyRequest("open "+what, err)
	}
	config := &consumer.CachedInfo().Config
	if problem := checkConsumer(config, stream, sub.Name, time.Duration(o.AckWait)); problem != "" {
		return nil, fault(core.FaultConflict, "%s %s; change the consumer, or use another group", what, problem)
	}
	caps := &sub.Capabilities
	caps.MaxHold = min(caps.MaxHold, config.AckWait)
	caps.MaxDeliveries = uint32(min(max(int64(config.MaxDeliver), 0), math.MaxUint32))
	caps.Durable = caps.Durable && stream.Storage == jetstream.FileStorage && !config.MemoryStorage
	s.openings.record(s.subscriptionID(sub), found.CachedInfo(), config)
	s.warnOfLimits(sub, config, stream)
	return consumer, nil
}

// capped returns the lower of value and limit. A limit of zero or less means no limit.
func capped[T int | time.Duration](value, limit T) T {
	if limit > 0 {
		return min(value, limit)
	}
	return value
}

func (s *session) consumer(ctx context.Context, stream, name string) (jetstream.Consumer, error) {
	return query(ctx, s, "INFO."+stream+"."+name, func(ctx context.Context) (jetstream.Consumer, error) { return s.js.Consumer(ctx, stream, name) })
}

func (s *session) createConsumer(ctx context.Context, stream string, config jetstream.ConsumerConfig) (jetstream.Consumer, error) {
	create := func(ctx context.Context) (jetstream.Consumer, error) { return s.js.CreateConsumer(ctx, stream, config) }
	consumer, err := call(ctx, s, "CREATE."+stream+"."+config.Name, create)
	switch {
	case hasCode(err, codeMaxAckPending) && config.MaxAckPending != 0:
		config.MaxAckPending = 0 // the stream or the account has a limit, so let the server choose
		return s.createConsumer(ctx, stream, config)
	case errors.Is(err, jetstream.ErrConsumerExists): // another client created it first
		return s.consumer(ctx, stream, config.Name)
	}
	return consumer, err
}

// checkConsumer returns the reason why a subscription cannot use a consumer, or "" if it can.
func checkConsumer(c *jetstream.ConsumerConfig, stream *jetstream.StreamConfig, subject string, ackWait time.Duration) string {
	filters := c.FilterSubjects
	if len(filters) == 0 {
		filters = []string{cmp.Or(c.FilterSubject, ">")}
	}
	// A consumer without a filter is acceptable if subject matches every subject that the stream
	// can hold.
	wholeStream := filters[0] == ">" && stream.Mirror == nil && len(stream.Sources) == 0 && stream.SubjectTransform == nil &&
		!slices.ContainsFunc(stream.Subjects, func(stored string) bool { return !covers(subject, stored) })
	switch {
	case !wholeStream && !slices.Equal(filters, []string{subject}):
		return fmt.Sprintf("reads %v instead of %s, and a group can read only one subject of a stream", filters, subject)
	case c.AckPolicy != jetstream.AckExplicitPolicy:
		return fmt.Sprintf("has the policy %v instead of AckExplicit, so it would lose failed messages", c.AckPolicy)
	case len(c.BackOff) > 0:
		return "has a backoff, which would change its ack wait and the retry delays"
	case c.HeadersOnly:
		return "delivers only headers"
	case len(c.PriorityGroups) > 0:
		return "has priority groups, which are not supported"
	case ackWait != 0 && ackWait != c.AckWait:
		return fmt.Sprintf("has an ack wait of %v, but ack_wait is %v", c.AckWait, ackWait)
	}
	return ""
}

// warnOfLimits warns about consumer and stream limits that can stall or lose messages. The host
// cannot check them, because core.Capabilities has no fields for them.
func (s *session) warnOfLimits(sub *driver.Subscription, c *jetstream.ConsumerConfig, stream *jetstream.StreamConfig) {
	if c.Durable == "" {
		return
	}
	if sub.Backoff > 0 && c.MaxAckPending > 0 && c.MaxAckPending < math.MaxInt32 {
		s.log.Warn("the consumer stops delivering while max_ack_pending messages wait for a retry; raise that limit",
			"stream", stream.Name, "consumer", c.Durable, "max_ack_pending", c.MaxAckPending)
	}
	if c.InactiveThreshold > 0 {
		s.log.Warn("the server deletes the consumer and its position while no replica reads; remove its inactive_threshold",
			"stream", stream.Name, "consumer", c.Durable, "inactive_threshold", c.InactiveThreshold)
	}
	discardsOld := stream.Discard == jetstream.DiscardOld && (stream.MaxMsgs > 0 || stream.MaxBytes > 0)
	if discardsOld || stream.MaxAge > 0 || stream.MaxMsgsPerSubject > 0 && !stream.DiscardNewPerSubject || stream.AllowMsgTTL {
		s.log.Warn("the stream's limits delete old messages even if they are unread or wait for a retry; watch the backlog, "+
			"and set retry: local (host.LocalRetries) to keep retries in the journal",
			"stream", stream.Name, "max_age", stream.MaxAge, "max_msgs", stream.MaxMsgs, "max_bytes", stream.MaxBytes)
	}
}
