// SPDX-License-Identifier: Apache-2.0

package intake

import (
	"fmt"
	"slices"

	"github.com/longshore-go/longshore/pluginapi"
)

// These helpers do not lock. Tests call them while nothing else runs.

const (
	MaxUnopened = maxUnopened
	MaxResident = maxResident
)

func (rc *Receiver) Take(room pluginapi.Room) (pluginapi.Batch, bool, error) { return rc.poll(room) }

// OnDisk counts the queued messages whose packet is not in memory.
func (rc *Receiver) OnDisk() (n int) {
	for _, it := range rc.box.items {
		if it.spilled != nil && it.publish == nil {
			n++
		}
	}
	return n
}

// Files returns the number and total size of the files for spilled messages.
func (in *Intake) Files() (n int, size int64) {
	size, _ = in.store.usage()
	return len(in.store.segments), size
}

// Spooled counts the messages in the backlog's file.
func (in *Intake) Spooled() int { return int(in.backlog.spool.count) }

type State struct {
	Entries, Flight, Volatile int
	Bytes                     int64
}

func (in *Intake) State() State {
	return State{len(in.ids), in.flight, in.volatile.messages, in.volatile.bytes}
}

type Counters struct{ Dropped, LeftOver, Strays, Expired, Unread uint64 }

func (in *Intake) Counters() Counters {
	e := &in.warnings.events
	return Counters{e[dropped].total, e[unmatched].total, e[stray].total, e[expired].total, in.warnings.unread}
}

// CheckTotals recomputes the running totals. It describes the first mismatch, or returns "".
func (in *Intake) CheckTotals() string {
	var volatile usage
	var excess int64
	holders := map[*blob]int32{}
	for b := range in.inboxes {
		var recount inbox
		for _, it := range b.items {
			recount.push(it)
			holders[it.spilled]++
			if it.volatile {
				volatile.messages++
				volatile.bytes += int64(it.size)
			} else if it.excess {
				excess += it.memory()
			}
			if it.handle.queued() && !slices.Contains(it.handle.entry.handles, it.handle) {
				return "a handle is missing from its entry"
			}
		}
		if recount.volatile != b.volatile {
			return "an inbox has wrong totals"
		}
	}
	for _, seg := range in.store.segments {
		for _, b := range seg.blobs {
			if b.holders.Load() != holders[b] {
				return "a blob's holders are miscounted"
			}
		}
	}
	flight, followers := 0, 0
	for _, e := range in.ids {
		if e.link == in.number {
			flight++
		}
		flight, followers = flight+len(e.followers), followers+len(e.followers)
	}
	if followers != in.followers {
		return "the followers are miscounted"
	}
	if volatile != in.volatile || excess != in.excess || in.live != nil && flight != in.flight {
		return fmt.Sprint("got ", in.volatile, in.excess, in.flight, ", want ", volatile, excess, flight)
	}
	return ""
}
