// SPDX-License-Identifier: Apache-2.0

package settlement

import (
	"time"

	"github.com/longshore-go/longshore/host/internal/store/copies"
)

// Result is how a delivery ended.
type Result uint8

// The results. Each has a field in Counters.
const (
	ResultAcked Result = iota
	ResultRetried
	ResultDropped
	ResultDeadLettered
	ResultParked
	ResultReleased
	ResultStale
)

// Counters tally a subscription's deliveries, and convert to host.Counters. Each received
// delivery is in exactly one of the fields from Acked to InWork.
type Counters struct {
	Received     uint64
	Acked        uint64
	Retried      uint64 // requeued or republished
	Dropped      uint64 // gone without a dead letter
	DeadLettered uint64
	Parked       uint64 // kept in the journal, unpublished
	Released     uint64 // left to the broker
	Stale        uint64 // taken back by the broker
	InWork       uint64 // a gauge: in flight

	Waiting uint64 // a gauge, part of InWork: retries waiting in memory
	Lost    uint64 // logged as L-LOST, L-UNR or L-ABND
	Failed  uint64 // verdicts that failed or came too late
	Reports uint64 // errors that the plugin reported while receiving, logged as L-STREAM
	Waited  uint64 // part of Retried: only sent to wait, without a failed attempt
	Moved   uint64 // part of Waited: stored by a move
}

// tally is the executor's part of Counters.
type tally struct {
	results   [ResultStale + 1]uint64
	ended     uint64
	lost      uint64
	waiting   uint64
	reporting int
	waited    uint64
	moved     uint64
	moving    bool
}

func (t *tally) add(r Result, lost bool) {
	t.results[r]++
	t.ended++
	if lost {
		t.lost++
	}
}

// Counters returns the current counts. The caller holds the lock.
func (e *Executor) Counters() Counters {
	source, t := e.Source.Status(), &e.tally
	return Counters{
		Received: source.Received, Acked: t.results[ResultAcked], Retried: t.results[ResultRetried],
		Dropped: t.results[ResultDropped], DeadLettered: t.results[ResultDeadLettered],
		Parked: t.results[ResultParked], Released: t.results[ResultReleased], Stale: t.results[ResultStale],
		InWork: source.Received - t.ended, Waiting: t.waiting, Lost: t.lost,
		Failed: source.Failed, Reports: source.Reports, Waited: t.waited, Moved: t.moved,
	}
}

// SetMoving sets whether new deliveries are counted as stored by a move between brokers. The caller holds the lock.
func (e *Executor) SetMoving(on bool) { e.tally.moving = on }

// Reporting reports whether a counted delivery is still on its way to Options.Finished.
// The caller holds the lock.
func (e *Executor) Reporting() bool { return e.tally.reporting > 0 }

// report calls Options.Finished. It releases the caller's lock meanwhile.
func (e *Executor) report(f *Finished, result Result, isLost bool) {
	e.tally.reporting++
	e.Lock.Unlock()
	f.Result, f.Lost, f.Took = result, isLost, time.Since(f.Delivery.Received)
	e.o.Finished(f)
	e.Lock.Lock()
	e.tally.reporting--
}

// onRetryDone counts a delivery whose copy has left the scheduler.
func (e *Executor) onRetryDone(summary *Finished, o copies.Outcome) {
	result, isLost := ResultDropped, true
	if o.Published() {
		result, isLost = ResultRetried, o.Unrouted
	} else if o.Kept {
		result, isLost = ResultParked, false
	}
	e.Lock.Lock()
	e.tally.waiting--
	e.tally.add(result, isLost)
	e.notifyIfIdle()
	if summary != nil {
		e.report(summary, result, isLost)
	}
	e.Lock.Unlock()
}
