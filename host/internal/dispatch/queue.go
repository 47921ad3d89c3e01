// SPDX-License-Identifier: Apache-2.0

package dispatch

import (
	"strings"
	"time"

	"github.com/longshore-go/longshore/host/internal/stream"
)

// Idle keys are kept, within these bounds, so that a recurring key allocates nothing.
const (
	maxIdleKeys    = 256
	maxIdleKeySize = 128
)

// job is a delivery that is waiting for a handler.
type job struct {
	item  *stream.Item
	key   *key      // nil if it has none
	extra *jobExtra // nil for most jobs
}

type jobExtra struct {
	keyErr     error
	snoozes    int
	snoozedFor time.Duration
}

func (j job) snoozes() int {
	if j.extra == nil {
		return 0
	}
	return j.extra.snoozes
}

// key is an ordering key. The credit window bounds the number in use.
type key struct {
	name    string
	refs    int       // jobs that are queued or snoozed, plus one while held or in queue.freed
	holder  *heldKeys // nil if no worker has it
	backlog fifo[job] // jobs that came up while it was held
}

// heldKeys are the keys of the delivery or batch that a worker is running.
type heldKeys struct{ keys []*key }

// hasBacklog reports whether the newest key has jobs, which a batch must take first.
func (h *heldKeys) hasBacklog() bool {
	return len(h.keys) > 0 && h.keys[len(h.keys)-1].backlog.len() > 0
}

// queue hands out jobs in arrival order, skipping those whose key another worker holds.
type queue struct {
	arrived  fifo[job]
	freed    fifo[*key] // released keys with a backlog
	keys     map[string]*key
	idleKeys int
	backlog  int // jobs in the keys' backlogs
}

func (q *queue) len() int { return q.arrived.len() + q.backlog }

// ready reports whether pop may find a job.
func (q *queue) ready() bool { return q.arrived.len() > 0 || q.freed.len() > 0 }

// pop returns the next job for a worker and adds its key to the worker's.
func (q *queue) pop(h *heldKeys) (job, bool) {
	for !h.hasBacklog() && q.freed.len() > 0 {
		if k := q.freed.pop(); k.backlog.len() > 0 {
			k.holder, h.keys = h, append(h.keys, k)
		} else {
			q.unref(k) // its jobs were removed
		}
	}
	if h.hasBacklog() {
		k := h.keys[len(h.keys)-1]
		q.backlog--
		k.refs--
		return k.backlog.pop(), true
	}
	for q.arrived.len() > 0 {
		j := q.arrived.pop()
		switch k := j.key; {
		case k == nil:
		case k.holder == nil:
			k.holder, h.keys = h, append(h.keys, k) // takes over the job's reference
		case k.holder == h:
			k.refs--
		default:
			k.backlog.push(j)
			q.backlog++
			continue
		}
		return j, true
	}
	return job{}, false
}

// release frees a worker's keys.
func (q *queue) release(h *heldKeys) {
	for i, k := range h.keys {
		if k.holder, h.keys[i] = nil, nil; k.backlog.len() > 0 {
			q.freed.push(k)
		} else {
			q.unref(k)
		}
	}
	h.keys = h.keys[:0]
}

func (q *queue) removeFunc(match func(job) bool) {
	remove := func(j job) bool {
		if !match(j) {
			return false
		}
		q.unref(j.key)
		return true
	}
	q.arrived.removeFunc(remove)
	if q.backlog == 0 {
		return
	}
	q.backlog = 0
	for _, k := range q.keys {
		k.backlog.removeFunc(remove)
		q.backlog += k.backlog.len()
	}
}

// keyFor returns a new reference to a key, or nil for an empty name. The name may point
// into a frame.
func keyFor[S string | []byte](q *queue, name S) *key {
	if len(name) == 0 {
		return nil
	}
	k := q.keys[string(name)]
	if k == nil {
		if q.keys == nil {
			q.keys = make(map[string]*key)
		}
		k = &key{name: strings.Clone(string(name))}
		q.keys[k.name] = k
	} else if k.refs == 0 {
		q.idleKeys--
	}
	k.refs++
	return k
}

func (q *queue) unref(k *key) {
	if k == nil {
		return
	}
	switch k.refs--; {
	case k.refs > 0:
	case q.idleKeys < maxIdleKeys && len(k.name) <= maxIdleKeySize:
		q.idleKeys++
	default:
		delete(q.keys, k.name)
	}
}
