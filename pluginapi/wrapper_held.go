// SPDX-License-Identifier: Apache-2.0

package pluginapi

import (
	"container/heap"
	"context"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/internal/base/monitor"
)

// DefaultMaxHeld is the default number of delayed requeues that [Held] accepts at a
// time.
const DefaultMaxHeld = 10_000

// HeldCapabilities returns the capabilities that c becomes under [Held], for use in
// Inspect. An immediate requeue becomes a delayed one, limited by the source's ack
// timeout, MaxHold.
func HeldCapabilities(c core.Capabilities) core.Capabilities {
	if c.Requeue == core.RequeueNow {
		c.Requeue, c.MaxDelay = core.RequeueDelayed, c.MaxHold
	}
	return c
}

// Held adds delayed requeues to a subscription that can only requeue immediately. A
// delayed delivery stays unacked at the source until it is due. Deliveries are requeued
// in order of due time.
//
// sub must report the source's own profiles. RequeueNow becomes RequeueDelayed, and
// profiles without requeue are unchanged. A profile that already has RequeueDelayed
// makes the subscription fail to open.
//
// While fewer than maxHeld deliveries are waiting, a requeue is accepted at once, which
// frees its place in the window. Further requeues also wait for their delay, but keep
// their place in the window until the number falls below maxHeld. A maxHeld of 0 means
// [DefaultMaxHeld]. If sub implements [Holder], it is notified of held deliveries.
//
// Close requeues nothing. As after a crash, the source's Unsettled capability decides
// what happens to held deliveries. A [Finisher] receives their handles.
//
// # Caveats
//
// Handles must be comparable. Held must be the outermost wrapper, or the SDK will not
// recognize it.
func Held(sub Subscription, maxHeld int) Subscription {
	if maxHeld <= 0 {
		maxHeld = DefaultMaxHeld
	}
	return &held{
		source: sub, limit: maxHeld, sourceFeatures: featuresOf(sub),
		sourceLock: make(chan struct{}, 1),
		dueChanged: make(chan struct{}, 1),
		scopes:     make(map[any]string), delayedProfile: -1,
	}
}

// held is the Subscription that Held returns. It keeps delayed requeues in a heap, and
// a goroutine sends them to the source when they are due.
type held struct {
	source         Subscription
	sourceFeatures features
	limit          int

	sourceLock chan struct{} // serializes Settle, Hold, Release and AckLate on the source
	dueChanged chan struct{} // wakes the requeue goroutine after the heap changes
	windowFull atomic.Bool   // the latest Receive had no room

	mu             sync.Mutex
	delayedProfile int // index of the first source profile with RequeueDelayed; -1 if none
	heap           dueHeap
	acceptedCount  int            // number of heap entries whose verdict was reported as done; at most limit
	unaccepted     []*heldEntry   // entries over the limit, whose verdict has no result yet; oldest first
	scopes         map[any]string // scope of each unsettled delivery, by handle; empty scopes are omitted
	reports        []Report
	seq            uint64
	accept         func(ids []uint64)
	stop           context.CancelFunc // stops the requeue goroutine; nil until it starts
	stopped        chan struct{}
	closed         bool
	heldAtShutdown []any // handles of the deliveries whose requeue was still waiting at shutdown
}

// ReportProblem forwards to the source, so that a transport's tests can observe problems without a host.
func (h *held) ReportProblem(report func(error)) { h.sourceFeatures.reportProblem(report) }

// Stats returns the source's statistics. It sets Stall while requeues over the limit fill the window.
func (h *held) Stats() (stats Stats) {
	if source := h.sourceFeatures.stats; source != nil {
		stats = source.Stats()
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	if len(h.unaccepted) > 0 && h.windowFull.Load() {
		stats.Stall = fmt.Sprintf("new messages wait, because the limit of %d unacked retries is reached; "+
			"fix what makes the handler fail, or use local retries", h.limit)
	}
	return stats
}

func (h *held) features() features {
	f := h.sourceFeatures.passedThrough()
	f.deferrer, f.stats, f.checkWrapped = h, h, h.checkWrapped
	if h.sourceFeatures.seeker != nil {
		f.seeker = h
	}
	if h.sourceFeatures.releaser != nil {
		f.releaser = h
	}
	if h.sourceFeatures.lateAcker != nil {
		f.lateAcker = h
	}
	if h.sourceFeatures.finisher != nil {
		f.finisher = h
	}
	return f
}

func (h *held) setAcceptFunc(accept func(ids []uint64)) { h.accept = accept }

// Profiles returns the source's profiles with delayed requeues added.
func (h *held) Profiles() []core.Capabilities {
	inner := h.source.Profiles()
	out := make([]core.Capabilities, len(inner))
	delayed := -1
	for i, c := range inner {
		out[i] = HeldCapabilities(c)
		if c.Requeue == core.RequeueDelayed && delayed < 0 {
			delayed = i
		}
	}
	h.mu.Lock()
	h.delayedProfile = delayed
	h.mu.Unlock()
	return out
}

// checkWrapped returns a fault if a source profile already has delayed requeues,
// because Held could not tell whether it or the source should apply a delay. The usual
// cause is a source that reports its HeldCapabilities instead of its own.
func (h *held) checkWrapped(subject string) *core.Fault {
	h.mu.Lock()
	i := h.delayedProfile
	h.mu.Unlock()
	switch {
	case i >= 0:
		return contractFault(subject, fmt.Sprintf("profiles[%d].requeue", i), "is already delayed without Held",
			"report RequeueNow from the wrapped subscription and declare its HeldCapabilities, or remove Held")
	case h.sourceFeatures.checkWrapped != nil:
		return h.sourceFeatures.checkWrapped(subject)
	}
	return nil
}

// Receive calls the source and drops the waiting requeues of deliveries that the batch
// voids.
func (h *held) Receive(ctx context.Context, room Room) (Batch, error) {
	h.windowFull.Store(room.Messages == 0)
	b, err := h.source.Receive(ctx, room)
	h.notifyAccepted(h.trackBatch(&b))
	return b, err
}

// trackBatch drops the waiting requeues that b voids, records the scopes of its
// deliveries and appends queued reports to it. It returns the delivery ids of the
// requeues that were over the limit and are now accepted.
func (h *held) trackBatch(b *Batch) []uint64 {
	h.mu.Lock()
	defer h.mu.Unlock()
	for i := range b.Voids {
		h.removeVoided(&b.Voids[i])
	}
	for i := range b.Deliveries {
		if d := &b.Deliveries[i]; d.Scope != "" {
			h.scopes[d.Handle] = d.Scope
		}
	}
	b.Reports = append(b.Reports, h.reports...)
	h.reports = nil
	return h.acceptUpToLimit()
}

// removeVoided drops the waiting requeues and recorded scopes of the deliveries that v
// selects. The caller holds h.mu.
func (h *held) removeVoided(v *Void) {
	match, fault := voidMatcher("held subscription", v)
	if fault != nil {
		return // ignore the invalid Void; the SDK also checks it, and ends the subscription
	}
	for _, entry := range append([]*heldEntry(nil), h.heap...) {
		if match(entry.verdict.Handle, entry.scope) {
			h.remove(entry)
		}
	}
	for handle, scope := range h.scopes {
		if match(handle, scope) {
			delete(h.scopes, handle)
		}
	}
}

// remove deletes entry from the heap and from h.unaccepted. The caller holds h.mu.
func (h *held) remove(entry *heldEntry) {
	heap.Remove(&h.heap, entry.index)
	if entry.accepted {
		h.acceptedCount--
		return
	}
	for i, w := range h.unaccepted {
		if w == entry {
			h.unaccepted = append(h.unaccepted[:i], h.unaccepted[i+1:]...)
			return
		}
	}
}

// acceptUpToLimit accepts requeues that were over the limit, oldest first, until the
// limit is reached again. It returns their delivery ids. The caller holds h.mu.
func (h *held) acceptUpToLimit() []uint64 {
	var ids []uint64
	for len(h.unaccepted) > 0 && h.acceptedCount < h.limit {
		entry := h.unaccepted[0]
		h.unaccepted = h.unaccepted[1:]
		entry.accepted = true
		h.acceptedCount++
		ids = append(ids, entry.verdict.id)
	}
	return ids
}

// notifyAccepted tells the SDK that the requeues of these deliveries are now accepted,
// which frees their places in the window.
func (h *held) notifyAccepted(ids []uint64) {
	if len(ids) > 0 && h.accept != nil {
		h.accept(ids)
	}
}

// Settle queues delayed requeues until they are due, and forwards the other verdicts in
// order.
func (h *held) Settle(ctx context.Context, vs []Verdict) []Result {
	if !slices.ContainsFunc(vs, func(v Verdict) bool { return v.Kind == core.VerdictRequeue && v.Delay > 0 }) {
		return h.settleNow(ctx, vs)
	}
	out := make([]Result, len(vs))
	forward, indexes, heldHandles := h.splitDelayed(vs, out)
	monitor.Signal(h.dueChanged)
	if len(forward) == 0 && len(heldHandles) == 0 {
		return out
	}
	if !h.lockSource(ctx) {
		return failedResults(len(vs), toFault("settle", ctx.Err()))
	}
	defer h.unlockSource()
	if len(heldHandles) > 0 {
		h.sourceFeatures.holder.Hold(heldHandles)
	}
	if len(forward) == 0 {
		return out
	}
	rs := h.source.Settle(ctx, forward)
	for _, i := range indexes {
		out[i], rs = popResult(rs)
	}
	return out
}

// settleNow is the fast path of Settle for a batch without delayed requeues.
func (h *held) settleNow(ctx context.Context, vs []Verdict) []Result {
	h.mu.Lock()
	for i := range vs {
		if len(h.scopes) > 0 && vs[i].Kind != core.VerdictExtend {
			delete(h.scopes, vs[i].Handle)
		}
	}
	h.mu.Unlock()
	if !h.lockSource(ctx) {
		return failedResults(len(vs), toFault("settle", ctx.Err()))
	}
	defer h.unlockSource()
	return h.settleSource(ctx, vs)
}

// settleSource calls the source's Settle and copies the results. Once sourceLock is released, another
// goroutine may call the source, which may then reuse their memory.
func (h *held) settleSource(ctx context.Context, vs []Verdict) []Result {
	return slices.Clone(h.source.Settle(ctx, vs))
}

// splitDelayed queues the delayed requeues and writes their results to out. It returns
// the other verdicts, their indexes in vs, and the handles to pass to a [Holder].
func (h *held) splitDelayed(vs []Verdict, out []Result) (forward []Verdict, indexes []int, heldHandles []any) {
	h.mu.Lock()
	defer h.mu.Unlock()
	for i, v := range vs {
		scope := h.scopes[v.Handle]
		if v.Kind != core.VerdictExtend {
			delete(h.scopes, v.Handle)
		}
		if v.Kind == core.VerdictRequeue && v.Delay > 0 && !h.closed {
			out[i] = h.hold(v, scope)
			if h.sourceFeatures.holder != nil {
				heldHandles = append(heldHandles, v.Handle)
			}
			continue
		}
		forward, indexes = append(forward, v), append(indexes, i)
	}
	return forward, indexes, heldHandles
}

// hold adds a delayed requeue to the heap. If the limit is reached, it returns
// resultDeferred, and acceptUpToLimit accepts the requeue later. The caller holds h.mu.
func (h *held) hold(v Verdict, scope string) Result {
	entry := &heldEntry{verdict: v, scope: scope, due: time.Now().Add(v.Delay), seq: h.seq}
	entry.verdict.Delay = 0
	h.seq++
	heap.Push(&h.heap, entry)
	if h.stop == nil {
		var ctx context.Context
		ctx, h.stop = context.WithCancel(context.Background())
		h.stopped = make(chan struct{})
		go h.run(ctx)
	}
	if h.acceptedCount < h.limit || h.accept == nil {
		entry.accepted = true
		h.acceptedCount++
		return Result{Status: ResultDone}
	}
	h.unaccepted = append(h.unaccepted, entry)
	return Result{Status: resultDeferred}
}

func (h *held) lockSource(ctx context.Context) bool {
	select {
	case h.sourceLock <- struct{}{}:
		return true
	case <-ctx.Done():
		return false
	}
}

func (h *held) unlockSource() { <-h.sourceLock }

// Finish stops requeuing. It passes the handles whose requeue is still waiting to the
// source's Finish.
func (h *held) Finish(ctx context.Context, more []any) {
	if !h.stopHolding(ctx) {
		return
	}
	h.mu.Lock()
	all := append(h.heldAtShutdown, more...)
	h.mu.Unlock()
	h.sourceFeatures.finisher.Finish(ctx, all)
}

// Close stops requeuing and closes the source.
func (h *held) Close(ctx context.Context) error {
	h.stopHolding(ctx)
	return h.source.Close(ctx)
}

// Seek seeks the source and drops all waiting requeues, because their deliveries are
// now void.
func (h *held) Seek(ctx context.Context, to Position) error {
	if err := h.sourceFeatures.seeker.Seek(ctx, to); err != nil {
		return err
	}
	h.mu.Lock()
	h.removeVoided(&Void{All: true})
	h.mu.Unlock()
	return nil
}

// Release forwards to the source.
func (h *held) Release(handles []any) {
	h.removeScopes(handles)
	h.sourceLock <- struct{}{}
	defer h.unlockSource()
	h.sourceFeatures.releaser.Release(handles)
}

func (h *held) removeScopes(handles []any) {
	h.mu.Lock()
	defer h.mu.Unlock()
	for _, handle := range handles {
		delete(h.scopes, handle)
	}
}

// AckLate forwards to the source.
func (h *held) AckLate(ctx context.Context, handles []any) []Result {
	if !h.lockSource(ctx) {
		return failedResults(len(handles), toFault("settle", ctx.Err()))
	}
	defer h.unlockSource()
	return h.sourceFeatures.lateAcker.AckLate(ctx, handles)
}
