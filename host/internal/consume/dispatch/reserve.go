// SPDX-License-Identifier: Apache-2.0

package dispatch

import (
	"time"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/internal/fate"
)

// A handler of 10 ms needs a window of two, in which every message is fetched and acked alone. The reserve is
// a further part of the window. Acks wait while the workers use it up, so they go in batches, and so do the fetches.

const (
	// reserveTime is the most work that a window with a reserve keeps queued.
	reserveTime = 300 * time.Millisecond
	// maxReserveCall is the longest average handler call that gets a reserve. Beside slower calls a fetch and an
	// ack cost little, and repeating them after a lost connection costs much.
	maxReserveCall = reserveTime / 4
	// maxReserve limits how many more messages can repeat or come late after a crash.
	maxReserve = 32
	// reserveMemory is about how many handler calls the size of the reserve is based on. With only a few,
	// a handler that is usually fast and sometimes very slow would get a full reserve.
	reserveMemory = 4 * maxReserve
	// minAckTimeout leaves room for the time that a message spends in the reserve, and for the wait of its ack.
	minAckTimeout = 5 * time.Second
)

// reserve holds the totals of the latest handler calls.
type reserve struct {
	handled int
	busy    time.Duration
}

// AllowsReserve reports whether a source's messages can be held a little longer without harm.
func AllowsReserve(c core.Capabilities) bool {
	if !fate.ReturnsPromptly(c) || c.OrdersKeys { // with OrdersKeys, the key's next message waits for the ack
		return false
	}
	return c.MaxHold == 0 || c.MaxHold >= minAckTimeout
}

func (r *reserve) add(handled int, busy time.Duration) {
	r.handled += handled
	r.busy += busy
	if r.handled > reserveMemory {
		r.handled /= 2
		r.busy /= 2
	}
}

// reserveSize returns how many messages the window holds beyond those that keep the workers busy.
func (d *Dispatcher) reserveSize() int {
	r := &d.pace.reserve
	// A batch's acks already go together. Under a rate limit, the workers are idle after each message.
	if !d.auto.Reserve || d.c.Batch != nil || d.c.Pace != nil {
		return 0
	}
	// Fast handlers fill batches without a reserve, and slow ones need none.
	if d.pace.ahead >= maxReserve || r.busy > time.Duration(r.handled)*maxReserveCall {
		return 0
	}
	fit := float64(r.handled) * float64(reserveTime) * float64(d.c.Workers) / float64(max(r.busy, 1))
	// The reserve grows with the calls that were measured, so a host that keeps crashing holds few messages.
	size := int(min(fit-float64(d.pace.ahead), float64(min(r.handled, maxReserve))))
	if size <= 0 || d.pace.ahead+size < d.c.Workers { // no ack could wait
		return 0
	}
	return size
}

// AckCanWait implements stream.Sink.
func (d *Dispatcher) AckCanWait() bool {
	queued := d.queue.arrived.len()
	if queued <= d.pace.ahead || queued < d.c.Workers || d.workers.idle > 0 {
		return false
	}
	return d.running() && d.reserveSize() > 0
}
