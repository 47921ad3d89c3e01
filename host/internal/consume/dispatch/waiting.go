// SPDX-License-Identifier: Apache-2.0

package dispatch

import (
	"log/slog"
	"time"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host/internal/base/lograte"
	"github.com/longshore-go/longshore/host/internal/health/stall"
)

// These are the reasons that a subscription can stop reading because of deliveries that wait in memory.
var (
	retriesFillWindow = stall.Blockage{Reason: "waiting retries fill the window, so no new messages arrive", Fix: "add a journal, or raise the window"}
	snoozesFillWindow = stall.Blockage{
		Reason: "snoozed messages fill the window, so no new messages arrive", Fix: "fix what their handler waits for, or raise the window",
	}
)

// Waiting counts the deliveries that wait in memory.
type Waiting struct {
	Retries     int            // local retries without a journal
	Snoozed     int            // snoozed deliveries
	BlockedKeys int            // ordering keys that wait for a retry or a snooze
	Blocked     int            // deliveries that wait for those keys
	Full        stall.Blockage // why no new messages arrive
}

// delayCounts counts the deliveries in Dispatcher.snoozed.
type delayCounts struct {
	retries int // local retries
	unacked int // snoozed deliveries that use the plugin's credit
}

// add counts z, or subtracts it if sign is -1.
func (c *delayCounts) add(z *snooze, sign int) {
	if z.retry {
		c.retries += sign
	} else if !z.stored {
		c.unacked += sign
	}
}

// Retrying returns Waiting.Retries.
func (d *Dispatcher) Retrying() int { return d.delayed.retries }

// Waiting returns the current counts.
func (d *Dispatcher) Waiting() Waiting {
	w := Waiting{Retries: d.delayed.retries, Snoozed: len(d.snoozed) - d.delayed.retries, Full: d.windowFull()}
	for z := range d.snoozed {
		if z.job.ownsKey {
			w.BlockedKeys++
			w.Blocked += z.job.key.backlog.len()
		}
	}
	return w
}

// windowFull returns a reason if the window is at its maximum, and mostly filled with waiting deliveries.
func (d *Dispatcher) windowFull() stall.Blockage {
	source, n := d.executor.Source, d.delayed.retries+d.delayed.unacked
	switch {
	case n == 0, !source.Full(d.auto.MaxWaiting), 2*(n+d.queue.backlog) <= source.Flow().Unsettled:
		return stall.Blockage{}
	case d.delayed.retries >= d.delayed.unacked:
		return retriesFillWindow
	default:
		return snoozesFillWindow
	}
}

// warnIfFull logs a full window, at most once a minute.
func (d *Dispatcher) warnIfFull() {
	if full := d.windowFull(); full.Reason != "" && time.Since(d.fullLogged) >= time.Minute {
		d.fullLogged = time.Now()
		d.mu.After(func() { lograte.Log(d.executor.Sender.Log, slog.LevelWarn, core.LogFull, full.String()) })
	}
}
