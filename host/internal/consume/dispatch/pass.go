// SPDX-License-Identifier: Apache-2.0

package dispatch

import (
	"slices"

	"github.com/longshore-go/longshore/host/internal/pluginio/stream"
)

// Under Config.KeepOrder, a stored retry can own its key for a whole outage. New messages of that key cannot
// wait so long if their source drops messages when full, or has a fixed ack timeout. They "pass" the retry
// instead: one at a time, they are stored in the journal without running. That keeps their order, because
// the journal puts them after the retry.
//
// Without a journal, each ack timeout uses up one delivery of every message that waits for a key. If the
// message that owns the key nears the source's delivery limit, it is republished to its queue, and the waiting
// messages follow in order. Otherwise the owner may keep the key for longer than they can wait, so those near
// the limit pass it and are republished.

// passing holds a key's state for diverting its waiting jobs while another job owns the key.
type passing struct {
	ownerIsStored bool
	ownerCanStay  bool // the owner is not near the source's delivery limit
	// offered means that the key is in queue.passable, or that a worker is diverting one of its
	// jobs. While set, it counts as one reference in key.refs.
	offered bool
	sharers int // diverted jobs that have not yet released the key
}

// nextToPass returns the index in k.backlog.items of the job to divert while the key is owned, or -1.
func (q *queue) nextToPass(k *key) int {
	switch {
	case k.ownerIsStored:
		i := k.firstInBacklog(func(j job) bool { return j.item.Origin == stream.FromPlugin })
		if i >= 0 && (q.newFirst || stream.AckTimeout(k.backlog.items[i].item.Caps) > 0) {
			return i
		}
	case k.ownerCanStay && q.sawNearLimit:
		return k.firstInBacklog(func(j job) bool { return j.nearLimit })
	}
	return -1
}

// firstInBacklog returns the index in k.backlog.items of the first job that matches, or -1.
func (k *key) firstInBacklog(match func(job) bool) int {
	i := slices.IndexFunc(k.backlog.items[k.backlog.head:], match)
	if i < 0 {
		return -1
	}
	return k.backlog.head + i
}

// offer queues a key for popPassing, if one of its waiting jobs must be diverted.
func (q *queue) offer(k *key) {
	if !k.offered && q.nextToPass(k) >= 0 {
		k.offered = true
		k.refs++
		q.passable.push(k)
	}
}

// popPassing returns a job to divert while its key is owned. The key's next job waits until release is called.
func (q *queue) popPassing(o *ownedKeys) (job, bool) {
	for q.passable.len() > 0 {
		k := q.passable.pop()
		i := q.nextToPass(k)
		if i < 0 {
			q.endOffer(k)
			continue
		}
		j := k.backlog.items[i]
		j.diverted = true
		k.backlog.items = slices.Delete(k.backlog.items, i, i+1)
		q.backlog--
		k.refs--
		k.sharers++
		o.passed = k
		return j, true
	}
	return job{}, false
}

func (q *queue) endOffer(k *key) {
	k.offered = false
	q.offer(k)
	q.unref(k)
}
