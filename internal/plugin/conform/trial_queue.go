// SPDX-License-Identifier: Apache-2.0

package conform

import (
	"cmp"
	"slices"
	"time"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/internal/wire/frame"
	"github.com/longshore-go/longshore/internal/wire/link"
	"github.com/longshore-go/longshore/internal/wire/transportpb"
)

// trialQueue is the queue of a case's subscription.
type trialQueue struct {
	p    *Process
	name *transportpb.Queue
	seen map[string]*transportpb.QueuedMessage // the latest listing of each test message, by its key
}

// startQueue starts a plugin, and subscribes briefly so that the group exists.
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

// expectListed reads the queue in small pages, with the filters of r if that is not nil. It ends the
// case unless the pages have the wanted keys in reverse. It returns the messages seen so far.
func (q *trialQueue) expectListed(r *transportpb.ListQueuedRequest, want []string) map[string]*transportpb.QueuedMessage {
	t := q.p.t
	ctx, cancel := t.stepContext()
	defer cancel()
	if q.seen == nil {
		q.seen = make(map[string]*transportpb.QueuedMessage)
	}
	r = cmp.Or(r, new(transportpb.ListQueuedRequest))
	r.Queue, r.Limit = q.name, 2
	var got []string
	for more := true; more && len(got) <= len(want); more = r.GetBefore() != "" {
		page, err := q.p.link.ListQueued(ctx, r)
		if err != nil {
			t.Fatalf("ListQueued failed, or its pages do not end: %v", err)
		}
		for _, m := range page.GetMessages() {
			payload := m.GetMessage().GetPayload()
			if key := keyOf(payload); t.ownsKey(key) && !t.isCorrupt(key, payload) {
				got, q.seen[key] = append(got, key), m
			}
		}
		r.Before = page.GetNext()
	}
	slices.Reverse(got)
	if !slices.Equal(got, want) {
		t.Fatalf("from its end, the list {%v} has [%s], want [%s]", r, abbreviate(got), abbreviate(want))
	}
	return q.seen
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

// requeue gives d a long delay, and ends the subscription. It returns when d is due.
func (q *trialQueue) requeue(s *Sub, d *Delivery) time.Time {
	delay := min(cmp.Or(d.Caps.MaxDelay*9/10, time.Hour), time.Hour)
	due := time.Now().Add(delay)
	s.Stop()
	if !s.expectResult(d, frame.VerdictRun{Kind: core.VerdictRequeue, Delay: delay}, frame.SettleDone) {
		q.p.t.Skipf("the lease expired before the requeue; configure a longer one")
	}
	if q.expectListed(nil, []string{d.Key})[d.Key].GetState() == queuedLeased {
		q.p.t.Skipf("a requeued message stays leased, so the plugin delays it instead of the broker")
	}
	s.HalfClose()
	return due
}
