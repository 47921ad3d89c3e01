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
	//go:embed queue.lua
	queueSource string

	takeScript   = redis.NewScript(takeSource)
	settleScript = redis.NewScript(settleSource)
	leaveScript  = redis.NewScript(leaveSource)
	queueScript  = redis.NewScript(queueSource)
)

// maxTake limits the entries per call, because a script blocks the server.
const maxTake = 256

// entry is an entry of a stream as a group delivers it.
type entry struct {
	id     string
	count  int64
	fields []string
}

// taken is the parsed result of take.lua.
type taken struct {
	entries []entry
	deleted []string // ids of pending entries that are not in the stream any more
	full    bool     // the host has no more room; more entries may be ready
}

// runTake runs take.lua.
func (c *consumer) runTake(ctx context.Context, room pluginapi.Room, due bool) (t taken, err error) {
	res, err := takeScript.Run(ctx, c.session.client, []string{c.stream},
		c.group, c.name, c.hold.Milliseconds(), min(room.Messages, maxTake), room.Bytes, due).Slice()
	if err != nil {
		return t, err
	}
	if len(res) != 3 {
		return t, errReply
	}
	t.full = res[2] == int64(1)
	if t.entries, err = entriesOf(res[0]); err == nil {
		t.deleted, err = listOf[string](res[1])
	}
	return t, err
}

// readNew blocks up to limit for one new entry. It avoids the client's typed call,
// which returns fields as a map and loses their order and repeats.
func (c *consumer) readNew(ctx context.Context, limit time.Duration) ([]entry, error) {
	res, err := c.waiter.Do(ctx, "XREADGROUP", "GROUP", c.group, c.name, "COUNT", 1,
		"BLOCK", max(limit.Milliseconds(), 1), "STREAMS", c.stream, ">").Slice()
	if errors.Is(err, redis.Nil) {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	if len(res) != 1 {
		return nil, errReply
	}
	stream, ok := res[0].([]any) // the stream's name and its entries
	if !ok || len(stream) != 2 {
		return nil, errReply
	}
	return entriesOf(stream[1])
}

// errReply reports a reply with an unexpected shape.
var errReply = errors.New("unexpected reply from the server")

// entriesOf parses entries: an id, fields and, for redeliveries, a count.
func entriesOf(reply any) ([]entry, error) {
	list, err := listOf[[]any](reply)
	entries := make([]entry, len(list))
	for i, parts := range list {
		if len(parts) < 2 {
			return nil, errReply
		}
		e := &entries[i]
		e.id, _ = parts[0].(string)
		e.count = 1
		if len(parts) > 2 {
			e.count, _ = parts[2].(int64)
		}
		if e.fields, err = listOf[string](parts[1]); err != nil || e.id == "" || e.count == 0 {
			return nil, errReply
		}
	}
	return entries, err
}

// listOf converts an array reply.
func listOf[T any](reply any) ([]T, error) {
	list, ok := reply.([]any)
	values := make([]T, len(list))
	for i := 0; ok && i < len(list); i++ {
		values[i], ok = list[i].(T)
	}
	if !ok {
		return nil, errReply
	}
	return values, nil
}
