// SPDX-License-Identifier: Apache-2.0

package host

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host/internal/consume/settlement"
	"github.com/longshore-go/longshore/host/internal/store/schedule"
	"github.com/longshore-go/longshore/internal/wire/frame"
)

// cancelBuffered cancels a scheduled message with this name that PublishWith has buffered for e, or
// for another message of e's batch. It reports whether there was one.
func (e *envelope) cancelBuffered(name string) (found bool) {
	if e.batch == nil {
		return e.buffer.Load().cancel(name)
	}
	for _, d := range e.batch {
		found = d.Value.(Incoming).envelope().buffer.Load().cancel(name) || found
	}
	return found
}

// cancel cancels the buffered message with this name, and reports whether there was one. It appends a
// marker instead of removing the message, so that truncateBuffer can undo the cancellation. b may be nil.
func (b *publishBuffer) cancel(name string) bool {
	if b == nil {
		return false
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	last := lastWithName(b.publishes, name)
	if b.closed || last < 0 || isCancel(&b.publishes[last]) {
		return false
	}
	b.publishes = append(b.publishes, settlement.Publish{Schedule: &frame.Schedule{Name: name}})
	return true
}

func isCancel(p *settlement.Publish) bool { return p.To == core.Destination{} }

func lastWithName(publishes []settlement.Publish, name string) int {
	for i := range slices.Backward(publishes) {
		if s := publishes[i].Schedule; s != nil && s.Name == name {
			return i
		}
	}
	return -1
}

// resolveSchedules leaves out the buffered messages that were replaced or cancelled. It recomputes
// each delay from its send time, because time has passed since the message was buffered.
func resolveSchedules(buffered []settlement.Publish) []settlement.Publish {
	if !slices.ContainsFunc(buffered, func(p settlement.Publish) bool { return p.Schedule != nil }) {
		return buffered
	}
	var resolved []settlement.Publish
	for i, p := range buffered {
		if s := p.Schedule; s != nil {
			if isCancel(&p) || s.Name != "" && lastWithName(buffered, s.Name) != i {
				continue
			}
			p.DeliverAfter = max(time.Until(s.At), 0)
		}
		resolved = append(resolved, p)
	}
	return resolved
}

// beginAck calls fillAck for a handler without the inbox, and starts to store any messages that have a
// schedule name. If it returns non-nil, the caller must call finishAck. Named messages are stored at once,
// because CancelScheduled could not find them while they waited with the delivery's other publishes.
func (om *outcomeMapper) beginAck(ctx context.Context, e *envelope, result *settlement.HandlerResult) *schedule.Pending {
	om.fillAck(e, result)
	if e.buffer.Load() == nil {
		return nil
	}
	var changes []schedule.Change
	result.Publishes = slices.DeleteFunc(result.Publishes, func(p settlement.Publish) bool {
		if p.Schedule == nil || p.Schedule.Name == "" {
			return false
		}
		m := e.storedPublish(&p)
		// Copy the message, because the journal write may outlast a cancelled handler, whose buffers are reused.
		m.Copy.Message, m.Copy.DedupID = m.Copy.Message.Clone(), strings.Clone(m.Copy.DedupID)
		changes = append(changes, schedule.Change{Name: p.Schedule.Name, Message: &m})
		return true
	})
	if len(changes) == 0 {
		return nil
	}
	return om.served.endpoint.run.durable.ChangeSchedule(ctx, changes...)
}

// finishAck waits for the write that beginAck started. If the write fails, it replaces the ack in result.
func (om *outcomeMapper) finishAck(ctx context.Context, d *settlement.Delivery, storing *schedule.Pending, result *settlement.HandlerResult) {
	if _, err := storing.Wait(ctx); err != nil {
		*result = om.outageResult(ctx, d, fmt.Errorf("store scheduled message in the journal: %w", err))
	}
}
