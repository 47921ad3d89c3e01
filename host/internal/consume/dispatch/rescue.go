// SPDX-License-Identifier: Apache-2.0

package dispatch

import (
	"slices"
	"time"

	"github.com/longshore-go/longshore/host/internal/consume/settlement"
	"github.com/longshore-go/longshore/host/internal/pluginio/stream"
	"github.com/longshore-go/longshore/internal/base/monitor"
)

// A rescue stores a queued delivery in the journal, because its source might lose messages otherwise. The delivery
// is near the source's delivery limit or follows an overrun of its ack timeout, is part of a pile for the spool, or
// shutdown has no more time to run it.
//
// Rescues have a goroutine of their own, because every worker may be in a handler that hangs.

// rescuer is the state of that goroutine.
type rescuer struct {
	wake chan struct{} // nil until the goroutine starts
	// busy stops the workers, so that none starts a rescued job or overtakes one on its way to the journal.
	busy bool
	// pending means that some job may still wait for its rescue.
	pending bool
	// all means that every job that the source would not redeliver is rescued.
	all bool
}

// RescueAll starts no more handlers, and stores the deliveries that the source would not redeliver. It does
// nothing without a journal.
func (d *Dispatcher) RescueAll() {
	if !d.rescuer.all && d.executor.CanStore() {
		d.rescuer.all = true
		d.startRescues()
		d.UpdateCredit()
	}
}

// Requeue implements settlement.Dispatcher.
func (d *Dispatcher) Requeue(item *stream.Item, key string, ownsKey bool) {
	// Take a reference even for an owned key, because the item's former job still points to that key.
	d.queue.arrived.push(job{item: item, key: keyFor(&d.queue, key), ownsKey: ownsKey})
}

// markRescues marks the jobs that are near the source's delivery limit, and all earlier jobs with the same
// keys. decoded is a job that is about to join a batch.
func (d *Dispatcher) markRescues(decoded ...job) {
	each := func(visit func(job)) {
		d.queue.each(visit)
		for z := range d.snoozed {
			visit(z.job)
		}
		if d.gathering != nil {
			for _, m := range d.gathering.members {
				visit(m.job)
			}
		}
		for _, j := range decoded {
			visit(j)
		}
	}
	newest := make(map[*key]uint64)
	each(func(j job) {
		j.item.Rescued = j.item.Rescued || d.executor.NeedsRescue(j.item)
		if d.needsRescue(j) {
			d.startRescues()
		}
		if j.item.Rescued && j.key != nil {
			newest[j.key] = max(newest[j.key], j.item.ID)
		}
	})
	each(func(j job) {
		if j.item.Origin == stream.FromPlugin && j.item.ID < newest[j.key] {
			j.item.Rescued = true
		}
	})
}

func (d *Dispatcher) needsRescue(j job) bool {
	return j.item.Rescued || d.rescuer.all && !j.item.Returns()
}

func (d *Dispatcher) startRescues() {
	r := &d.rescuer
	if d.closed() {
		return
	}
	if r.wake == nil {
		r.wake = make(chan struct{}, 1)
		d.workers.goroutines.Go(d.runRescues)
	}
	r.busy, r.pending = true, true
	monitor.Signal(r.wake)
}

// wakeRescuer reports that a job may have been queued, or a key freed.
func (d *Dispatcher) wakeRescuer() {
	if r := &d.rescuer; r.pending || r.all {
		monitor.Signal(r.wake)
	}
}

func (d *Dispatcher) runRescues() {
	for {
		select {
		case <-d.rescuer.wake:
		case <-d.workers.closed:
			return
		}
		for taken := d.takeRescues(); len(taken) > 0; taken = d.takeRescues() {
			for _, s := range taken {
				if s.Divert(time.Time{}) {
					d.executor.Put(s)
				}
			}
		}
	}
}

// takeRescues removes the jobs that can be stored now, and returns their settlements in arrival order. The
// caller does not hold the lock.
func (d *Dispatcher) takeRescues() []*settlement.Settlement {
	d.mu.Lock()
	defer d.mu.Unlock()
	var items []*stream.Item
	if !d.Held().Has(Rescues) {
		items = d.removeRescues()
	}
	if len(items) == 0 && d.rescuer.busy {
		d.rescuer.busy = false
		d.updateSpoolWait()
		d.watchPile()
		d.Wake()
	}
	d.rescuer.busy = len(items) > 0
	slices.SortFunc(items, stream.ByArrival)
	taken := make([]*settlement.Settlement, len(items))
	for i, item := range items {
		item.Rescued = true
		taken[i] = d.executor.Get()
		taken[i].Begin(item)
		taken[i].Key = item.OrderKey
	}
	return taken
}

// removeRescues removes the jobs that need a rescue and follow no running job, and returns their items.
func (d *Dispatcher) removeRescues() (items []*stream.Item) {
	d.rescuer.pending = false
	remove := func(j job) bool {
		if !d.needsRescue(j) {
			return false
		}
		if !d.discard(j) {
			j.item.Started = j.item.Started || j.wasSeen()
			items = append(items, j.item)
		}
		return true
	}
	d.sweeping = true
	// Free the keys of queued owners first. Otherwise the scan could skip one job of a key, and take the next.
	d.sweepSnoozed(func(j job) bool { return j.ownsKey && remove(j) })
	d.queue.removeFunc(func(j job) bool { return j.ownsKey && remove(j) })
	removeUnblocked := func(j job) bool {
		if d.followsRunning(j) {
			d.rescuer.pending = d.rescuer.pending || j.item.Rescued
			return false
		}
		return remove(j)
	}
	d.sweepSnoozed(removeUnblocked)
	d.queue.removeFunc(removeUnblocked)
	if d.gathering != nil {
		d.gathering.removeFunc(remove)
	}
	d.sweeping = false
	return items
}

// followsRunning reports whether a job must wait for an earlier one of its key, which may yet be stored.
// Without KeepOrder that one would go first anyway, because it has started.
func (d *Dispatcher) followsRunning(j job) bool {
	k := j.key
	return d.c.KeepOrder && k != nil && k.owner != nil && (!k.ownerIsStored || k.diverting)
}
