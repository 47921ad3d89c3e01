// SPDX-License-Identifier: Apache-2.0

package dispatch

import "github.com/longshore-go/longshore/host/internal/consume/settlement"

// Stored publishes need no handler, so they do not wait for a worker. They have a goroutine of their own,
// which sends them in the order of their claims.

// sender is the state of that goroutine.
type sender struct {
	started []*settlement.Settlement // the deliveries that it has yet to send
	running bool
}

// onlySends reports whether a job is for the sender. A follower is not, because its key's earlier
// entries may still be queued for a worker.
func (j job) onlySends() bool { return j.item.Handled() && !j.item.Local.Follower }

// startSends passes the queued stored publishes to the sender, unless a hold stops that. The sender does not
// take them itself, because a worker could renew a hold first, as by using the rate limit's next permit.
func (d *Dispatcher) startSends() {
	if d.queue.sends.len() == 0 || d.Held().Has(Starts) {
		return
	}
	for d.queue.sends.len() > 0 {
		j, s := d.queue.sends.pop(), d.executor.Get()
		s.Begin(j.item)
		s.Key, s.OwnsKey = j.item.OrderKey, j.ownsKey
		d.sender.started = append(d.sender.started, s)
	}
	if !d.sender.running {
		d.sender.running = true
		d.workers.goroutines.Go(d.runSends)
	}
}

func (d *Dispatcher) runSends() {
	for started := d.takeSends(); len(started) > 0; started = d.takeSends() {
		for _, s := range started {
			s.SendStored()
		}
	}
}

// takeSends returns the sender's next deliveries. If there are none, the sender must end. The caller does not
// hold the lock.
func (d *Dispatcher) takeSends() []*settlement.Settlement {
	d.mu.Lock()
	defer d.mu.Unlock()
	started := d.sender.started
	d.sender = sender{running: len(started) > 0}
	return started
}
