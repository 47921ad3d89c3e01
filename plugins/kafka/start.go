// SPDX-License-Identifier: Apache-2.0

package kafka

import (
	"context"
	"errors"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/longshore-go/longshore/pluginapi"
)

const (
	// clockSkew is how far a producer's clock may be behind ours.
	clockSkew = time.Minute
	// startTimePrefix begins the metadata of a commit that holds a start time instead of an offset.
	// Other clients see a partition without a commit. Brokers store this format, so it must not change.
	startTimePrefix = "longshore starts at "
)

// starts holds the start position of each partition. A partition with neither an offset nor a time is read
// from its beginning.
type starts struct {
	offsets offsets
	// times holds a start time for each partition whose offset could not be looked up, because it had no
	// leader. The client resolves the time to an offset once a leader is back.
	times map[int32]time.Time
}

func (s starts) empty() bool { return len(s.offsets) == 0 && len(s.times) == 0 }

func (s starts) has(id int32) bool {
	_, hasOffset := s.offsets[id]
	_, hasTime := s.times[id]
	return hasOffset || hasTime
}

// of returns a partition's start position as a kgo.Offset.
func (s starts) of(id int32) kgo.Offset {
	if offset, ok := s.offsets[id]; ok {
		return kgo.NewOffset().At(offset)
	}
	if at, ok := s.times[id]; ok {
		return kgo.NewOffset().AfterMilli(max(at.UnixMilli(), 0))
	}
	return kgo.NewOffset().AtStart()
}

// findStarts resolves the start option to a start position for each partition.
func (c *consumer) findStarts(ctx context.Context, at pluginapi.Position) (starts, error) {
	switch {
	case c.session.recreated(c.sub.ID, c.topic.id): // the topic was recreated, so all of its records are unread
		at.Kind = pluginapi.PositionBeginning
	case at.Kind == pluginapi.PositionEnd && !c.sub.Opened.IsZero() && !c.options.Temporary:
		// Read is restarting. If the group has lost its committed offsets, starting at the current
		// end would skip unread records. Start from when the subscription first opened.
		at = pluginapi.Position{Kind: pluginapi.PositionTime, Time: c.sub.Opened.Add(-clockSkew)}
	}
	if at.Kind == pluginapi.PositionBeginning {
		return starts{}, nil
	}
	since := at.Time
	if at.Kind == pluginapi.PositionEnd {
		since = time.Now().Add(-clockSkew)
	}
	found, err := c.offsetsAt(ctx, at)
	if !errors.Is(err, kerr.LeaderNotAvailable) {
		return starts{offsets: found}, err
	}
	first := starts{offsets: found, times: make(map[int32]time.Time)}
	var leaderless []int32
	for id := range int32(len(c.topic.partitions)) {
		if !first.has(id) {
			first.times[id] = since
			leaderless = append(leaderless, id)
		}
	}
	c.session.log.Warn("some partitions have no leader, and are read when they have one; check their brokers", "topic", c.sub.Name, "partitions", leaderless)
	return first, nil
}

// commitStart commits the start of every partition if the group is new. Otherwise, after a crash
// before the first ack, the group would look up its start position again and could skip records.
//
// In an existing group, a partition without a commit may have been added while the service was
// down. It is therefore read from its beginning, unless start_uncommitted is set.
func (m *member) commitStart(ctx context.Context, client *kgo.Client) error {
	if m.first.empty() {
		return nil
	}
	existing, err := m.commits(ctx)
	if err != nil {
		return err
	}
	var commits []kmsg.OffsetCommitRequestTopicPartition
	var readWhole []int32
	for id := range int32(len(m.topic.partitions)) {
		switch {
		case existing.has(id), !m.first.has(id):
		case existing.empty(), m.options.StartUncommitted:
			commits = append(commits, m.first.commitOf(id))
		case m.first.offsets[id] > 0:
			readWhole = append(readWhole, id)
		}
	}
	if len(readWhole) > 0 {
		m.session.log.Warn("partitions without a commit are read from their beginning, because the group is not new; set start_uncommitted: true to apply start to them",
			"group", m.options.Group, "topic", m.sub.Name, "partitions", readWhole)
	}
	if err := retry(ctx, func() error { return m.sendCommit(ctx, client, commits) }); err != nil {
		return err
	}
	m.first = starts{}
	return nil
}

// commitOf returns an offset commit that stores a partition's start position, so that any member can find it.
func (s starts) commitOf(id int32) kmsg.OffsetCommitRequestTopicPartition {
	if at, ok := s.times[id]; ok {
		metadata := startTimePrefix + at.UTC().Format(time.RFC3339Nano)
		return kmsg.OffsetCommitRequestTopicPartition{Partition: id, Offset: unknown, LeaderEpoch: unknown, Metadata: &metadata}
	}
	return kmsg.OffsetCommitRequestTopicPartition{Partition: id, Offset: s.offsets[id], LeaderEpoch: unknown}
}

// parseStartTime returns the time that commitOf stored in a commit's metadata.
func parseStartTime(metadata string) (time.Time, bool) {
	text, ok := strings.CutPrefix(metadata, startTimePrefix)
	at, err := time.Parse(time.RFC3339Nano, text)
	return at, ok && err == nil
}

// resumeAt is called with the committed offsets of newly assigned partitions, and returns the
// offsets to read from.
func (m *member) resumeAt(ctx context.Context, commits map[string]map[int32]kgo.Offset) (map[string]map[int32]kgo.Offset, error) {
	m.skipExpired(ctx, commits[m.sub.Name])
	return commits, m.applyStartTimes(ctx, commits[m.sub.Name])
}

// skipExpired moves each partition to its committed offset. If retention has deleted the records there, it
// skips to the oldest remaining offset and reports the loss. Checking here detects the loss even if no
// further record arrives.
func (m *member) skipExpired(ctx context.Context, commits map[int32]kgo.Offset) {
	// One silent broker must not delay the other partitions. If the lookup fails, the loss is
	// detected when the next record arrives.
	ctx, cancel := context.WithTimeout(ctx, dialTimeout)
	defer cancel()
	oldest, _ := m.offsetsAt(ctx, pluginapi.Position{Kind: pluginapi.PositionBeginning})
	m.mu.Lock()
	defer m.mu.Unlock()
	for id, commit := range commits {
		p, offset := m.partitions[id], commit.EpochOffset().Offset
		if p == nil || offset < 0 || p.read.Offset != unknown {
			continue // the partition is not owned, has no committed offset, or was moved by a seek
		}
		p.moveTo(offset)
		p.committed = offset
		if offset < oldest[id] {
			m.reportExpired(p, offset, oldest[id])
			p.moveTo(oldest[id])
			p.finish(p.read)
			commits[id] = kgo.NewOffset().At(oldest[id])
		}
	}
}

// applyStartTimes gives the partitions without a committed offset their stored start time, if any.
func (m *member) applyStartTimes(ctx context.Context, commits map[int32]kgo.Offset) error {
	var uncommitted []int32
	for id, commit := range commits {
		if commit.EpochOffset().Offset < 0 {
			uncommitted = append(uncommitted, id)
		}
	}
	if len(uncommitted) == 0 {
		return nil
	}
	stored, err := m.commits(ctx)
	if err != nil {
		return err
	}
	for _, id := range uncommitted {
		commits[id] = stored.of(id)
	}
	return nil
}
