// SPDX-License-Identifier: Apache-2.0

package kafka

import (
	"cmp"
	"context"
	"errors"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/longshore-go/longshore/pluginapi"
)

// topic holds a topic's metadata, as a broker reports it.
type topic struct {
	id         [16]byte // changes if the topic is recreated; zero before Kafka 2.8
	partitions []kmsg.MetadataResponseTopicPartition
	operations int32 // a bit for each kmsg.ACLOperation that this user may perform
}

// forbids reports whether the user is known to lack permission for op. Any user who can see a topic
// has the Describe permission. If that bit is unset, the broker does not report permissions, and
// forbids returns false.
func (t topic) forbids(op kmsg.ACLOperation) bool {
	return t.operations&(1<<kmsg.ACLOperationDescribe) != 0 && t.operations&(1<<op) == 0
}

func (s *session) describe(ctx context.Context, name string) (topic, error) {
	request := kmsg.NewPtrMetadataRequest()
	request.Topics, request.IncludeTopicAuthorizedOperations = []kmsg.MetadataRequestTopic{{Topic: &name}}, true
	response, err := request.RequestWith(ctx, s.client)
	if err != nil {
		return topic{}, err
	}
	if len(response.Topics) != 1 {
		return topic{}, kerr.UnknownTopicOrPartition
	}
	t := response.Topics[0]
	return topic{id: t.TopicID, partitions: t.Partitions, operations: t.AuthorizedOperations}, kerr.ErrorForCode(t.ErrorCode)
}

// openTopic checks that a topic exists and that the user may perform op on it. If auto_create is
// set, it creates a missing topic.
func (s *session) openTopic(ctx context.Context, name string, op kmsg.ACLOperation) (topic, error) {
	t, err := s.describe(ctx, name)
	if errors.Is(err, kerr.UnknownTopicOrPartition) && s.settings.AutoCreate {
		const brokerDefault = -1
		if _, err := s.admin.CreateTopic(ctx, brokerDefault, brokerDefault, nil, name); err != nil && !errors.Is(err, kerr.TopicAlreadyExists) {
			return t, err
		}
		err = retry(ctx, func() (err error) {
			t, err = s.describe(ctx, name)
			return err
		})
	}
	if err == nil && t.forbids(op) {
		err = kerr.TopicAuthorizationFailed
	}
	return t, err
}

// retry repeats a request while it fails with a temporary error, for about five seconds. Such
// errors are normal while brokers learn of a new topic or leader. Brokers also reject commits
// briefly at the end of a rebalance.
func retry(ctx context.Context, request func() error) error {
	const interval, attempts = 25 * time.Millisecond, 200
	tick := time.NewTicker(interval)
	defer tick.Stop()
	for attempt := 1; ; attempt++ {
		err := request()
		rebalancing := errors.Is(err, kerr.RebalanceInProgress) || errors.Is(err, kerr.IllegalGeneration)
		if !kerr.IsRetriable(err) && !rebalancing || attempt == attempts {
			return err
		}
		select {
		case <-tick.C:
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

// offsets holds an offset for some or all partitions of one topic.
type offsets map[int32]int64

// offsetsAt returns the offset of each partition at a position, which is the beginning, the end or
// a time. With an error, it returns the offsets that it could find. It does not wait for a partition
// that has no leader, and returns kerr.LeaderNotAvailable.
func (c *consumer) offsetsAt(ctx context.Context, at pluginapi.Position) (offsets, error) {
	return c.findOffsets(ctx, func() (kadm.ListedOffsets, error) { return c.listOffsets(ctx, at) })
}

// highWatermarks is like offsetsAt for the end, but does not stop at an open transaction.
func (c *consumer) highWatermarks(ctx context.Context) (offsets, error) {
	return c.findOffsets(ctx, func() (kadm.ListedOffsets, error) { return c.session.admin.ListEndOffsets(ctx, c.sub.Name) })
}

func (c *consumer) findOffsets(ctx context.Context, list func() (kadm.ListedOffsets, error)) (offsets, error) {
	var listed kadm.ListedOffsets
	var leaderless error
	err := retry(ctx, func() (err error) {
		listed, err = list()
		err = cmp.Or(err, listed.Error())
		if errors.Is(err, kerr.LeaderNotAvailable) {
			leaderless = err
			return nil
		}
		return err
	})
	found := make(offsets)
	for id, o := range listed[c.sub.Name] {
		if o.Err == nil && o.Offset >= 0 {
			found[id] = o.Offset
		}
	}
	return found, cmp.Or(err, leaderless)
}

func (c *consumer) listOffsets(ctx context.Context, at pluginapi.Position) (kadm.ListedOffsets, error) {
	admin, name := c.session.admin, c.sub.Name
	switch {
	case at.Kind == pluginapi.PositionBeginning:
		return admin.ListStartOffsets(ctx, name)
	case at.Kind == pluginapi.PositionTime:
		return admin.ListOffsetsAfterMilli(ctx, max(at.Time.UnixMilli(), 0), name) // negative times have special meanings
	case *c.options.ReadCommitted:
		return admin.ListCommittedOffsets(ctx, name) // stops before the first open transaction
	}
	return admin.ListEndOffsets(ctx, name)
}
