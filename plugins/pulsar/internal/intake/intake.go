// SPDX-License-Identifier: Apache-2.0

// Package intake tracks a subscription's messages from their arrival until the broker
// confirms their acks. It adds what the client library lacks: an ack timeout, ordered
// retries, a verdict for each message of a batch, and acks that survive a reconnect.
//
// An [Intake] has a [Lane] for each partition. A lane has an entry for each stored
// message or batch, and an entry has at most one current delivery for each message.
// The intake's mutex guards all of them.
package intake

import (
	"cmp"
	"container/list"
	"context"
	"slices"
	"sync"
	"time"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/internal/base/monitor"
	"github.com/longshore-go/longshore/pluginapi"
)

// Partitions stop accepting messages at these limits.
const (
	maxQueued      = 256      // the number of messages waiting for Receive
	maxQueuedBytes = 1 << 20  // total size of the messages waiting for Receive
	maxRetained    = 64 << 20 // bytes kept for ordered retries
	maxUnconfirmed = 1 << 16  // the number of entries with unconfirmed acks
)

// flushTimeout bounds the wait for ack confirmations at a seek or shutdown.
const flushTimeout = 2 * time.Second

// Config configures an [Intake].
type Config struct {
	Profile    core.Capabilities // the subscription's capabilities; Profile.MaxHold is the ack timeout
	Prefetch   int               // limits the queued messages, if it is below maxQueued
	Shared     bool              // the subscription is shared, so queue at most one window and leave the rest to others
	Failover   bool              // the broker can make another consumer the active one
	KeepOrder  bool              // each key's newest message must be handled last; see order.go
	Cumulative bool              // ack cumulatively; needs KeepOrder; see cumulative.go
	BatchWait  time.Duration     // how long a nack waits for the rest of its batch
}

// Intake implements the receiving and settling methods of [pluginapi.Subscription].
type Intake struct {
	config  Config
	wake    chan struct{} // wakes Receive
	senders sync.WaitGroup

	mu                                 sync.Mutex
	lanes                              map[*Lane]struct{}
	queue                              []*delivery // deliveries waiting for Receive; may include finished ones
	unsorted                           bool        // true if a rewind has appended to the queue, which must be sorted again
	inFlight                           list.List   // holds *delivery values, in order of ack deadline
	voids                              []*delivery // void deliveries that Receive has not reported yet
	stopped                            bool        // Receive will not be called again
	handOver                           func(ctx context.Context, scopes []string) error
	arrivals                           uint64
	queuedBytes, retained, unconfirmed int
	delivered, window                  int           // the number of messages that the host holds, and its latest window
	progress                           chan struct{} // if not nil, closed when the counts above fall
	err                                error
}

// New returns an Intake without partitions. Add them with [Intake.NewLane].
func New(c Config) *Intake {
	return &Intake{config: c, wake: make(chan struct{}, 1), lanes: map[*Lane]struct{}{}}
}

// Profiles returns the subscription's only profile.
func (in *Intake) Profiles() []core.Capabilities { return []core.Capabilities{in.config.Profile} }

// Fail makes Receive return err.
func (in *Intake) Fail(err error) {
	in.mu.Lock()
	defer in.unlock()
	in.err = cmp.Or(in.err, err)
}

// Receive waits for deliveries or voids.
func (in *Intake) Receive(ctx context.Context, room pluginapi.Room) (pluginapi.Batch, error) {
	for {
		b, idle, err := in.poll(room)
		if err != nil || len(b.Deliveries)+len(b.Voids) > 0 {
			return b, err
		}
		timer := time.NewTimer(idle)
		select {
		case <-in.wake:
		case <-timer.C:
		case <-ctx.Done():
			err = ctx.Err()
		}
		timer.Stop()
		if err != nil {
			return b, err
		}
	}
}

// poll returns the deliveries and voids that are ready, and the time until the next ack timeout.
func (in *Intake) poll(room pluginapi.Room) (b pluginapi.Batch, idle time.Duration, err error) {
	in.mu.Lock()
	defer in.mu.Unlock()
	defer in.announceProgress()
	in.window = in.delivered + room.Messages
	now := time.Now()
	idle = in.expire(now)
	for _, d := range in.voids {
		returns := !d.entry.lane.removed
		i := slices.IndexFunc(b.Voids, func(v pluginapi.Void) bool { return v.Returns == returns && v.Reassigned == d.reassigned })
		if i < 0 {
			i = len(b.Voids)
			b.Voids = append(b.Voids, pluginapi.Void{Returns: returns, Reassigned: d.reassigned})
		}
		b.Voids[i].Handles = append(b.Voids[i].Handles, d)
	}
	in.voids = nil
	if in.err != nil {
		return b, 0, in.err
	}
	if in.unsorted {
		slices.SortFunc(in.queue, func(a, b *delivery) int { return cmp.Compare(a.arrival, b.arrival) })
		in.unsorted = false
	}
	b.Deliveries = make([]pluginapi.Delivery, 0, min(len(in.queue), room.Messages))
	n := 0
	for ; n < len(in.queue) && len(b.Deliveries) < room.Messages && room.Bytes > 0; n++ {
		if d := in.queue[n]; d.state == queued {
			room.Bytes -= int64(d.size)
			b.Deliveries = append(b.Deliveries, in.deliver(d, now))
		}
	}
	in.queue = slices.Delete(in.queue, 0, n)
	return b, idle, nil
}

// expire retries the deliveries whose ack timeout has passed, and returns the time until the next timeout.
func (in *Intake) expire(now time.Time) time.Duration {
	for in.config.Profile.MaxHold > 0 && in.inFlight.Len() > 0 {
		d, _ := in.inFlight.Front().Value.(*delivery)
		if now.Before(d.deadline) {
			return d.deadline.Sub(now)
		}
		if d.state == delivered {
			in.voids = append(in.voids, d)
		}
		d.entry.lane.expectDuplicates()
		in.retry(d)
	}
	return time.Hour
}

// Flush waits briefly for the broker to confirm all acks. It returns the number of
// entries that remain unconfirmed.
func (in *Intake) Flush(ctx context.Context) int {
	ctx, cancel := context.WithTimeout(ctx, flushTimeout)
	defer cancel()
	in.mu.Lock()
	defer in.mu.Unlock()
	for l := range in.lanes {
		for _, e := range l.entries {
			if e.deferred {
				e.retried = false
				l.scheduleAck(e)
			}
		}
	}
	for in.unconfirmed > 0 && ctx.Err() == nil {
		progress := in.nextProgress()
		in.mu.Unlock()
		select {
		case <-progress:
		case <-ctx.Done():
		}
		in.mu.Lock()
	}
	return in.unconfirmed
}

// Wait waits for the goroutines that send each partition's acks, which end with their contexts.
func (in *Intake) Wait() { in.senders.Wait() }

func (in *Intake) full() bool {
	if in.config.Shared && len(in.queue) >= max(in.window, 1) {
		return true
	}
	return len(in.queue) >= min(in.config.Prefetch, maxQueued) || in.queuedBytes >= maxQueuedBytes ||
		in.retained >= maxRetained || in.unconfirmed >= maxUnconfirmed
}

func (in *Intake) nextProgress() <-chan struct{} {
	if in.progress == nil {
		in.progress = make(chan struct{})
	}
	return in.progress
}

func (in *Intake) announceProgress() {
	if in.progress != nil {
		close(in.progress)
		in.progress = nil
	}
}

// unlock wakes the goroutines that wait for messages or progress, and releases the mutex.
func (in *Intake) unlock() {
	if len(in.queue)+len(in.voids) > 0 || in.err != nil {
		monitor.Signal(in.wake)
	}
	in.announceProgress()
	in.mu.Unlock()
}
