// SPDX-License-Identifier: Apache-2.0

package main

import (
	"context"
	_ "embed" // for the scripts
	"errors"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/longshore-go/longshore/pluginapi"
)

// Another consumer can claim or settle an entry between two commands, so atomic
// operations are Lua scripts.
var (
	//go:embed take.lua
	takeSource string
	//go:embed settle.lua
	settleSource string
	//go:embed leave.lua
	leaveSource string

	takeScript   = redis.NewScript(takeSource)
	settleScript = redis.NewScript(settleSource)
	leaveScript  = redis.NewScript(leaveSource)
)

// maxTake limits the entries per call, because a script blocks the server.
const maxTake = 256

// entry is an entry of a stream as a group delivers it.
type entry struct {
	id     string
	count  int64
	fields []string
}

// taken is what take.lua returns.
type taken struct {
	entries []entry
	deleted []string // ids of pending entries that are not in the stream any more
	full    bool     // the host has no more room; more entries may be ready
}

// runTake runs take.lua.
func (s *subscription) runTake(ctx context.Context, room pluginapi.Room, due bool) (t taken, err error) {
	res, err := takeScript.Run(ctx, s.conn.client, []string{s.stream},
		s.group, s.consumer, s.hold.Milliseconds(), min(room.Messages, maxTake), room.Bytes, due).Slice()
	if err != nil {
		return t, err
	}
	if len(res) != 3 {
		return t, errAnswer
	}
	t.full = res[2] == int64(1)
	if t.entries, err = entriesOf(res[0]); err == nil {
		t.deleted, err = textsOf(res[1])
	}
	return t, err
}

// runSettle runs settle.lua; steps are three arguments each.
func (s *subscription) runSettle(ctx context.Context, steps []any) ([]int64, error) {
	args := append([]any{s.group, s.consumer, s.conn.endpoint.settings.DeleteAcked}, steps...)
	return settleScript.Run(ctx, s.conn.client, []string{s.stream}, args...).Int64Slice()
}

// runLeave runs leave.lua.
func (s *subscription) runLeave(ctx context.Context) error {
	return leaveScript.Run(ctx, s.conn.client, []string{s.stream}, s.group, s.consumer).Err()
}

// readNew blocks up to limit for one new entry. It avoids the client's typed call,
// which returns fields as a map and loses their order and repeats.
func (s *subscription) readNew(ctx context.Context, limit time.Duration) ([]entry, error) {
	res, err := s.waiter.Do(ctx, "XREADGROUP", "GROUP", s.group, s.consumer, "COUNT", 1,
		"BLOCK", max(limit.Milliseconds(), 1), "STREAMS", s.stream, ">").Slice()
	if errors.Is(err, redis.Nil) {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	if len(res) != 1 {
		return nil, errAnswer
	}
	stream, ok := res[0].([]any) // its name and its entries
	if !ok || len(stream) != 2 {
		return nil, errAnswer
	}
	return entriesOf(stream[1])
}

// errAnswer reports a reply with an unexpected shape.
var errAnswer = errors.New("unexpected reply from the server")

// entriesOf parses entries: an id, fields and, for redeliveries, a count.
func entriesOf(x any) ([]entry, error) {
	list, ok := x.([]any)
	if !ok {
		return nil, errAnswer
	}
	entries := make([]entry, len(list))
	for i := range list {
		parts, ok := list[i].([]any)
		if !ok || len(parts) < 2 {
			return nil, errAnswer
		}
		e := entry{count: 1}
		if e.id, ok = parts[0].(string); !ok {
			return nil, errAnswer
		}
		var err error
		if e.fields, err = textsOf(parts[1]); err != nil {
			return nil, err
		}
		if len(parts) > 2 {
			if e.count, ok = parts[2].(int64); !ok {
				return nil, errAnswer
			}
		}
		entries[i] = e
	}
	return entries, nil
}

func textsOf(x any) ([]string, error) {
	list, ok := x.([]any)
	if !ok {
		return nil, errAnswer
	}
	texts := make([]string, len(list))
	for i := range list {
		if texts[i], ok = list[i].(string); !ok {
			return nil, errAnswer
		}
	}
	return texts, nil
}
