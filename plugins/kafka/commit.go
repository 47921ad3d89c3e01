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

// commitGrace is how long commits may keep failing before the subscription is reported as
// unhealthy. A few failures are normal during a rebalance.
const commitGrace = 5 * time.Second

// commitUntil commits acked offsets, at most once per commit_interval, until stop is closed. It
// makes a final commit before it returns.
func (m *member) commitUntil(ctx context.Context, stop <-chan struct{}) {
	commit := func() error {
		m.ownership.Lock()
		defer m.ownership.Unlock()
		return m.commit(ctx, m.client)
	}
	interval := time.Duration(m.session.settings.CommitInterval)
	pause := time.NewTimer(interval)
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
		pause.Reset(interval)
	}
}

// commit commits the offsets that have changed since the last commit. The caller must hold
// m.ownership.
func (m *member) commit(ctx context.Context, client *kgo.Client) error {
	var moved []kmsg.OffsetCommitRequestTopicPartition
	m.mu.Lock()
	for id, p := range m.partitions {
		if p.finished.Offset != p.committed && p.finished.Offset != unknown {
			moved = append(moved, kmsg.OffsetCommitRequestTopicPartition{Partition: id, Offset: p.finished.Offset, LeaderEpoch: p.finished.Epoch})
		}
	}
	m.mu.Unlock()
	err := m.sendCommit(ctx, client, moved)
	m.mu.Lock()
	defer m.mu.Unlock()
	for _, next := range moved {
		p := m.partitions[next.Partition]
		p.committed = next.Offset
		if err != nil {
			// The broker may or may not have applied the failed request. Forget the committed
			// offset, so that the next commit includes this partition.
			p.committed = unknown
		}
	}
	return err
}

// sendCommit sends an offset commit request.
//
// It bypasses the client's commit methods, because they block while the member is joining the
// group. A join can last until a dead member's session expires, and the broker accepts commits
// during that time.
func (m *member) sendCommit(ctx context.Context, client *kgo.Client, partitions []kmsg.OffsetCommitRequestTopicPartition) error {
	if len(partitions) == 0 {
		return nil
	}
	t := kmsg.OffsetCommitRequestTopic{Topic: m.sub.Name, TopicID: m.topic.id, Partitions: partitions}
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

// commits returns the group's commits for the topic.
func (m *member) commits(ctx context.Context) (starts, error) {
	found := starts{offsets: make(offsets), times: make(map[int32]time.Time)}
	fetched, err := m.session.admin.FetchOffsets(ctx, m.options.Group)
	if errors.Is(err, kerr.GroupIDNotFound) {
		return found, nil
	}
	for id, o := range fetched[m.sub.Name] {
		err = cmp.Or(err, o.Err)
		if o.At >= 0 {
			found.offsets[id] = o.At
		} else if at, ok := parseStartTime(o.Metadata); ok {
			found.times[id] = at
		}
	}
	return found, err
}

// backlog returns the group's lag: the number of offsets between its committed offsets and the end
// of the topic. That includes the records after an open transaction, which cannot be read yet.
func (m *member) backlog(ctx context.Context) (pluginapi.Stats, error) {
	began := time.Now()
	commits, err := m.commits(ctx)
	if err != nil {
		return pluginapi.Stats{}, err
	}
	for id, at := range commits.times {
		found, err := m.offsetsAt(ctx, pluginapi.Position{Kind: pluginapi.PositionTime, Time: at})
		if err != nil {
			return pluginapi.Stats{}, err
		}
		commits.offsets[id] = found[id]
	}
	oldest, oldestErr := m.offsetsAt(ctx, pluginapi.Position{Kind: pluginapi.PositionBeginning})
	ends, endsErr := m.highWatermarks(ctx)
	// Look up the readable offsets last. Otherwise records that arrive between the lookups would appear to be
	// blocked by an open transaction.
	readable, err := m.offsetsAt(ctx, pluginapi.Position{Kind: pluginapi.PositionEnd})
	var lag, blocked int64
	for id, end := range ends {
		next := max(commits.offsets[id], oldest[id])
		lag += max(end-next, 0)
		blocked += max(end-max(next, readable[id]), 0)
	}
	return pluginapi.Stats{Backlog: int(lag), BacklogBlocked: int(blocked), CountedAt: began}, cmp.Or(oldestErr, endsErr, err)
}
