// SPDX-License-Identifier: Apache-2.0

package dispatch

// This file returns the deliveries that this replica will not start soon.

// ReturnUnstarted implements stream.Sink, so that a paused or slow replica does not keep messages
// from idle ones. A job stays if a later message could overtake it.
func (d *Dispatcher) ReturnUnstarted() {
	if !d.running() || d.auto.Max == 0 && !d.Held().Has(Keeping) { // with a fixed window, the returned messages would be fetched again at once
		return
	}
	// If no delivery is in transit and all jobs go back, the source redelivers them in the same order.
	all := d.executor.Source.Quiet()
	overstaying := make(map[*key]bool)
	d.queue.each(func(j job) {
		all = all && !d.isSpareProbe(j)
		if isUnstarted(j) && !d.isSpareProbe(j) && j.item.Overstays() {
			overstaying[j.key] = true
		}
	})
	returns := func(j job) bool {
		switch {
		case !isUnstarted(j):
			return false
		case j.hasLockedKey(): // return a key's jobs only together, and only while none of them runs
			return j.key.owner == nil && overstaying[j.key]
		case d.isUnordered(j):
			return j.item.Overstays() && !d.isSpareProbe(j)
		}
		return all
	}
	returned := d.refundQueued(returns)
	if returned == 0 {
		return
	}
	if all {
		d.executor.Source.AwaitRefunds()
	}
	d.stopPrefetching()
	d.mu.After(func() {
		d.executor.Sender.Log.Info("unstarted messages went back to the broker, at no cost in attempts", "count", returned)
	})
}

// returnOutlasting refunds the jobs whose handler has outlasted a handover, and has now returned. The source
// would refuse their acks. The queued jobs of their keys go back too, or they would overtake the second run.
// The caller does not hold the lock.
func (d *Dispatcher) returnOutlasting(jobs ...job) {
	d.mu.Lock()
	defer d.mu.Unlock()
	keys := make(map[*key]bool)
	for _, j := range jobs {
		if j.item.Outlasts() {
			j.item.RefundOutlasting()
			keys[j.key] = true
		}
	}
	if len(keys) > 0 {
		d.refundQueued(func(j job) bool { return keys[j.key] && isUnstarted(j) })
		d.executor.Source.AwaitRefunds()
	}
}

// refundQueued returns the matching jobs to the source, and reports how many there were.
func (d *Dispatcher) refundQueued(returns func(job) bool) (returned int) {
	d.sweeping = true
	d.queue.removeFunc(func(j job) bool {
		if !returns(j) {
			return false
		}
		j.item.Refund()
		d.executor.Discard(j.item, 0, false)
		returned++
		return true
	})
	d.sweeping = false
	return returned
}

// isUnstarted reports whether no handler has seen a job, and the source would not count its return as a delivery.
func isUnstarted(j job) bool { return j.item.Refundable() && !j.wasSeen() }

func (j job) wasSeen() bool { return j.extra != nil && j.extra.seen }

// isUnordered reports whether a job has no order to keep.
func (d *Dispatcher) isUnordered(j job) bool { return j.key == nil && d.c.Workers > 1 }

// hasLockedKey reports whether the source delivers no other message of the job's key to another replica.
func (j job) hasLockedKey() bool { return j.key != nil && j.item.LocksKey(j.key.name) }
