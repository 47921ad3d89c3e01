// SPDX-License-Identifier: Apache-2.0

package file

import (
	"context"
	"errors"
	"io"
	"math"
	"time"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/pluginapi"
	"github.com/longshore-go/longshore/plugins/file/internal/position"
	"github.com/longshore-go/longshore/plugins/file/internal/reader"
	"github.com/longshore-go/longshore/plugins/internal/fault"
)

// idleSaveInterval is how often a group saves its position while it reads only records
// of other keys. Without these saves, the saved position could keep pointing into an
// old file until rotation deletes that file.
const idleSaveInterval = time.Second

// Receive returns redeliveries first, then new records. It reports the end of a replay
// or of the stream only when no delivery is in flight, so that requeued records are
// retried before the subscription ends.
func (g *group) Receive(ctx context.Context, room pluginapi.Room) (pluginapi.Batch, error) {
	if g.fatalErr != nil {
		return pluginapi.Batch{}, g.fatalErr
	}
	for {
		if g.copyAppended.Swap(false) {
			g.cursor.Resume()
			g.atEOF.Store(false)
			g.caughtUp = false
		}
		b, err := g.redeliver(ctx, room)
		if err == nil && len(b.Deliveries)+len(b.Reports) == 0 {
			if g.atEOF.Load() && g.tracker.Idle() && (g.atEndMark || !g.caughtUp) {
				return g.finalBatch()
			}
			err = g.receiveNew(ctx, room, &b)
		}
		b.Reports = append(b.Reports, g.takeReports()...)
		switch {
		case ctx.Err() != nil:
			return b, context.Cause(ctx)
		case err != nil:
			return b, faultOf("read "+g.name, err)
		case len(b.Deliveries)+len(b.Reports) > 0:
			return b, nil
		}
	}
}

// finalBatch returns the result of Receive once all records are delivered and settled.
// That is io.EOF if the file ends with an end mark (the end-of-stream record), and a
// batch with CaughtUp set otherwise.
func (g *group) finalBatch() (pluginapi.Batch, error) {
	if g.atEndMark {
		return pluginapi.Batch{}, io.EOF
	}
	g.caughtUp = true
	return pluginapi.Batch{CaughtUp: true}, nil
}

// takeReports returns the error reports that wait to be sent to the host, and clears
// the list.
func (g *group) takeReports() []pluginapi.Report {
	g.mu.Lock()
	defer g.mu.Unlock()
	rs := g.reports
	g.reports = nil
	return rs
}

// redeliver reads the records that wait for redelivery from the file again, and returns
// them as a batch.
func (g *group) redeliver(ctx context.Context, room pluginapi.Room) (b pluginapi.Batch, err error) {
	limit, bytes := min(room.Messages, maxBatch), min(room.Bytes, maxBatchBytes)
	g.records, g.entries = g.records[:0], g.entries[:0]
	for len(g.records) < limit && bytes > 0 && len(b.Reports) < maxBatch {
		e := g.tracker.PeekRedelivery()
		if e == nil {
			break
		}
		r, rerr := g.cursor.Read(ctx, reader.Place(e.Place))
		if rerr != nil || !matchesKey(g.name, r.Key) {
			report, isLost := lostRecordReport(e.Place, &r, rerr)
			if !isLost {
				err = rerr
				break
			}
			b.Reports = append(b.Reports, report)
			g.tracker.DropRedelivery()
			g.lost.Add(1)
			continue
		}
		bytes -= int64(len(r.Payload))
		g.records = append(g.records, r)
		g.entries = append(g.entries, g.tracker.Redeliver())
	}
	if len(g.records) > 0 {
		g.reportSave(g.tracker.Save())
		b.Deliveries, _, _ = g.batcher.deliveries(g.records)
		g.attachEntries(b.Deliveries)
		clear(g.records)
	}
	return b, err
}

// lostRecordReport returns the report for a record that cannot be redelivered because
// it is missing, corrupt or replaced. It returns false for any other read error.
func lostRecordReport(at position.Place, r *reader.Record, err error) (pluginapi.Report, bool) {
	if p, ok := errors.AsType[*reader.Problem](err); ok {
		return reportOf(p), true
	}
	switch {
	case is[*reader.PositionError](err):
		return pluginapi.Report{Fault: faultOf("redeliver", err), Position: at.String()}, true
	case err == nil:
		return pluginapi.Report{
			Fault:    fault.Permanent(core.FaultNotFound, "cannot redeliver a record: it was replaced by one with key %s", r.Key),
			Position: at.String(),
		}, true
	}
	return pluginapi.Report{}, false
}

// receiveNew waits for new records, for defects in the file or for the end of the
// stream, and adds what it finds to b. It returns early if g.wakeReceive is called.
func (g *group) receiveNew(ctx context.Context, room pluginapi.Room, b *pluginapi.Batch) error {
	if room.Messages <= 0 || room.Bytes <= 0 || g.caughtUp {
		select {
		case <-g.wake:
		case <-ctx.Done():
		}
		return nil
	}
	got, err := g.readNext(ctx, room)
	switch {
	case len(got.Records) > 0:
		g.trackDeliveries(got.Records)
		g.reportSave(g.tracker.Save())
		b.Deliveries, b.Memory = g.batcher.fromCursor(g.cursor, got.Records)
		g.attachEntries(b.Deliveries)
	case !g.awaitingStartTime:
		g.tracker.Advance(position.Place(g.cursor.Place()))
		g.reportSave(g.tracker.Save())
	}
	for _, p := range got.Problems {
		b.Reports = append(b.Reports, reportOf(p))
	}
	if got.CaughtUp || got.Ended {
		g.atEndMark = got.Ended
		g.atEOF.Store(true)
	}
	return err
}

// readNext calls the cursor's Next. It stops waiting when g.wakeReceive is called or
// idleSaveInterval has passed.
func (g *group) readNext(ctx context.Context, room pluginapi.Room) (reader.Batch, error) {
	waitCtx, cancel := context.WithTimeout(ctx, idleSaveInterval)
	defer cancel()
	g.mu.Lock()
	g.cancelWait = cancel
	g.mu.Unlock()
	defer func() {
		g.mu.Lock()
		g.cancelWait = nil
		g.mu.Unlock()
	}()
	select {
	case <-g.wake:
		return reader.Batch{}, nil
	default:
	}
	got, err := g.cursor.Next(waitCtx, g.batcher.capBatchSize(room.Messages), min(room.Bytes, maxBatchBytes))
	if err != nil && waitCtx.Err() != nil && ctx.Err() == nil {
		return got, nil // g.wakeReceive or the timeout interrupted the wait
	}
	return got, err
}

// trackDeliveries adds records to the group's position as unacked, when they are first
// delivered.
func (g *group) trackDeliveries(records []reader.Record) {
	if g.awaitingStartTime {
		g.awaitingStartTime = false
		g.reportSave(g.tracker.Reset(position.Place(records[0].At)))
	}
	g.refs = g.refs[:0]
	for i := range records {
		r := &records[i]
		g.refs = append(g.refs, position.RecordRef{Place: position.Place(r.At), Sequence: r.Sequence, Time: r.Time})
	}
	g.entries = g.tracker.Deliver(g.entries[:0], g.refs, position.Place(g.cursor.Place()))
	g.atEOF.Store(false)
	g.atEndMark = false
	if g.tracker.Full() && !g.overflowReported {
		g.overflowReported = true
		g.mu.Lock()
		g.reports = append(g.reports, pluginapi.Report{
			Fault: fault.Permanent(core.FaultExhausted, "group %s has %d unacked records, more than its position file can track; later records are redelivered after a restart even if acked",
				g.settings.Group, position.MaxUnsettled),
			Position: g.tracker.Path(),
		})
		g.mu.Unlock()
	}
}

// attachEntries sets each delivery's handle, identity and attempt from g.entries. Call
// it after saving the position.
func (g *group) attachEntries(ds []pluginapi.Delivery) {
	for i := range ds {
		d := &ds[i]
		d.Handle, d.Identity = g.entries[i], d.Position
		d.Attempt = g.attempt(g.entries[i].Attempt, d.Message.Headers)
	}
	g.caughtUp = false
}

// attempt returns a delivery's attempt number: the number of times that the group has
// delivered the record, plus the value of its retry count header, if any.
//
// The header's value is capped so that the first delivery never exceeds maxAttempts. A
// dead letter with a high count therefore still reaches the handler once, as it would
// without a group.
func (g *group) attempt(delivered uint32, hs core.Headers) uint32 {
	copies, _ := hs.Count()
	if g.maxAttempts > 0 {
		copies = min(copies, uint64(g.maxAttempts)-1)
	}
	return uint32(min(uint64(delivered)+min(copies, math.MaxUint32), math.MaxUint32))
}
