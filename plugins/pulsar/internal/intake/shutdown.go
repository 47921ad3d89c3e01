// SPDX-License-Identifier: Apache-2.0

package intake

import (
	"context"
	"time"
)

// During a shutdown, Receive is no longer called, so no void can cancel the handlers of a partition
// that has moved to another consumer. A handover with a short timeout cancels them instead.

// interruptTimeout is just long enough for the SDK to send the handover. The other consumer is already running.
const interruptTimeout = 50 * time.Millisecond

// SetHandoverFunc implements [pluginapi.HandoverRequester].
func (in *Intake) SetHandoverFunc(handOver func(ctx context.Context, scopes []string) error) {
	in.mu.Lock()
	defer in.mu.Unlock()
	in.handOver = handOver
}

// StopIntake implements [pluginapi.IntakeStopper].
func (in *Intake) StopIntake() {
	in.mu.Lock()
	defer in.mu.Unlock()
	in.stopped = true
	moved := make(map[*Lane]bool)
	for _, d := range in.voids {
		if d.reassigned {
			moved[d.entry.lane] = true
		}
	}
	for l := range moved {
		l.interrupt()
	}
}

// interrupt makes a host that is shutting down cancel the lane's handlers. The caller holds the intake's mutex.
func (l *Lane) interrupt() {
	handOver, scope := l.in.handOver, l.scope
	if !l.in.stopped || handOver == nil || scope == "" {
		return
	}
	go func() {
		ctx, cancel := context.WithTimeout(context.Background(), interruptTimeout)
		defer cancel()
		_ = handOver(ctx, []string{scope}) // it times out if a handler is slow to return
	}()
}
