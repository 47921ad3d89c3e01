// SPDX-License-Identifier: Apache-2.0

package file

import (
	"context"
	"log/slog"
	"sync"
	"sync/atomic"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/internal/base/monitor"
	"github.com/longshore-go/longshore/pluginapi"
	"github.com/longshore-go/longshore/plugins/file/internal/position"
	"github.com/longshore-go/longshore/plugins/file/internal/reader"
	"github.com/longshore-go/longshore/plugins/file/settings"
)

// group is a subscription with a consumer group, which saves its position and its
// unacked records on disk. One goroutine calls Receive and Seek, and another calls
// Settle and Release.
type group struct {
	name        string
	maxAttempts uint32 // the policy's attempt limit; 0 for no limit
	settings    settings.Subscription
	log         *slog.Logger
	lost        *pluginapi.LossCounter
	tracker     *position.Tracker
	cursor      *reader.Cursor
	replays     *replayGroupSet
	backlog     *backlog

	// Owned by the goroutine that calls Receive.
	batcher batcher
	records []reader.Record // scratch space for redeliveries
	refs    []position.RecordRef
	entries []*position.Entry
	// caughtUp is true if Receive has reported the end of a replay and has delivered
	// nothing since.
	caughtUp bool
	// atEndMark is true if the file's last record is an end mark, which ends the
	// stream, and the cursor has reached it.
	atEndMark bool
	// awaitingStartTime is true while a new group has found no record later than its
	// configured start time. The group saves no position until it finds one.
	awaitingStartTime bool
	// overflowReported is true once the group has reported that it has more than
	// [position.MaxUnsettled] unacked records.
	overflowReported bool
	fatalErr         *core.Fault // the error that ended the subscription

	verdicts       []position.Verdict // scratch space for Settle
	verdictIndexes []int              // for each element of verdicts, its index in the slice passed to Settle

	atEOF        atomic.Bool   // true if the cursor has read all current records
	copyAppended atomic.Bool   // a retry copy was appended to the file since Receive last checked
	wake         chan struct{} // wakes Receive when a redelivery or report is waiting
	mu           sync.Mutex
	cancelWait   context.CancelFunc // interrupts the wait for new records; nil if not waiting
	reports      []pluginapi.Report
	saveFailing  bool // the last save of the position failed, and the failure was reported
}

// Profiles reports individual acks and native delivery counts.
func (g *group) Profiles() []core.Capabilities {
	return []core.Capabilities{capabilitiesOf(g.name, &g.settings)}
}

// Stats reports the group's backlog.
func (g *group) Stats() pluginapi.Stats { return g.backlog.stats() }

// wakeReceive wakes Receive so that it checks the group's state again.
func (g *group) wakeReceive() {
	monitor.Signal(g.wake)
	g.mu.Lock()
	if g.cancelWait != nil {
		g.cancelWait()
	}
	g.mu.Unlock()
}

// Settle saves acks and queues requeued records for redelivery. An ack succeeds even if
// the save fails. It is then written with the next successful save, and a crash before
// that redelivers the record.
func (g *group) Settle(_ context.Context, vs []pluginapi.Verdict) []pluginapi.Result {
	out := make([]pluginapi.Result, len(vs))
	g.verdicts, g.verdictIndexes = g.verdicts[:0], g.verdictIndexes[:0]
	anyRequeued := false
	for i := range vs {
		e, ok := vs[i].Handle.(*position.Entry)
		requeue := vs[i].Kind == core.VerdictRequeue
		if !ok || !requeue && vs[i].Kind != core.VerdictAck {
			out[i].Status = pluginapi.ResultUnsupported
			continue
		}
		anyRequeued = anyRequeued || requeue
		g.verdicts = append(g.verdicts, position.Verdict{Entry: e, Requeue: requeue})
		g.verdictIndexes = append(g.verdictIndexes, i)
	}
	g.reportSave(g.tracker.Settle(g.verdicts))
	for k := range g.verdicts {
		out[g.verdictIndexes[k]].Status = pluginapi.ResultDone
		if g.verdicts[k].Outcome == position.Stale {
			out[g.verdictIndexes[k]].Status = pluginapi.ResultStale
		}
	}
	clear(g.verdicts)
	if anyRequeued || g.atEOF.Load() {
		g.wakeReceive()
	}
	return out
}

// Release leaves deliveries unacked. They are redelivered when the group is reopened.
func (g *group) Release(handles []any) {
	for _, h := range handles {
		if e, ok := h.(*position.Entry); ok {
			g.tracker.Release(e)
		}
	}
	if g.atEOF.Load() {
		g.wakeReceive()
	}
}

// reportSave takes the result of saving the position and reports a failure to the host.
// Of consecutive failures, only the first is reported. It also reports each time that
// the position file was removed and had to be recreated.
func (g *group) reportSave(err error) {
	recreated := is[*position.RecreatedError](err)
	g.mu.Lock()
	report := recreated || err != nil && !g.saveFailing
	g.saveFailing = err != nil && !recreated
	if report {
		f := positionFault("save the position of group "+g.settings.Group, g.tracker.Path(), err)
		if g.saveFailing {
			f.Message += "; until a save succeeds, a crash redelivers the messages acked since the last one"
		}
		g.reports = append(g.reports, pluginapi.Report{Fault: f, Position: g.tracker.Path()})
	}
	g.mu.Unlock()
	if report {
		g.wakeReceive()
	}
}

// Seek moves the group's position and forgets its unacked deliveries.
func (g *group) Seek(ctx context.Context, to pluginapi.Position) error {
	if err := seekCursor(ctx, g.cursor, g.name, to); err != nil {
		f := faultOf("seek", err)
		if is[*reader.PositionError](err) && !g.settings.Replay {
			g.fatalErr = f
		}
		return f
	}
	g.atEOF.Store(false)
	g.caughtUp, g.atEndMark, g.awaitingStartTime, g.overflowReported = false, false, false, false
	g.reportSave(g.tracker.Reset(position.Place(g.cursor.Place())))
	return nil
}

// Finish is called at shutdown. It undoes the attempt count of deliveries that no
// handler started. The argument "held" lists the deliveries that wait for a delayed
// requeue. A handler has run for those, so their attempts still count.
func (g *group) Finish(_ context.Context, held []any) {
	var handled []*position.Entry
	for _, h := range held {
		if e, ok := h.(*position.Entry); ok {
			handled = append(handled, e)
		}
	}
	if err := g.tracker.RefundAttempts(handled...); err != nil {
		g.log.Warn("failed to save group position", "group", g.settings.Group, "error", err)
	}
}

// Close saves and unlocks the group's position.
func (g *group) Close(context.Context) error {
	g.backlog.close()
	if !g.awaitingStartTime {
		g.tracker.Advance(position.Place(g.cursor.Place()))
	}
	g.replays.remove(g)
	g.cursor.Close()
	if err := g.tracker.Close(); err != nil {
		return faultOf("close group "+g.settings.Group, err)
	}
	return nil
}
