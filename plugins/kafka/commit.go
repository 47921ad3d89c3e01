// SPDX-License-Identifier: Apache-2.0

package kafka

import (
	"cmp"
	"context"
	"errors"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/longshore-go/longshore/pluginapi"
)

const (
	// commitInterval is the minimum time between commits. A longer interval would put less load on
	// the group coordinator, but a crash would redeliver more acked records.
	commitInterval = 100 * time.Millisecond
	// commitGrace is how long commits may keep failing before the subscription is reported as
	// unhealthy. A few failures are normal during a rebalance.
	commitGrace = 5 * time.Second
)

// commitUntil commits acked offsets, at most once per commitInterval, until stop is closed. It
// makes a final commit before it returns.
func (m *member) commitUntil(ctx context.Context, stop <-chan struct{}) {
	commit := func() error {
		m.ownership.Lock()
		defer m.ownership.Unlock()
		return m.commit(ctx, m.client)
	}
	pause := time.NewTimer(commitInterval)
	defer pause.Stop()
	var failingSince time.Time
	for wake := m.progress; ; {
		select {
		case <-stop:
			if err := retry(ctx, commit); err != nil {
				m.session.log.Warn("cannot commit the last acks; expect duplicates", "topic", m.sub.Name, "error", err)
			}
			return
		case <-wake:
		case <-pause.C:
			wake = m.progress
			if failingSince.IsZero() {
				continue
			}
		}
		var problem error
		if err := commit(); err == nil {
			failingSince = time.Time{}
		} else {
			failingSince = cmp.Or(failingSince, time.Now())
			if time.Since(failingSince) > commitGrace {
				problem = fault("commit for group "+m.options.Group, err)
			}
		}
		m.mu.Lock()
		m.commitErr = problem
		m.mu.Unlock()
		wake = nil
		pause.Reset(commitInterval)
	}
}

// commit commits the offsets that have changed since the last commit. The caller must hold
// m.ownership.
func (m *member) commit(ctx context.Context, client *kgo.Client) error {
	moved := make(map[int32]kgo.EpochOffset)
	m.mu.Lock()
	for id, p := range m.partitions {
		if p.finished.Offset != p.committed && p.finished.Offset != unknown {
			moved[id] = p.finished
		}
	}
	m.mu.Unlock()
	err := m.commitOffsets(ctx, client, moved)
	m.mu.Lock()
	defer m.mu.Unlock()
	for id, next := range moved {
		m.partitions[id].committed = next.Offset
		if err != nil {
			// The broker may or may not have applied the failed request. Forget the committed
			// offset, so that the next commit includes this partition.
			m.partitions[id].committed = unknown
		}
	}
	return err
}

// commitOffsets sends an offset commit request.
//
// It bypasses the client's commit methods, because they block while the member is joining the
// group. A join can last until a dead member's session expires, and the broker accepts commits
// during that time.
func (m *member) commitOffsets(ctx context.Context, client *kgo.Client, next map[int32]kgo.EpochOffset) error {
	if len(next) == 0 {
		return nil
	}
	t := kmsg.OffsetCommitRequestTopic{Topic: m.sub.Name, TopicID: m.topic.id}
	for id, o := range next {
		t.Partitions = append(t.Partitions, kmsg.OffsetCommitRequestTopicPartition{Partition: id, Offset: o.Offset, LeaderEpoch: o.Epoch})
	}
	request := kmsg.NewPtrOffsetCommitRequest()
	request.Group, request.InstanceID, request.Topics = m.options.Group, &m.instanceID, []kmsg.OffsetCommitRequestTopic{t}
	// Use the member ID that was assigned the partitions. If the member is evicted during a join,
	// the client gets a new ID without revoking them.
	request.MemberID = m.id
	_, request.Generation = client.GroupMetadata()
	response, err := request.RequestWith(ctx, client)
	if err != nil {
		return err
	}
	for _, t := range response.Topics {
		for _, p := range t.Partitions {
			err = cmp.Or(err, kerr.ErrorForCode(p.ErrorCode))
		}
	}
	return err
}

// commits returns the group's committed offsets for the topic.
func (m *member) commits(ctx context.Context) (offsets, error) {
	fetched, err := m.session.admin.FetchOffsets(ctx, m.options.Group)
	if errors.Is(err, kerr.GroupIDNotFound) {
		return nil, nil
	}
	found := make(offsets)
	for id, o := range fetched[m.sub.Name] {
		err = cmp.Or(err, o.Err)
		if o.At >= 0 {
			found[id] = o.At
		}
	}
	return found, err
}

// commitStart commits the start offset of every partition if the group is new. Otherwise, after a
// crash before the first ack, the group would look up its start position again and could skip
// records. A partition that still has no committed offset was added later, and is read from the
// beginning.
func (m *member) commitStart(ctx context.Context, client *kgo.Client) error {
	if m.first == nil {
		return nil
	}
	existing, err := m.commits(ctx)
	if err == nil && len(existing) == 0 {
		start := make(map[int32]kgo.EpochOffset)
		for id, offset := range m.first {
			start[id] = kgo.EpochOffset{Epoch: unknown, Offset: offset}
		}
		err = retry(ctx, func() error { return m.commitOffsets(ctx, client, start) })
	}
	if err == nil {
		m.first = nil
	}
	return err
}

// backlog returns the group's lag: the number of offsets between its committed offsets and the end
// of the topic.
func (m *member) backlog(ctx context.Context) (int, error) {
	commits, commitsErr := m.commits(ctx)
	oldest, oldestErr := m.offsetsAt(ctx, pluginapi.Position{Kind: pluginapi.PositionBeginning})
	ends, err := m.offsetsAt(ctx, pluginapi.Position{Kind: pluginapi.PositionEnd})
	var lag int64
	for id, end := range ends {
		lag += max(end-max(commits[id], oldest[id]), 0)
	}
	return int(lag), cmp.Or(commitsErr, oldestErr, err)
}
