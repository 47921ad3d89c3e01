// SPDX-License-Identifier: Apache-2.0

package pluginapi

import (
	"context"
	"errors"
	"io"
	"time"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/internal/base/guard"
	"github.com/longshore-go/longshore/internal/wire/convert"
	"github.com/longshore-go/longshore/internal/wire/frame"
	"github.com/longshore-go/longshore/internal/wire/transportpb"
)

const (
	// creditWait is how long the receiver waits for credit when the window is full. It
	// then calls Receive with a zero [Room], to get voids and errors. A busy host
	// grants credit within this time, which avoids starting that call only to cancel
	// it.
	creditWait = 5 * time.Millisecond
	// emptyBackoff is the pause after Receive returns an empty batch instead of
	// blocking.
	emptyBackoff = 20 * time.Millisecond
	// seekTimeout limits a Seek, during which nothing is delivered. It is long because
	// Seek may have to reconnect to the broker and retry.
	seekTimeout = time.Minute
	// maxEmptyBatches is how many consecutive empty batches Receive may return before
	// the receiver logs a warning and starts to pause for emptyBackoff. If Receive was
	// given no room, the pause starts with the first empty batch.
	maxEmptyBatches = 100
)

// receiver is the goroutine that calls Receive and Seek. It assigns ids to deliveries
// and sends them as the window allows. No other goroutine uses its fields.
type receiver struct {
	sub *subscription

	ctx    context.Context //nolint:containedctx // for Receive; recreated after it is canceled
	cancel context.CancelFunc

	// receiveWindow is the window at the time when the running Receive began. See the method fits.
	receiveWindow frame.Credit

	pending               []Delivery  // received deliveries that are waiting for room in the window
	caughtUp              bool        // tell the host that the backlog is empty, once r.pending is empty
	ending                bool        // end the subscription once r.pending is empty
	fault                 *core.Fault // the reason for ending; nil for a normal end
	stopNotified          bool        // StopIntake was called or is not implemented
	transportExceededRoom bool        // Receive has returned more deliveries than its Room allowed
	creditWaitElapsed     bool        // creditWait has passed since the window filled
	emptyBatches          int         // consecutive empty batches

	validNames [8]string // cache of header names known to be UTF-8, by position in the header list
	timer      *time.Timer
	ids        []uint64
}

func (r *receiver) init(sub *subscription) {
	r.sub = sub
	r.stopNotified = sub.features.stopper == nil
	r.timer = time.NewTimer(time.Hour)
	r.timer.Stop()
}

// receiverStep is the receiver's next action.
type receiverStep uint8

const (
	stepQuit receiverStep = iota
	stepSeek
	stepNotice
	stepSendPending // send buffered deliveries
	stepCaughtUp    // tell the host that the backlog is empty
	stepEnd
	stepReceive
	stepWait          // wait for a state change
	stepWaitForCredit // wait for a state change, at most creditWait
)

func (r *receiver) run() {
	defer close(r.sub.receiverDone)
	defer r.notifyIntakeStopped()
	defer r.dropPending()
	defer r.timer.Stop()
	for {
		next, room := r.nextStep()
		switch next {
		case stepQuit:
			return
		case stepSeek:
			r.seek()
		case stepNotice:
			r.sendNotices()
		case stepSendPending:
			r.sendPending()
		case stepCaughtUp:
			r.caughtUp = false
			r.sub.sendOrFail(&frame.SubscribeResponse{CaughtUp: true})
		case stepEnd:
			r.sub.flush()
			r.dropPending()
			r.notifyIntakeStopped()
			r.sub.end(r.fault)
		case stepReceive:
			r.receive(room)
		case stepWait:
			r.wait(0)
		case stepWaitForCredit:
			r.wait(creditWait)
			r.creditWaitElapsed = true
		}
	}
}

func (r *receiver) nextStep() (receiverStep, Room) {
	sub := r.sub
	sub.mu.Lock()
	defer sub.mu.Unlock()
	room := sub.room()
	if room.Messages > 0 {
		r.creditWaitElapsed = false
	}
	switch {
	case sub.ctx.Err() != nil, sub.hasEnded && sub.halfClosed:
		return stepQuit, room
	case len(sub.notices) > 0:
		return stepNotice, room
	case len(sub.seeks) > 0 && sub.totalRunsApplied < sub.seeks[0].afterRuns:
		return stepWait, room
	case len(sub.seeks) > 0:
		return stepSeek, room
	case sub.hasEnded:
		return stepWait, room
	case len(r.pending) > 0 && room.Messages > 0:
		return stepSendPending, room
	case sub.intakeStopped:
		return stepEnd, room
	case len(r.pending) == 0 && r.caughtUp:
		return stepCaughtUp, room
	case r.ending && len(r.pending) == 0:
		return stepEnd, room
	case r.ending:
		return stepWait, room
	case room.Messages > 0:
		return stepReceive, room
	case r.transportExceededRoom && len(r.pending) > 0:
		return stepWait, room
	case !r.creditWaitElapsed:
		return stepWaitForCredit, room
	}
	return stepReceive, Room{}
}

// wait blocks until the state changes. A timeout of 0 means none.
func (r *receiver) wait(timeout time.Duration) {
	var due <-chan time.Time
	if timeout > 0 {
		r.timer.Reset(timeout)
		defer r.timer.Stop()
		due = r.timer.C
	}
	select {
	case <-r.sub.wakeReceiver:
	case <-due:
	case <-r.sub.ctx.Done():
	}
}

// receive calls Receive once and forwards the result to the host.
func (r *receiver) receive(room Room) {
	sub := r.sub
	if !r.beginReceive(room) {
		return
	}
	var (
		batch Batch
		err   error
	)
	panicFault := guard.Transport(sub.log, "Receive", func() { batch, err = sub.source.Receive(r.ctx, room) })
	sub.mu.Lock()
	sub.cancelReceive = nil
	hasEnded := sub.hasEnded
	sub.mu.Unlock()
	if hasEnded { // discard the batch: the host was already told that the subscription ended
		r.pending = append(r.pending, batch.Deliveries...)
		r.dropPending()
		r.notifyIntakeStopped()
		return
	}
	interrupted := r.ctx.Err() != nil
	progressed := r.forwardBatch(&batch, room)
	r.receiveWindow = frame.Credit{}
	switch {
	case r.ending: // keep the fault that forwardBatch set for an invalid batch
	case panicFault != nil:
		r.ending, r.fault = true, panicFault
	case err == nil || interrupted && errors.Is(err, context.Canceled):
		r.throttleEmpty(progressed || interrupted, room)
	case errors.Is(err, io.EOF):
		r.ending = true
	default:
		r.ending, r.fault = true, toFault("receive", err)
	}
}

// beginReceive records the room and cancel function of the next Receive, so that a
// window change, seek or shutdown can interrupt it. It returns false if one of these
// has already happened since the room was computed.
func (r *receiver) beginReceive(room Room) bool {
	sub := r.sub
	sub.mu.Lock()
	defer sub.mu.Unlock()
	if sub.intakeStopped || len(sub.seeks) > 0 || len(sub.notices) > 0 {
		return false
	}
	if sub.isOutdated(room) {
		return false
	}
	if r.ctx == nil || r.ctx.Err() != nil {
		if r.cancel != nil {
			r.cancel()
		}
		r.ctx, r.cancel = context.WithCancel(sub.ctx)
	}
	sub.cancelReceive, sub.receiveRoom = r.cancel, room
	r.receiveWindow = sub.window
	return true
}

// throttleEmpty backs off when Receive keeps returning empty batches.
func (r *receiver) throttleEmpty(progressed bool, room Room) {
	if progressed {
		r.emptyBatches = 0
		return
	}
	r.emptyBatches++
	switch {
	case room.Messages == 0:
		r.wait(emptyBackoff)
	case r.emptyBatches == maxEmptyBatches:
		r.sub.log.Warn("transport returned an empty batch from Receive; it should block instead")
		fallthrough
	case r.emptyBatches > maxEmptyBatches:
		r.wait(emptyBackoff)
	}
}

// forwardBatch forwards a batch's voids, reports, deliveries and CaughtUp, in that
// order. It reports whether the batch was non-empty.
func (r *receiver) forwardBatch(b *Batch, room Room) bool {
	for i := range b.Voids {
		r.applyVoid(&b.Voids[i])
	}
	for i := range b.Reports {
		m := &transportpb.Report{
			Fault:    convert.FromFault(truncateFault(b.Reports[i].Fault)),
			Position: convert.ValidUTF8(truncate(b.Reports[i].Position, maxFieldText)),
		}
		r.sub.sendOrFail(&frame.SubscribeResponse{Report: m})
	}
	if n := len(b.Deliveries); n > 0 {
		if n > room.Messages && !r.transportExceededRoom {
			r.transportExceededRoom = true
			r.sub.log.Warn("transport returned more deliveries than Room allows; buffering the excess",
				"deliveries", n, "room", room.Messages)
		}
		r.deliver(b.Deliveries, b.Memory)
	}
	if b.CaughtUp {
		r.caughtUp = true
	}
	return len(b.Voids)+len(b.Reports)+len(b.Deliveries) > 0 || b.CaughtUp
}

// dropPending discards buffered deliveries, which stay unsettled. If the source does
// not redeliver them, it logs the loss as an error and reports it to the host.
func (r *receiver) dropPending() {
	if n := len(r.pending); n > 0 {
		lost := 0
		for i := range r.pending {
			if p := r.pending[i].Profile; int64(p) < int64(len(r.sub.profiles)) && r.sub.profiles[p].Unsettled == core.UnsettledLost {
				lost++
			}
		}
		r.pending = nil
		r.sub.log.Warn("deliveries were received but not sent to the host; they stay unsettled", "deliveries", n)
		if lost > 0 {
			r.sub.log.Error("messages were lost: the subscription ended before they reached the host, and the source does not redeliver", "lost", lost)
			r.reportLost(lost)
		}
	}
	if r.cancel != nil {
		r.cancel()
	}
}

// reportLost tells the host that n messages were lost, unless the subscription has
// already ended.
func (r *receiver) reportLost(n int) {
	sub := r.sub
	sub.mu.Lock()
	hasEnded := sub.hasEnded
	sub.mu.Unlock()
	if hasEnded || sub.ctx.Err() != nil {
		return
	}
	f := newFault(core.FaultCanceled, "%d messages were lost: the subscription ended before they reached the host, and the source does not redeliver", n)
	sub.sendOrFail(&frame.SubscribeResponse{Report: &transportpb.Report{Fault: convert.FromFault(f)}})
}

// notifyIntakeStopped calls the transport's StopIntake once. It does nothing if the
// subscription is already being closed.
func (r *receiver) notifyIntakeStopped() {
	if r.stopNotified || r.sub.sendClosed.Load() {
		return
	}
	r.stopNotified = true
	_ = guard.Transport(r.sub.log, "StopIntake", r.sub.features.stopper.StopIntake)
}

// seek runs the oldest queued seek. On success it voids all outstanding deliveries.
func (r *receiver) seek() {
	sub := r.sub
	sub.mu.Lock()
	to := sub.seeks[0].to
	sub.seeks = sub.seeks[1:]
	hasEnded := sub.hasEnded || r.ending
	sub.mu.Unlock()
	sub.seekMu.Lock()
	defer sub.seekMu.Unlock()
	if f, partlyMoved := r.seekSource(to, hasEnded); f != nil {
		sought := &transportpb.Sought{Fault: convert.FromFault(truncateFault(f))}
		if partlyMoved {
			sub.mu.Lock()
			sought.Next = sub.ledger.Next()
			sub.mu.Unlock()
		}
		r.sub.sendOrFail(&frame.SubscribeResponse{Sought: sought})
		return
	}
	sub.mu.Lock()
	r.ids = sub.ledger.AppendAll(r.ids[:0])
	for _, id := range r.ids {
		sub.ledger.Remove(id)
	}
	sub.lateAcks.clear()
	sub.wakeHandovers()
	next := sub.ledger.Next()
	sub.mu.Unlock()
	r.pending, r.caughtUp = nil, false
	// Only a seek to the beginning is certain to redeliver everything. After any other
	// seek, report that the deliveries will not be redelivered. The host then retries
	// failed ones itself, which risks a duplicate instead of a loss.
	r.sendVoid(r.ids, &Void{Returns: to.Kind == PositionBeginning})
	r.sub.sendOrFail(&frame.SubscribeResponse{Sought: &transportpb.Sought{Next: next}})
}

// seekSource calls the transport's Seek. partlyMoved reports that the position may have
// changed despite the fault.
func (r *receiver) seekSource(to Position, hasEnded bool) (f *core.Fault, partlyMoved bool) {
	sub := r.sub
	switch {
	case sub.features.seeker == nil || !sub.canSeek:
		return newFault(core.FaultUnsupported, "seek: this transport does not support seeking"), false
	case to.Kind == PositionUnspecified:
		return newFault(core.FaultInvalid, "seek: unknown position kind"), false
	case hasEnded:
		return newFault(core.FaultClosed, "seek: the subscription has ended"), false
	}
	ctx, cancel := context.WithTimeout(sub.ctx, seekTimeout)
	defer cancel()
	var err error
	if f := guard.Transport(sub.log, "Seek", func() { err = sub.features.seeker.Seek(ctx, to) }); f != nil {
		return f, true
	}
	if err != nil {
		return toFault("seek", err), errors.As(err, new(*PartlyMovedError))
	}
	return nil, false
}

func endedMessage(f *core.Fault) *transportpb.Ended {
	return &transportpb.Ended{Fault: convert.FromFault(truncateFault(f))}
}
