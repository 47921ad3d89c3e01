// SPDX-License-Identifier: Apache-2.0

package dispatch

import (
	"log/slog"
	"time"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host/internal/lograte"
	"github.com/longshore-go/longshore/host/internal/settlement"
	"github.com/longshore-go/longshore/host/internal/stream"
)

// WindowFull says that local retries without a journal have stopped the intake.
const WindowFull = "waiting retries fill the window, so no new messages arrive; add a journal, or raise the window"

// Waiting counts the deliveries that wait for a local retry without a journal.
type Waiting struct {
	Retries     int
	BlockedKeys int  // ordering keys that wait for a retry or a snooze
	Blocked     int  // deliveries behind those
	Full        bool // see WindowFull
}

// Redeliver implements settlement.Dispatcher.
func (d *Dispatcher) Redeliver(s *settlement.Settlement, item *stream.Item, delay time.Duration, keyErr error) {
	j := job{item: item}
	if keyErr != nil {
		j.extra = &jobExtra{keyErr: keyErr}
	}
	if s.OwnsKey {
		j.key, j.ownsKey = d.queue.keys[s.Key], true
	} else {
		j.key = keyFor(&d.queue, s.Key)
	}
	d.retriesInPlace = d.retriesInPlace || delay > 0
	d.postpone(j, delay, true)
	if time.Since(d.fullLogged) >= time.Minute && d.windowFull() {
		d.fullLogged = time.Now()
		d.mu.After(func() { lograte.Log(d.executor.Sender.Log, slog.LevelWarn, core.LogFull, WindowFull) })
	}
}

// ReleaseKey implements settlement.Dispatcher.
func (d *Dispatcher) ReleaseKey(name string, wake bool) {
	d.queue.free(d.queue.keys[name])
	if wake {
		d.Wake()
	}
}

// Halt implements settlement.Dispatcher.
func (d *Dispatcher) Halt() { d.halted = true }

// Retrying returns Waiting.Retries.
func (d *Dispatcher) Retrying() int { return d.retrying }

// Waiting returns the current counts.
func (d *Dispatcher) Waiting() Waiting {
	w := Waiting{Retries: d.retrying, Full: d.windowFull()}
	for z := range d.snoozed {
		if z.job.ownsKey {
			w.BlockedKeys++
			w.Blocked += z.job.key.backlog.len()
		}
	}
	return w
}

// Stored returns how many retries from the journal wait for a worker, and whether any can start.
func (d *Dispatcher) Stored() (n int, running bool) {
	n = d.queue.stored
	// Otherwise idle workers would keep moving retries into a busy key's backlog, ahead of its new
	// messages. Under KeepOrder, those go behind the key's retries anyway.
	if d.queue.newFirst && !d.c.KeepOrder {
		n += d.queue.storedInBacklogs()
	}
	return n, !d.suspended()
}

// windowFull reports whether the window is as large as it gets, and mostly taken by waiting.
func (d *Dispatcher) windowFull() bool {
	source := d.executor.Source
	return d.retrying > 0 && 2*(d.retrying+d.queue.backlog) > source.Unsettled() && source.Full(d.auto.MaxWaiting)
}
