// SPDX-License-Identifier: Apache-2.0

package main

import (
	"context"
	"math"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/longshore-go/longshore/pluginapi"
)

// This file implements pluginapi.QueueChanger, so that find, retries and erase reach the streams.

// queuedStates converts the state names that queue.lua returns, except "acked".
var queuedStates = map[string]pluginapi.QueuedState{
	"ready": pluginapi.QueuedReady, "retrying": pluginapi.QueuedRetrying, "leased": pluginapi.QueuedLeased,
}

// QueueStore returns "" for unknown, because a Redis server has no ID that survives a restart.
func (*session) QueueStore() string { return "" }

// Queues returns the groups of all streams.
func (s *session) Queues(ctx context.Context) (queues []pluginapi.Queue, _ error) {
	const keysPerCall = 1000
	seen := make(map[string]bool) // a scan can return a key twice
	streams := s.client.ScanType(ctx, 0, "", keysPerCall, "stream").Iterator()
	for stream := range streams.Vals(ctx) {
		seen[stream] = true
	}
	for stream := range seen {
		groups, err := s.client.XInfoGroups(ctx, stream).Result()
		if err != nil {
			return nil, s.classify(err)
		}
		if len(groups) == 0 {
			queues = append(queues, pluginapi.Queue{Name: stream})
		}
		for _, g := range groups {
			queues = append(queues, pluginapi.Queue{Name: stream, Group: g.Name})
		}
	}
	return queues, s.classify(streams.Err())
}

// ListQueued returns a page of entries. It ignores the query's filters, which the SDK applies.
func (s *session) ListQueued(ctx context.Context, q pluginapi.QueueQuery) (page pluginapi.QueuePage, _ error) {
	before := "+"
	if q.Before != "" {
		before = "(" + q.Before
	}
	reply, err := s.runQueue(ctx, q.Queue, "list", before, min(q.Limit, maxTake), q.MaxBytes).Result()
	if err != nil {
		return page, s.classify(err)
	}
	entries, err := listOf[[]any](reply)
	for _, parts := range entries {
		m, err := queuedOf(q.Queue.Name, parts)
		if err != nil {
			return page, err
		}
		if m.State != 0 {
			page.Messages = append(page.Messages, m)
		}
		page.Next = m.ID
	}
	return page, err
}

// queuedOf parses an entry that queue.lua has listed.
func queuedOf(stream string, parts []any) (m pluginapi.QueuedMessage, _ error) {
	if len(parts) != 5 {
		return m, errReply
	}
	m.ID, _ = parts[0].(string)
	m.Identity = []byte(m.ID)
	fields, err := listOf[string](parts[1])
	state, _ := parts[2].(string)
	count, _ := parts[3].(int64)
	dueIn, _ := parts[4].(int64)
	m.Message, _ = messageOf(stream, fields) // undecodable entries are listed too
	m.State, m.Attempts, m.PublishedAt = queuedStates[state], uint32(min(count, math.MaxUint32)), timeOf(m.ID)
	if count > 0 {
		m.Due = time.Now().Add(time.Duration(dueIn) * time.Millisecond)
	}
	return m, err
}

// DeleteQueued works only on a stream with one group, because all groups share its entries.
func (s *session) DeleteQueued(ctx context.Context, q pluginapi.Queue, ids []string) ([]string, error) {
	return s.changeQueued(ctx, q, "delete", ids)
}

// RunQueued takes effect at a consumer's next scan, within a second.
func (s *session) RunQueued(ctx context.Context, q pluginapi.Queue, ids []string) ([]string, error) {
	return s.changeQueued(ctx, q, "run", ids)
}

func (s *session) changeQueued(ctx context.Context, q pluginapi.Queue, action string, ids []string) ([]string, error) {
	args := []any{action}
	for _, id := range ids {
		args = append(args, id)
	}
	changed, err := s.runQueue(ctx, q, args...).StringSlice()
	return changed, s.classify(err)
}

func (s *session) runQueue(ctx context.Context, q pluginapi.Queue, args ...any) *redis.Cmd {
	hold := time.Duration(s.settings.Hold).Milliseconds()
	return queueScript.Run(ctx, s.client, []string{q.Name}, append([]any{q.Group, hold}, args...)...)
}
