// SPDX-License-Identifier: Apache-2.0

package driver

import (
	"context"
	"sync"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/pluginapi"
)

// maxFetches is how many fetches of one subscription may run at once.
const maxFetches = 16

// OverlapFetches lets Poll run up to 16 calls of fetch at once, each with room for at most limit
// messages. Use it if the broker returns only that many for a request. Call it before Poll. Fetches
// overlap only while they come back full, and together they stay within the host's room.
//
// Overlapping fetches can return in any order, so they still run one at a time with cumulative acks, an
// Order or Registration.KeepOrder. With OrdersKeys they overlap despite KeepOrder. The broker must then
// withhold a key from all other fetches while one of its messages is unacked.
func (s *Subscription) OverlapFetches(limit int) { s.fetchLimit = limit }

// overlapped returns a function that divides its room among concurrent calls of fetch, if the
// subscription allows that.
func (s *Subscription) overlapped(fetch fetchFunc) fetchFunc {
	if s.fetchLimit <= 0 {
		return fetch
	}
	most := maxFetches
	if c := &s.Capabilities; c.Ack == core.AckCumulative || c.Order != core.OrderNone || s.KeepOrder && !c.OrdersKeys {
		most = 1
	}
	width := 1
	return func(ctx context.Context, room pluginapi.Room) error {
		room.Messages = min(room.Messages, width*s.fetchLimit)
		err := s.fetchTogether(ctx, room, fetch)
		found := s.reader.buffer.foundCount()
		wanted := 2 * found / s.fetchLimit
		if found >= room.Messages { // the fetches filled all of the room, so the backlog may hold more: keep the width
			wanted = max(wanted, width)
		}
		width = min(max(wanted, 1), most)
		return err
	}
}

// fetchTogether makes enough concurrent calls of fetch to fill room. The first error cancels the others.
func (s *Subscription) fetchTogether(ctx context.Context, room pluginapi.Room, fetch fetchFunc) error {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	bytesEach := max(room.Bytes/int64(room.Messages), 1)
	var calls sync.WaitGroup
	for left := room.Messages; left > 0; left -= s.fetchLimit {
		n := min(left, s.fetchLimit)
		share := pluginapi.Room{Messages: n, Bytes: int64(n) * bytesEach}
		calls.Go(func() {
			if err := callDriver(s.reader.link.log, "Read", func() error { return fetch(ctx, share) }); err != nil {
				cancel(err)
			}
		})
	}
	calls.Wait()
	return context.Cause(ctx)
}

func (buf *receiveBuffer) foundCount() int {
	buf.mu.Lock()
	defer buf.mu.Unlock()
	return buf.found
}
