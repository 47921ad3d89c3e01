// SPDX-License-Identifier: Apache-2.0

package intake

import (
	"context"
	"io"

	"github.com/longshore-go/longshore/pluginapi"
)

// Receive waits for messages and returns a batch that fits in room. Loopback copies
// come first, apart from a small share for other messages. Peers take turns. After Stop or at the end
// of Drain, it returns io.EOF. The next call reuses the slice of deliveries.
func (in *Intake) Receive(ctx context.Context, room pluginapi.Room) (pluginapi.Batch, error) {
	for {
		select {
		case <-in.stopping:
			return pluginapi.Batch{}, io.EOF
		default:
		}
		if ctx.Err() != nil {
			return pluginapi.Batch{}, context.Cause(ctx)
		}
		if room.Messages > 0 && room.Bytes > 0 {
			if b, ok := in.nextBatch(room); ok {
				return b, nil
			}
		}
		if in.drained() {
			return pluginapi.Batch{}, io.EOF
		}
		select {
		case <-in.wake:
		case <-ctx.Done():
		case <-in.stopping:
		}
	}
}

// nextBatch builds a batch from the available messages. It reports false if there are
// none.
func (in *Intake) nextBatch(room pluginapi.Room) (pluginapi.Batch, bool) {
	b := &in.batch
	b.begin(room)
	in.takeFairShare(b)
	in.takeCopies(b)
	for !b.full() {
		f, alone := in.nextFeed(b)
		if f == nil {
			break
		}
		targetBytes := turnBytes
		if alone {
			targetBytes = maxBatchBytes
		}
		in.endTurn(f, b.addFrom(f, targetBytes))
	}
	return b.end()
}

// takeFairShare keeps retry copies from starving new messages. If copies are queued and loopback.shouldYield
// reports that they must yield, it adds one message from the next ready feed to b.
func (in *Intake) takeFairShare(b *batch) {
	in.mu.Lock()
	if in.loopback.copies.len() == 0 || !in.loopback.shouldYield(in.loopbackStreak) {
		in.mu.Unlock()
		return
	}
	f := in.popReady()
	in.mu.Unlock()
	if f != nil {
		in.endTurn(f, b.addFrom(f, 1))
	}
}

func (in *Intake) takeCopies(b *batch) {
	in.mu.Lock()
	defer in.mu.Unlock()
	for in.loopback.copies.len() > 0 && !b.full() {
		b.addLoopback(in.loopback.copies.pop())
		in.loopbackStreak++
	}
}

// nextFeed returns the next ready feed, or nil, and reports whether no other feed is ready. Before that,
// it adds loopback application messages to b if they have priority.
func (in *Intake) nextFeed(b *batch) (f *feed, alone bool) {
	in.mu.Lock()
	defer in.mu.Unlock()
	for in.loopback.hasPriority() && !b.full() {
		b.addLoopback(in.loopback.published.pop())
		in.loopbackStreak++
	}
	if b.full() {
		return nil, false
	}
	f = in.popReady()
	return f, in.ready.empty()
}

// popReady removes and returns the first ready feed, or nil. in.mu must be held.
func (in *Intake) popReady() *feed {
	f := in.ready.pop()
	if f == in.loopback.feed {
		in.loopback.onReadyList = false
	}
	return f
}

// endTurn puts f back on the ready list if f has more buffered messages. Otherwise it lets f read from
// its connection again.
func (in *Intake) endTurn(f *feed, more bool) {
	in.mu.Lock()
	defer in.mu.Unlock()
	switch {
	case f.isLoopback:
		in.markLoopbackReady()
	case more && !in.stopped:
		in.ready.push(f)
	default:
		f.turnDone <- struct{}{}
	}
}

// takePublished adds about targetBytes of application messages from the loopback queue
// to b.
func (in *Intake) takePublished(b *batch, targetBytes int) {
	in.mu.Lock()
	defer in.mu.Unlock()
	for until := b.wireBytes + targetBytes; in.loopback.published.len() > 0 && !b.full() && b.wireBytes < until; {
		b.addLoopback(in.loopback.published.pop())
		in.loopbackStreak = 0
	}
}
