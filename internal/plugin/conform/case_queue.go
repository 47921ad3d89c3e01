// SPDX-License-Identifier: Apache-2.0

package conform

import (
	"slices"
	"strconv"
	"time"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/internal/wire/frame"
	"github.com/longshore-go/longshore/internal/wire/transportpb"
)

const (
	queuedLeased   = transportpb.QueuedState_QUEUED_STATE_LEASED
	queuedDelayed  = transportpb.QueuedState_QUEUED_STATE_DELAYED
	queuedRetrying = transportpb.QueuedState_QUEUED_STATE_RETRYING
	deleteQueued   = transportpb.QueuedAction_QUEUED_ACTION_DELETE
	runQueued      = transportpb.QueuedAction_QUEUED_ACTION_RUN_NOW
)

const (
	// largeListedPayload is larger than a page. The plugin must still list the whole message.
	largeListedPayload = 5 << 20
	// dueTolerance is the allowed error in a message's due time, because the broker's clock may differ.
	dueTolerance = time.Minute
)

func queueCases() []Case {
	lists := allConditions(ifSubscribes, ifListsQueues, ifAnyProfile("acks and redelivery", redelivers))
	changes := allConditions(lists, ifChangesQueues)
	delays := allConditions(changes, ifAnyProfile("delayed requeues", canDelay))
	return []Case{
		{
			ID: "queue/list", Section: sectionQueues,
			Claim:   "ListQueued pages through the unfinished messages, newest first, with whole payloads and headers. It leases none, uses no attempt and creates no group.",
			Fix:     "Read the queue without receiving from it, and report the messages that a consumer has as leased.",
			Applies: lists, Needs: needFeed, Run: caseListQueued,
		},
		{
			ID: "queue/delete", Section: sectionQueues,
			Claim:   "A deleted message is never delivered. A leased one is not deleted. A delayed one is listed with its due time, and can be deleted.",
			Fix:     "Check the lease and delete in one atomic step, and return only the IDs that were deleted.",
			Applies: changes, Needs: needFeed, Run: caseDeleteQueued,
		},
		{
			ID: "queue/run-now", Section: sectionQueues,
			Claim:   "A retry is listed unchanged, with its attempts, its due time and any stored error, and can be run or deleted before that time.",
			Fix:     "Report a requeued message as retrying, and end its delay without changing its attempts.",
			Applies: delays, Needs: needFeed, Run: caseRunQueued,
		},
		{
			ID: "queue/key-order", Section: sectionQueues,
			Claim:   "Running or deleting a later message of a key lets none overtake the first. Deleting the first releases the key.",
			Fix:     "After a change, make only the first remaining message of the key available.",
			Applies: allConditions(delays, ifOrdersKeys), Needs: needFeed, KeepsOrder: true, Run: caseQueuedKeyOrder,
		},
	}
}

func ifListsQueues(info *PluginInfo) string {
	if !info.Describe.GetListsQueues() {
		return "the plugin does not declare lists_queues"
	}
	return ""
}

func ifChangesQueues(info *PluginInfo) string {
	if !info.Describe.GetChangesQueues() {
		return "the plugin does not declare changes_queues"
	}
	return ""
}

func caseListQueued(t *Trial) {
	q := t.startQueue()
	ms := t.Messages(t.feedTarget(), 5, 0)
	for i := range ms {
		t.setPartitionKey(&ms[i], "key"+strconv.Itoa(i))
	}
	ms = append(ms, t.messagesWithHeaders(1)...)
	t.FeedMessages(q.p, ms)
	keys := Keys(ms)
	q.expectListed(nil, keys)
	for key, m := range q.expectListed(nil, keys) { // list again, to see whether listing changed any message
		if m.GetState() == queuedLeased || m.GetAttempts() > 0 {
			t.Fatalf("%s has the state %v and %d attempts, but it has only been listed", key, m.GetState(), m.GetAttempts())
		}
	}
	if key, ok := ms[1].Headers.Get("partition-key"); ok {
		q.expectListed(&transportpb.ListQueuedRequest{Key: key}, keys[1:2])
	}
	q.expectListed(&transportpb.ListQueuedRequest{Ids: q.ids(keys[0], keys[3])}, []string{keys[0], keys[3]})
	missing := trialQueue{p: q.p, name: &transportpb.Queue{Name: q.name.GetName(), Group: "missing-" + t.ID}}
	missing.expectListed(nil, nil)
	if !q.exists() || missing.exists() {
		t.Errorf("ListQueues must have the subscription's group %q, and not one that has only been listed", q.name.GetGroup())
	}

	s := q.p.Subscribe()
	ds := s.awaitKeys(keys)
	listed := q.expectListed(nil, keys)
	for _, d := range ds {
		if state := listed[d.Key].GetState(); (state != queuedLeased || d.Attempt > 1) && !s.mayBeStale(d) {
			t.Errorf("%s was delivered as attempt %d and is listed as %v, want a first attempt that is leased", d.Key, d.Attempt, state)
		}
		q.expectAsDelivered(d)
	}
	s.Finish(ds...)
	s.End()
	if !slices.ContainsFunc(ds, s.mayBeStale) {
		q.expectListed(nil, nil)
	}
	q.checkLargePayload()
	q.p.Close()
}

// checkLargePayload lists a large message. It ignores older messages, whose acks may still be pending.
func (q *trialQueue) checkLargePayload() {
	t := q.p.t
	size := t.clampSize(largeListedPayload)
	if t.Info.Publishing == nil {
		size = 32 << 10 // the broker's limit is unknown
	}
	ms := t.Messages(t.feedTarget(), 1, size)
	t.FeedMessages(q.p, ms)
	if !slices.Contains(q.list(new(transportpb.ListQueuedRequest), 1), keyOf(ms[0].Payload)) {
		t.abortf(fixListing, "a message of %d bytes is not listed", size)
	}
}

// checkDelayed lists and deletes a delayed message, as "longshore move" does. The queue must be empty.
func (q *trialQueue) checkDelayed() {
	t := q.p.t
	delay := longDelay(t.Info.Publishing.MaxDelay)
	if delay < t.Subject.Wait {
		t.Notef("max_delay is too short to list a delayed message")
		return
	}
	sent := q.p.publishDelayed(delay)
	key, due := keyOf(sent.Payload), time.Now().Add(delay)
	m := q.expectListed(&transportpb.ListQueuedRequest{State: queuedDelayed}, []string{key})[key]
	q.expectHeaders(sent)
	if listed := time.Unix(0, m.GetDue()); m.GetAttempts() > 0 || listed.Sub(due).Abs() > dueTolerance {
		t.failf(fixListing, "a delayed message is listed with %d attempts and is due at %v, want 0 and %v", m.GetAttempts(), listed, due)
	}
	q.expectDeleted(key)
}

func caseDeleteQueued(t *Trial) {
	q := t.startQueue()
	if t.Info.feedsDelayed() {
		q.checkDelayed()
	}
	keys := t.Feed(q.p, 3)
	q.expectListed(nil, keys)
	if first, again := q.change(deleteQueued, keys[1]), q.change(deleteQueued, keys[1]); !first || again {
		t.Errorf("deleting a message twice reported the changes %t and %t, want true and false", first, again)
	}
	rest := []string{keys[0], keys[2]}
	q.expectListed(nil, rest)
	s := q.p.Subscribe()
	first, others := s.TakeKeys(rest)
	s.forbidKeys(others, keys[1:2], "it was deleted")
	if leased := first[keys[0]]; q.change(deleteQueued, leased.Key) && !s.mayBeStale(leased) {
		t.Errorf("%s was deleted while it was leased", leased.Key)
	}
	s.Finish(first[keys[0]], first[keys[2]])
	s.expectAbsent(keys[1:2], "it was deleted")
	s.shutDown()
}

func caseRunQueued(t *Trial) {
	q := t.startQueue()
	s := q.p.Subscribe()
	ms := t.messagesWithHeaders(1)
	t.FeedMessages(q.p, ms)
	d := s.awaitKeys(Keys(ms))[0]
	due := q.requeue(s, d)
	m := q.expectListed(&transportpb.ListQueuedRequest{State: queuedRetrying}, []string{d.Key})[d.Key]
	if listed := time.Unix(0, m.GetDue()); m.GetAttempts() == 0 || listed.Sub(due).Abs() > dueTolerance {
		t.Errorf("a retry is listed with %d attempts and is due at %v, want 1 and %v", m.GetAttempts(), listed, due)
	}
	q.expectAsDelivered(d)
	storesErrors := m.GetLastError() != ""
	if storesErrors {
		q.expectLastError(d.Key, "after its requeue")
	}
	if !q.change(runQueued, d.Key) {
		t.Errorf("running a retry reported no change")
	}
	s = q.p.Subscribe()
	again := s.awaitKeys([]string{d.Key})[0]
	if countsDeliveries(d.Caps) && again.Attempt != m.GetAttempts()+1 {
		t.Errorf("a retry with %d attempts was delivered as attempt %d", m.GetAttempts(), again.Attempt)
	}
	if again.LastError != m.GetLastError() {
		t.failf(fixLastError, "%s was delivered with the last_error %.40q, but listed with %.40q", d.Key, again.LastError, m.GetLastError())
	}
	if q.change(runQueued, d.Key) && !s.mayBeStale(again) {
		t.Errorf("%s was made due while it was leased", d.Key)
	}
	s.settleUntilDone(again, frame.VerdictRun{Kind: core.VerdictRequeue, Delay: longDelay(d.Caps.MaxDelay)})
	s.End()
	if storesErrors {
		q.expectListed(nil, []string{d.Key})
		q.expectLastError(d.Key, "after a requeue without an error")
	}
	q.expectDeleted(d.Key)
	q.p.Close()
}

func caseQueuedKeyOrder(t *Trial) {
	q := t.startQueue()
	k := &keyHandler{t: t, sub: q.p.Subscribe()}
	k.feed(1)
	due := q.requeue(k.sub, k.next())
	k.feed(3)
	k.sub = q.p.Subscribe()
	k.handleFor(t.Subject.Quiet) // some brokers mark the later messages as held only during a fetch
	q.expectListed(nil, k.keys)
	q.change(runQueued, k.keys[3])
	q.change(deleteQueued, k.keys[2])
	k.feed(1)
	k.handleFor(t.Subject.Quiet)
	if time.Now().After(due) {
		t.Skipf("the longest delay of a requeue is too short")
	}
	q.change(deleteQueued, k.keys[0])
	for len(k.handled) < 3 {
		k.handle(k.next())
	}
	if !slices.Equal(k.handled, []int{1, 3, 4}) {
		t.Errorf("after messages 2 and 0 of a key were deleted, a host would have handled %v, want [1 3 4]", k.handled)
	}
	k.sub.shutDown()
}
