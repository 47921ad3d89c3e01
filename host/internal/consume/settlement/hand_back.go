// SPDX-License-Identifier: Apache-2.0

package settlement

import (
	"log/slog"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host/internal/base/lograte"
	"github.com/longshore-go/longshore/host/internal/pluginio/stream"
	"github.com/longshore-go/longshore/internal/fate"
)

// The methods in this file need the lock.

// handBacks records the messages that shutdown leaves to the source.
type handBacks struct {
	oldest     map[string]uint64 // the lowest delivery ID returned for each ordering key
	endangered int               // how many returned messages have at most one delivery left
}

// NeedsRescue reports whether shutdown must store a queued item instead of handing it back.
func (e *Executor) NeedsRescue(item *stream.Item) bool {
	if item.Caps.MaxDeliveries == 0 || !item.Returns() {
		return false
	}
	a := attempt{e: e, item: item, caps: item.Caps, deliveries: item.Delivery().Attempt}
	return a.fateOf(fate.Case{Blame: fate.BlameNobody, Leaving: true}).Action == fate.WaitInJournal
}

// canRescue reports whether shutdown may store an item. It may not if an earlier item of its key went back
// to the broker.
func (e *Executor) canRescue(item *stream.Item) bool {
	oldest, ok := e.handBacks.oldest[item.OrderKey]
	return item.Rescued && (!ok || item.ID < oldest)
}

// countsReturn reports whether the source counts a delivery that goes back unhandled.
func countsReturn(item *stream.Item) bool {
	return item.Origin == stream.FromPlugin && item.Void() == core.VoidLive && item.Caps.Overcounts && !item.Caps.Refunds
}

// noteHandBack records that shutdown leaves an item to the source. deliveries is the source's delivery count,
// or 0 if a later call supplies it.
func (e *Executor) noteHandBack(item *stream.Item, deliveries uint32) {
	limit, h := item.Caps.MaxDeliveries, &e.handBacks
	if limit == 0 || item.Origin != stream.FromPlugin || e.Phase() == Running {
		return
	}
	if countsReturn(item) && deliveries > 0 && deliveries >= limit-1 {
		h.endangered++
	}
	if oldest, ok := h.oldest[item.OrderKey]; item.OrderKey != "" && (!ok || item.ID < oldest) {
		if h.oldest == nil {
			h.oldest = make(map[string]uint64)
		}
		h.oldest[item.OrderKey] = item.ID
	}
}

// warnOfHandBacks logs the returned messages that are close to the source's delivery limit.
func (e *Executor) warnOfHandBacks() {
	if count := e.handBacks.endangered; count > 0 {
		e.handBacks.endangered = 0
		e.Lock.After(func() {
			lograte.Log(e.Sender.Log, slog.LevelWarn, core.LogUnsettled, "unfinished messages went back with at most one delivery left before the broker gives them up",
				"count", count, "fix", "raise the broker's delivery limit, or use local retries with a journal")
		})
	}
}
