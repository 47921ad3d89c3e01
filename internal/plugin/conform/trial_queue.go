// SPDX-License-Identifier: Apache-2.0

package conform

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/internal/wire/convert"
	"github.com/longshore-go/longshore/internal/wire/frame"
	"github.com/longshore-go/longshore/internal/wire/link"
	"github.com/longshore-go/longshore/internal/wire/transportpb"
)

const fixListing = "List each message exactly as it would be delivered. longshore move stores the listed message and deletes the original."

const fixLastError = "Store a requeue's last_error unchanged, keep it if a later one is empty, and both list and deliver it. Or ignore the field."

// awkwardError is an error text of the maximum length, with characters that a database or header may reject.
var awkwardError = strings.Repeat("\x00'\"\\\n失", core.MaxReasonBytes/8)

// trialQueue lists and changes the queue behind a case's subscription, through the plugin.
type trialQueue struct {
	p    *Process
	name *transportpb.Queue
	seen map[string]*transportpb.QueuedMessage // the latest listing of each test message, by its key
}

// startQueue starts a plugin, and subscribes briefly to create the consumer group.
func (t *Trial) startQueue() *trialQueue {
	p := t.StartConfigured()
	group := p.Inspect(t.InspectRequest()).GetRegistrations()[0].GetGroup()
	p.Connect()
	p.Subscribe().End()
	return &trialQueue{p: p, name: &transportpb.Queue{Name: t.Subscription(), Group: group}}
}

// exists reports whether ListQueues has the queue.
func (q *trialQueue) exists() bool {
	ctx, cancel := q.p.t.stepContext()
	defer cancel()
	r, err := q.p.link.ListQueues(ctx, new(transportpb.ListQueuesRequest))
	if err != nil {
		q.p.t.Fatalf("ListQueues failed: %v", err)
	}
	return slices.ContainsFunc(r.GetQueues(), func(listed *transportpb.Queue) bool {
		return listed.GetName() == q.name.GetName() && listed.GetGroup() == q.name.GetGroup()
	})
}

// expectListed reads the queue in small pages, with the filters of r, which may be nil. It ends the case
// unless it gets exactly the keys in want, newest first. It returns all messages listed so far.
func (q *trialQueue) expectListed(r *transportpb.ListQueuedRequest, want []string) map[string]*transportpb.QueuedMessage {
	r = cmp.Or(r, new(transportpb.ListQueuedRequest))
	got := q.list(r, len(want)+1)
	slices.Reverse(got)
	if !slices.Equal(got, want) {
		q.p.t.Fatalf("from its end, the list {%v} has [%s], want [%s]", r, abbreviate(got), abbreviate(want))
	}
	return q.seen
}

// list reads pages until it has enough of the case's messages, and returns their keys.
func (q *trialQueue) list(r *transportpb.ListQueuedRequest, enough int) []string {
	t := q.p.t
	ctx, cancel := t.stepContext()
	defer cancel()
	if q.seen == nil {
		q.seen = make(map[string]*transportpb.QueuedMessage)
	}
	r.Queue, r.Limit = q.name, 2
	var got []string
	for more := true; more && len(got) < enough; more = r.GetBefore() != "" {
		page, err := q.p.link.ListQueued(ctx, r)
		if err != nil {
			t.Fatalf("ListQueued failed, or its pages do not end: %v", err)
		}
		for _, m := range page.GetMessages() {
			if key := keyOf(m.GetMessage().GetPayload()); t.ownsKey(key) {
				q.checkListed(key, m)
				got, q.seen[key] = append(got, key), m
			}
		}
		r.Before = page.GetNext()
	}
	return got
}

// checkListed compares m with the payload that was sent, and with its previous listing.
func (q *trialQueue) checkListed(key string, m *transportpb.QueuedMessage) {
	t := q.p.t
	if payload := m.GetMessage().GetPayload(); t.isCorrupt(key, payload) {
		t.abortf(fixListing, "%s is listed with a changed payload of %d bytes", key, len(payload))
	}
	if before := q.seen[key]; before != nil && (m.GetId() != before.GetId() || m.GetPublishedAt() != before.GetPublishedAt()) {
		t.failf("Keep both constant, because longshore move uses them to store a message only once.",
			"the id or published_at of %s changed between two listings", key)
	}
}

// expectHeaders checks that a message, as last listed, has the partition key and test headers that were sent.
func (q *trialQueue) expectHeaders(want core.Message) {
	t, key := q.p.t, keyOf(want.Payload)
	listed := convert.ToMessage(q.seen[key].GetMessage())
	if got, want := t.formatTestHeaders(listed), t.formatTestHeaders(want); got != want {
		t.failf(fixListing, "%s is listed with the headers %s, want %s", key, got, want)
	}
	if got, want := listed.Headers.Value("partition-key"), want.Headers.Value("partition-key"); want != "" && got != want {
		t.failf(fixListing, "%s is listed with the partition key %q, want %q", key, got, want)
	}
}

// expectAsDelivered compares the latest listing of a message with its delivery.
func (q *trialQueue) expectAsDelivered(d *Delivery) {
	t, m := q.p.t, q.seen[d.Key]
	q.expectHeaders(d.Message)
	if got := m.GetIdentity(); string(got) != string(d.Identity) {
		t.failf(fixListing, "%s is listed with the identity %q, but was delivered with %q", d.Key, got, d.Identity)
	}
	if got := m.GetMessage().GetName(); got != d.Message.Name {
		t.failf(fixListing, "%s is listed with the name %q, but was delivered with %q", d.Key, got, d.Message.Name)
	}
}

// expectLastError checks that the requeued message, as last listed, has awkwardError as its last error.
func (q *trialQueue) expectLastError(key, when string) {
	if got := q.seen[key].GetLastError(); got != awkwardError {
		q.p.t.failf(fixLastError, "%s, %s is listed with the last_error %.40q (%d bytes), want %.40q (%d bytes)",
			when, key, got, len(got), awkwardError, len(awkwardError))
	}
}

// expectDeleted deletes the queue's only message, which is not due yet, and checks that the queue is empty.
func (q *trialQueue) expectDeleted(key string) {
	if !q.change(deleteQueued, key) {
		q.p.t.failf("Delete any message that is not leased.", "deleting a message in the state %v reported no change", q.seen[key].GetState())
	}
	q.expectListed(nil, nil)
}

// ids returns the IDs of messages that have been listed.
func (q *trialQueue) ids(keys ...string) (ids []string) {
	for _, key := range keys {
		ids = append(ids, q.seen[key].GetId())
	}
	return ids
}

// change applies an action to a message that has been listed, and reports whether the plugin has changed it.
func (q *trialQueue) change(action transportpb.QueuedAction, key string) bool {
	t := q.p.t
	ctx, cancel := t.stepContext()
	defer cancel()
	r, err := q.p.link.ChangeQueued(ctx, &transportpb.ChangeQueuedRequest{Queue: q.name, Action: action, Ids: q.ids(key)})
	switch {
	case err != nil && link.AsFault(err).Code == core.FaultUnsupported:
		t.Skipf("the plugin does not support %v: %v", action, err)
	case err != nil:
		t.Fatalf("ChangeQueued failed: %v", err)
	}
	return slices.Equal(r.GetIds(), q.ids(key))
}

// requeue stops the subscription and requeues d with a long delay. It returns the time when d is due.
func (q *trialQueue) requeue(s *Sub, d *Delivery) time.Time {
	delay := longDelay(d.Caps.MaxDelay)
	due := time.Now().Add(delay)
	s.Stop()
	if !s.expectResult(d, frame.VerdictRun{Kind: core.VerdictRequeue, Delay: delay, LastError: awkwardError}, frame.SettleDone) {
		q.p.t.Skipf("the lease expired before the requeue; configure a longer one")
	}
	if q.expectListed(nil, []string{d.Key})[d.Key].GetState() == queuedLeased {
		q.p.t.Skipf("a requeued message stays leased, so the plugin delays it instead of the broker")
	}
	s.HalfClose()
	return due
}
