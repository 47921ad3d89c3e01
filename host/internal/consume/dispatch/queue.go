// SPDX-License-Identifier: Apache-2.0

package dispatch

import (
	"slices"
	"strings"
	"time"

	"github.com/longshore-go/longshore/host/internal/pluginio/stream"
	"github.com/longshore-go/longshore/host/internal/store/local"
)

// Idle keys are kept, within these bounds, so that a recurring key allocates nothing.
const (
	maxIdleKeys    = 256
	maxIdleKeySize = 128
)

// job is a delivery that is waiting for a handler.
type job struct {
	item  *stream.Item
	key   *key      // the job's ordering key, or nil
	extra *jobExtra // rarely needed state; nil for most jobs
	// lookup, if set, asks a shared journal whether the key is blocked. The job waits for the answer.
	lookup *local.Lookup
	// ownsKey means that the job has run before and kept its key, under Config.KeepOrder.
	ownsKey bool
	// diverted means that the job is stored or republished without running: to wait for an earlier job of its
	// key, for a move between brokers, or for a rescue.
	diverted bool
	moved    bool
	// nearLimit means that a few more ack timeouts would make the source discard the message.
	nearLimit bool
	// probesUnacked means that the job is a probe of the circuit breaker, and stays unacked if it fails.
	probesUnacked bool
	// fetchedToProbe means that the job arrived while the circuit was not closed.
	fetchedToProbe bool
	// inCatchUp means that the job arrived while new messages waited for a backlog, or comes from the spool; see precedence.go.
	inCatchUp bool
	// behindCatchUp means that the job has joined its key's backlog behind such a job.
	behindCatchUp bool
}

type jobExtra struct {
	keyErr     error
	snoozes    int
	snoozedFor time.Duration
	due        time.Time // when the job's latest snooze ends
	seen       bool      // a handler has snoozed the job, or was cancelled while running it
}

// key is an ordering key. The credit window bounds the number in use.
type key struct {
	name    string
	refs    int        // counts queued and snoozed jobs, plus one while the key is owned or in queue.freed
	owner   *ownedKeys // the key set that holds this key; nil if the key is free
	backlog fifo[job]  // jobs that wait for the owner to release the key
	freed   bool       // the key is in queue.freed
	wait    keyWait
	passing
}

// keyWait tracks how long a key's backlog has waited for its current owner.
type keyWait struct {
	since time.Time // the arrival time of the first job that waited for this owner
	long  bool
}

// pushBacklog queues a job behind the key's owner. If the owner is known to be stuck, the job counts as
// waiting at once. Otherwise it would delay other keys for another stream.StuckAfter.
func (k *key) pushBacklog(j job) {
	j.behindCatchUp = k.backlog.len() > 0 && k.backlog.first().inCatchUp
	k.backlog.push(j)
	switch {
	case k.wait.long:
		j.item.MarkWaiting()
	case k.wait.since.IsZero():
		k.wait.since = j.item.Received
	case j.item.Received.Sub(k.wait.since) >= stream.StuckAfter:
		k.markWaiting()
	}
}

// markWaiting calls stream.Item.MarkWaiting for the jobs in the backlog, and for those that join it
// before the key is freed.
func (k *key) markWaiting() {
	k.wait.long = true
	for _, j := range k.backlog.items[k.backlog.head:] {
		j.item.MarkWaiting()
	}
}

// ownedKeys are the keys of the delivery or batch that a worker is running.
type ownedKeys struct {
	keys   []*key
	passed *key // the key of a job from popPassing
	hung   bool // the handler has been logged as slow
}

// hasBacklog reports whether jobs wait for the most recently acquired key. A batch must take those jobs first.
func (o *ownedKeys) hasBacklog() bool {
	return len(o.keys) > 0 && o.keys[len(o.keys)-1].backlog.len() > 0
}

// queue hands out jobs in arrival order, skipping those whose key has another owner. Due
// retries take turns with new arrivals.
type queue struct {
	// newFirst means that the source drops messages when it is full. New arrivals then usually go first, because
	// stored retries and replays are safe in the journal. Replays are then queued with the due retries.
	newFirst bool
	// newUntil extends the turn of new arrivals after a slow retry, such as one that crashes its worker's process.
	// Counting messages alone would give such retries nearly all the time.
	newUntil time.Time
	// followsBacklog, if set, reports whether a new arrival must wait for the journal's backlog; see precedence.go.
	followsBacklog func(job) bool
	// followsSpool means that the journal has spooled messages that are older than those in q.arrived.
	followsSpool bool
	// sawNearLimit means that some job has had nearLimit set. Until then, no backlog is searched for one.
	sawNearLimit bool
	// yields, if set, reports whether a due retry lets all new arrivals go first.
	yields func(job) bool

	arrived  fifo[job]
	spooled  fifo[job] // new arrivals that have waited in the journal
	due      fifo[job]
	sends    fifo[job]  // stored publishes, which need no worker
	setAside fifo[job]  // replayed dead letters that wait for a move to end
	newTurns int        // new arrivals taken since the last due retry
	stored   int        // the number of stored retries in q.due
	replayed int        // the number of replayed dead letters in q.due
	pinned   ownedKeys  // owns the keys that stay locked after their worker has finished
	freed    fifo[*key] // released keys with a backlog
	passable fifo[*key] // owned keys that have a waiting job to divert
	keys     map[string]*key
	idleKeys int
	backlog  int // the number of jobs in all the keys' backlogs
}

func (q *queue) len() int {
	return q.arrived.len() + q.spooled.len() + q.due.len() + q.sends.len() + q.setAside.len() + q.backlog
}

// ready reports whether pop may find a job.
func (q *queue) ready() bool {
	return q.hasArrival() || q.hasRetry() || q.freed.len() > 0 || q.passable.len() > 0
}

// pushDue queues a retry.
func (q *queue) pushDue(j job) {
	q.due.push(j)
	q.countDue(j, 1)
}

// pushSend queues stored publishes. The job takes its key at once, so that no worker starts a later job of that
// key. If the key is in use, the job waits for it, and then for a worker.
func (q *queue) pushSend(j job) {
	switch k := j.key; {
	case k == nil:
	case k.owner == nil && !k.freed:
		k.owner, k.ownerIsStored, j.ownsKey = &q.pinned, true, true
	default:
		k.pushBacklog(j)
		q.backlog++
		return
	}
	q.sends.push(j)
}

// pushFirst queues a job that a worker has just taken, ahead of the jobs that must follow it.
func (q *queue) pushFirst(j job) {
	switch {
	case j.item.Origin != stream.FromPlugin:
		q.pushDue(j)
	case j.key != nil && !j.ownsKey: // the key is not yet free
		j.key.backlog.pushFirst(j)
		q.backlog++
	default:
		q.arrived.pushFirst(j)
	}
}

// disown is pushFirst for a job that also gives up its key, as if it had never been taken.
func (q *queue) disown(j job) {
	j.ownsKey = false
	j.key.refs++
	q.pushFirst(j)
	q.free(j.key)
}

func (q *queue) countDue(j job, change int) {
	switch j.item.Origin {
	case stream.FromPlugin:
	case stream.FromStoredRetry:
		q.stored += change
	default:
		q.replayed += change
	}
}

// storedInBacklogs counts the stored retries that wait for their key. It omits those that wait for a hung handler
// or with jobs that new ones must follow, because counting them would stop the retries of all other keys from being claimed.
func (q *queue) storedInBacklogs() (n int) {
	if q.backlog == 0 {
		return 0
	}
	for _, k := range q.keys {
		if k.owner != nil && k.owner.hung {
			continue
		}
		for _, j := range k.backlog.items[k.backlog.head:] {
			if j.item.Origin == stream.FromStoredRetry && !j.inCatchUp && !j.behindCatchUp {
				n++
			}
		}
	}
	return n
}

// pop returns the next job for a worker, and adds the job's key to o.
func (q *queue) pop(o *ownedKeys) (job, bool) {
	if q.passable.len() > 0 {
		if j, ok := q.popPassing(o); ok {
			return j, true
		}
	}
	for !o.hasBacklog() && q.freed.len() > 0 {
		k := q.freed.pop()
		k.freed = false
		if k.backlog.len() > 0 {
			k.owner, o.keys = o, append(o.keys, k)
		} else {
			q.unref(k) // all the jobs that waited for this key have been removed
		}
	}
	if o.hasBacklog() {
		k := o.keys[len(o.keys)-1]
		q.backlog--
		k.refs--
		return k.backlog.pop(), true
	}
	for q.hasArrival() || q.hasRetry() {
		j := q.next()
		switch k := j.key; {
		case k == nil, j.ownsKey:
		case k.owner == nil:
			k.owner, o.keys = o, append(o.keys, k) // the worker takes over the job's reference to the key
		case k.owner == o:
			k.refs--
		default:
			k.pushBacklog(j)
			q.backlog++
			q.offer(k)
			continue
		}
		return j, true
	}
	return q.popPassing(o)
}

// release frees a worker's keys.
func (q *queue) release(o *ownedKeys) {
	if o.passed != nil {
		o.passed.diverting = false
		q.endOffer(o.passed)
		o.passed = nil
	}
	for i, k := range o.keys {
		q.free(k)
		o.keys[i] = nil
	}
	o.keys, o.hung = o.keys[:0], false
}

// pin transfers a worker's keys to q.pinned, where they stay locked until q.free is called.
func (q *queue) pin(o *ownedKeys) {
	for i, k := range o.keys {
		k.owner, o.keys[i] = &q.pinned, nil
	}
	o.keys = o.keys[:0]
}

func (q *queue) free(k *key) {
	if k.sharers > 0 { // diverted jobs still use the key, and the last user frees it
		k.sharers--
		return
	}
	k.owner, k.ownerIsStored, k.ownerCanStay, k.wait = nil, false, false, keyWait{}
	if k.backlog.len() > 0 {
		k.freed = true
		q.freed.push(k)
	} else {
		q.unref(k)
	}
}

// drop gives up the key of a job that will not run.
func (q *queue) drop(j job) {
	if j.ownsKey {
		q.free(j.key)
	} else {
		q.unref(j.key)
	}
}

// each calls visit for every job, in no fixed order.
func (q *queue) each(visit func(job)) {
	q.removeFunc(func(j job) bool {
		visit(j)
		return false
	})
}

func (q *queue) removeFunc(match func(job) bool) {
	remove := func(j job) bool {
		if !match(j) {
			return false
		}
		q.drop(j)
		return true
	}
	q.arrived.removeFunc(remove)
	q.spooled.removeFunc(remove)
	q.sends.removeFunc(remove)
	q.setAside.removeFunc(remove)
	q.due.removeFunc(func(j job) bool {
		q.countDue(j, -1) // count first, because removing the job recycles its item
		removed := remove(j)
		if !removed {
			q.countDue(j, 1)
		}
		return removed
	})
	q.removeFromBacklogs(remove)
}

// removeFromBacklogs removes the matching jobs from the keys' backlogs. The jobs keep their references to the keys.
func (q *queue) removeFromBacklogs(match func(job) bool) {
	if q.backlog == 0 {
		return
	}
	q.backlog = 0
	for _, k := range q.keys {
		k.backlog.removeFunc(match)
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
	k.refs--
	switch {
	case k.refs > 0:
	case q.idleKeys < maxIdleKeys && len(k.name) <= maxIdleKeySize:
		q.idleKeys++
	default:
		delete(q.keys, k.name)
	}
}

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
	offered   bool
	diverting bool // a worker is diverting one of its jobs
	sharers   int  // diverted jobs that have not yet released the key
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
		o.passed, k.diverting = k, true
		return j, true
	}
	return job{}, false
}

func (q *queue) endOffer(k *key) {
	k.offered = false
	q.offer(k)
	q.unref(k)
}

// fifo is a queue that reuses its memory.
type fifo[T any] struct {
	items []T
	head  int
}

func (q *fifo[T]) len() int { return len(q.items) - q.head }

func (q *fifo[T]) push(v T) {
	if len(q.items) == cap(q.items) && q.head > len(q.items)/2 {
		q.compact()
	}
	q.items = append(q.items, v)
}

func (q *fifo[T]) pushFirst(v ...T) { q.items = slices.Insert(q.items, q.head, v...) }

func (q *fifo[T]) first() *T { return &q.items[q.head] }

func (q *fifo[T]) pop() T {
	var zero T
	v := q.items[q.head]
	q.items[q.head] = zero
	q.head++
	if q.head == len(q.items) {
		q.items, q.head = q.items[:0], 0
	}
	return v
}

// removeFunc calls match once for each item, in order, and removes the matches.
func (q *fifo[T]) removeFunc(match func(T) bool) {
	q.compact()
	q.items = slices.DeleteFunc(q.items, match)
}

func (q *fifo[T]) compact() { q.items, q.head = slices.Delete(q.items, 0, q.head), 0 }
