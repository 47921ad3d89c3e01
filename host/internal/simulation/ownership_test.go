// SPDX-License-Identifier: Apache-2.0

package simulation

import (
	"fmt"
	"time"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/internal/memory"
	"github.com/longshore-go/longshore/internal/testkit/history"
)

// maxLatency is the longest time that a frame takes between a plugin and the broker.
const maxLatency = 5 * time.Millisecond

// ownership follows the partitions of a group, and checks handler starts and journal writes
// against them.
// world.mu guards its fields.
type ownership struct {
	w           *world
	places      map[string]place // by message
	partitions  map[string]*tenure
	interrupted bool // the host has cancelled a handler
}

type place struct {
	partition string
	offset    int
}

// tenure is the time in which one process owns a partition.
type tenure struct {
	owner     string
	highest   int           // the highest offset that the owner may have started
	revokedAt time.Duration // zero until the broker asks for a handover
}

func newOwnership(w *world) *ownership {
	o := &ownership{w: w, places: map[string]place{}, partitions: map[string]*tenure{}}
	for i, m := range w.messages {
		o.places[m.name()] = place{m.partition, i}
	}
	return o
}

func (o *ownership) change(c memory.GroupChange) {
	o.w.mu.Lock()
	defer o.w.mu.Unlock()
	o.w.record(history.Event{Kind: history.Note, Process: c.Member, Text: fmt.Sprintf("partition %s %s", c.Partition, c.Step)})
	switch c.Step {
	case memory.Assigned:
		o.partitions[c.Partition] = &tenure{owner: c.Member, highest: -1}
	case memory.Revoked:
		o.partitions[c.Partition].revokedAt = o.w.now()
	default:
		delete(o.partitions, c.Partition)
	}
}

// checkStart checks the start of a handler. A message from the journal can run anywhere, and a
// copy has a partition of its own.
func (o *ownership) checkStart(p *process, name string) {
	w, at := o.w, o.places[name]
	fromPartition := w.source().group && !w.stored[name] && (w.runs[name] == 1 || w.Order == "keep")
	t := o.partitions[at.partition]
	if t == nil || t.owner != p.name {
		if fromPartition && w.keepsOrder() {
			w.fail(name, fmt.Sprintf("%s started %s without owning partition %s", p.name, name, at.partition))
		}
		return
	}
	if fromPartition && o.isHandingOver(t) && at.offset > t.highest {
		w.fail(name, fmt.Sprintf("%s started %s during the handover of partition %s", p.name, name, at.partition))
	}
	t.highest = max(t.highest, at.offset)
}

// checkStore checks that a message enters a shared journal only from the owner of its partition.
func (o *ownership) checkStore(process, name string) {
	w, partition := o.w, o.places[name].partition
	if !w.source().group || !w.keepsOrder() || w.Journal != "shared" {
		return
	}
	if t := o.partitions[partition]; t == nil || t.owner != process {
		w.fail(name, fmt.Sprintf("%s stored %s without owning partition %s", process, name, partition))
	}
}

// isHandingOver reports whether the owner must know of a handover, and every message that it had
// begun by then must have reached a handler. Journal calls can lie between: for a crash mark, for
// the inbox, or to store a message behind a failed one.
func (o *ownership) isHandingOver(t *tenure) bool {
	w := o.w
	known := t.revokedAt + 2*maxLatency + 3*w.load.JournalLatency
	return t.revokedAt > 0 && w.now() > known && w.isCalm() && !w.Inbox && w.load.Failures == 0
}

// mayDuplicate reports whether a message may end twice. Handovers alone cause no duplicates,
// unless a cumulative ack has to stop at an unfinished message.
func (o *ownership) mayDuplicate() bool {
	w := o.w
	waits := w.load.Snoozes > 0 || (w.load.Failures > 0 || w.load.LongDelay != "") && w.Journal == "none"
	// A dead letter without a receipt is published again, and a group's late member takes over waiting messages.
	waitsInPlace := w.hasOnly(destinationFaults...) && !w.breaks(deadQueue) && !w.cannotWait() && (!w.source().group || w.Replicas == 1)
	return !w.isCalm() && !waitsInPlace || w.mayTimeOut() || o.interrupted || waits && w.source().Ack == core.AckCumulative
}
