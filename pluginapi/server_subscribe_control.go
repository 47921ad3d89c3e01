// SPDX-License-Identifier: Apache-2.0

package pluginapi

import (
	"strings"
	"time"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/internal/base/guard"
	"github.com/longshore-go/longshore/internal/base/monitor"
	"github.com/longshore-go/longshore/internal/wire/frame"
	"github.com/longshore-go/longshore/internal/wire/transportpb"
)

func (sub *subscription) setWindow(window frame.Credit) {
	sub.setPaused(window.Messages == 0)
	sub.mu.Lock()
	defer sub.mu.Unlock()
	sub.window = window
	sub.ledger.Grow(window.Messages)
	sub.roomChanged()
}

// setPaused tells the transport when a pause begins or ends.
func (sub *subscription) setPaused(paused bool) {
	if sub.features.pauser == nil || paused == sub.paused {
		return
	}
	sub.paused = paused
	_ = guard.Transport(sub.log, "SetPaused", func() { sub.features.pauser.SetPaused(paused) })
}

// room returns the unused part of the window. The caller holds sub.mu.
func (sub *subscription) room() Room { return sub.roomIn(sub.window) }

func (sub *subscription) roomIn(window frame.Credit) Room {
	messages, bytes := sub.ledger.Outstanding()
	if uint64(messages) >= window.Messages || uint64(bytes) >= window.Bytes {
		return Room{}
	}
	return Room{
		Messages: int(min(window.Messages-uint64(messages), maxRoom)),
		Bytes:    int64(min(window.Bytes-uint64(bytes), maxRoomBytes)),
	}
}

// Upper limits on the Room of one Receive call, regardless of the window.
const (
	maxRoom      = 1 << 16
	maxRoomBytes = 1 << 40
)

// roomChanged reacts to a change in the unused part of the window. It wakes the
// [receiver] goroutine if that is idle. It cancels a running Receive if the room has
// shrunk, or if the call was given no room and some is now available. The caller holds
// sub.mu.
func (sub *subscription) roomChanged() {
	sub.wakeHandovers()
	if sub.cancelReceive == nil {
		monitor.Signal(sub.wakeReceiver)
		return
	}
	if sub.isOutdated(sub.receiveRoom) {
		sub.cancelReceive()
	}
}

// isOutdated reports whether the room has since shrunk, or has grown from zero. Receive must not run with
// an outdated room. The caller holds sub.mu.
func (sub *subscription) isOutdated(room Room) bool {
	now := sub.room()
	return now.Messages < room.Messages || now.Bytes < room.Bytes || room.Messages == 0 && now.Messages > 0
}

// stopIntake stops receiving and cancels a running Receive. If that call does not
// return within AbandonTimeout, the subscription ends with a fault.
func (sub *subscription) stopIntake() {
	sub.mu.Lock()
	defer sub.mu.Unlock()
	if sub.intakeStopped {
		return
	}
	sub.intakeStopped = true
	sub.abandonTimer = time.AfterFunc(sub.server.options.AbandonTimeout, func() {
		sub.end(newFault(core.FaultTimeout, "transport did not return from Receive"))
	})
	if sub.cancelReceive != nil {
		sub.cancelReceive()
	}
	monitor.Signal(sub.wakeReceiver)
}

// end tells the host that the subscription has ended. Later calls do nothing.
func (sub *subscription) end(fault *core.Fault) {
	sub.mu.Lock()
	if sub.hasEnded {
		sub.mu.Unlock()
		return
	}
	sub.hasEnded = true
	if sub.abandonTimer != nil {
		sub.abandonTimer.Stop()
	}
	sub.mu.Unlock()
	if fault != nil && fault.Code != core.FaultClosed { // the host reports a closed endpoint itself
		sub.log.Warn("subscription ended", "error", fault)
	}
	sub.sendOrFail(&frame.SubscribeResponse{Ended: endedMessage(fault)})
	close(sub.endedSent)
}

// queueVerdicts queues verdicts for the [settler] goroutine. Each run is one verdict
// for a range of delivery ids. It clones each Reason, which points into the stream's
// read buffer.
func (sub *subscription) queueVerdicts(runs []frame.VerdictRun) *core.Fault {
	sub.mu.Lock()
	defer sub.mu.Unlock()
	if len(sub.queuedVerdicts)+len(runs) > maxVerdictRuns {
		return newFault(core.FaultExhausted,
			"%d verdict runs are pending on the subscription: send no more verdicts than there are deliveries", len(sub.queuedVerdicts))
	}
	from := len(sub.queuedVerdicts)
	sub.queuedVerdicts = append(sub.queuedVerdicts, runs...)
	sub.totalRunsQueued += uint64(len(runs))
	for i := range sub.queuedVerdicts[from:] {
		r := &sub.queuedVerdicts[from+i]
		r.Reason = strings.Clone(r.Reason)
	}
	monitor.Signal(sub.wakeSettler)
	return nil
}

// seekRequest is a queued seek. It must wait for the verdicts that were queued before
// it, that is, until subscription.totalRunsApplied reaches afterRuns.
type seekRequest struct {
	to        Position
	afterRuns uint64
}

// queueSeek queues a seek for the receiver and cancels a running Receive.
func (sub *subscription) queueSeek(p *transportpb.Seek) *core.Fault {
	sub.mu.Lock()
	defer sub.mu.Unlock()
	if len(sub.seeks) >= maxSeeks {
		return newFault(core.FaultExhausted, "%d seeks are pending on the subscription: wait for their responses", len(sub.seeks))
	}
	sub.seeks = append(sub.seeks, seekRequest{positionFromProto(p), sub.totalRunsQueued})
	if sub.cancelReceive != nil {
		sub.cancelReceive()
	}
	monitor.Signal(sub.wakeReceiver)
	return nil
}

// positionFromProto returns the target of p. An unknown kind becomes
// PositionUnspecified.
func positionFromProto(p *transportpb.Seek) Position {
	to := Position{Value: append([]byte(nil), p.GetValue()...)}
	if k := p.GetKind(); k > 0 && k <= transportpb.PositionKind(PositionExact) {
		to.Kind = PositionKind(k)
	}
	if to.Kind == PositionTime {
		to.Time = time.Unix(0, p.GetTime())
	}
	return to
}
