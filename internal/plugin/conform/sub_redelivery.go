// SPDX-License-Identifier: Apache-2.0

package conform

import (
	"bytes"
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/longshore-go/longshore/core"
)

// expectRedelivery waits for a redelivery of each original delivery and returns the
// redeliveries in the same order. A missing one is nil and fails the case. A delivery
// with a forbidden key also fails the case, and the reason appears in that failure
// message. Other deliveries are dismissed.
func (s *Sub) expectRedelivery(original []*Delivery, forbidden []string, reason string) []*Delivery {
	limit := s.t.redeliveryTimeout(original)
	redelivered, extra := s.awaitRedelivery(original, limit)
	if lost := missingKeys(original, redelivered); len(lost) > 0 {
		s.t.Errorf("%d of %d unsettled messages were not redelivered within %v: %s%s", len(lost), len(original), limit, abbreviate(lost), s.stateSuffix())
	}
	s.forbidKeys(extra, forbidden, reason)
	s.checkRedeliveredOnce(original, extra)
	s.dismissUnexpected(slices.DeleteFunc(extra, func(d *Delivery) bool { return slices.Contains(forbidden, d.Key) }))
	return redelivered
}

// redeliveryTimeout returns how long to wait for these deliveries to be redelivered. It
// includes the time for their leases to expire.
func (t *Trial) redeliveryTimeout(original []*Delivery) time.Duration {
	limit := t.Subject.Wait
	for _, d := range original {
		if d.Caps.Unsettled == core.UnsettledOnTimeout {
			limit = max(limit, d.Caps.MaxHold+t.Subject.Wait)
		}
	}
	return limit
}

// missingKeys returns the keys of the original deliveries that were not redelivered.
// The two slices must be in the same order.
func missingKeys(original, redelivered []*Delivery) (lost []string) {
	for i, d := range original {
		if redelivered[i] == nil {
			lost = append(lost, d.Key)
		}
	}
	return lost
}

// awaitRedelivery waits up to timeout for a redelivery of each original delivery. It
// returns the redeliveries in the same order, with nil for a missing one, and then all
// other deliveries that arrived.
func (s *Sub) awaitRedelivery(original []*Delivery, timeout time.Duration) (redelivered, extra []*Delivery) {
	redelivered = make([]*Delivery, len(original))
	missing := map[string]int{}
	for i, d := range original {
		missing[d.Key] = i
	}
	for until := time.Now().Add(timeout); len(missing) > 0 && s.awaitDelivery(time.Until(until)); {
		d := s.Next()
		if i, ok := missing[d.Key]; ok {
			redelivered[i] = d
			delete(missing, d.Key)
			continue
		}
		extra = append(extra, d)
	}
	return redelivered, extra
}

// awaitDelivery reports whether a delivery is available within timeout.
func (s *Sub) awaitDelivery(timeout time.Duration) bool {
	s.waitUpTo(timeout, func() bool { return len(s.queue) > 0 || s.streamDone })
	return s.queueLen() > 0
}

// checkUnchanged compares a redelivery with the earlier delivery. It ignores headers
// that the transport added.
func (s *Sub) checkUnchanged(original, d *Delivery) {
	if !bytes.Equal(original.Message.Payload, d.Message.Payload) {
		s.t.failf(fixPayload, "delivery %d of message %s has a different payload than delivery %d: got %d bytes, want the original %d", d.ID, d.Key, original.ID, len(d.Message.Payload), len(original.Message.Payload))
	}
	if before, after := s.t.formatTestHeaders(original.Message), s.t.formatTestHeaders(d.Message); before != after {
		s.t.failf(fixPayload, "delivery %d of message %s has headers %s, but delivery %d had %s; they must not change on redelivery", d.ID, d.Key, after, original.ID, before)
	}
	if !bytes.Equal(original.Identity, d.Identity) {
		s.t.failf(fixIdentity, "delivery %d of message %s has identity %q, but delivery %d had %q; it must not change on redelivery", d.ID, d.Key, d.Identity, original.ID, original.Identity)
	}
}

// formatTestHeaders formats the headers that the case added to m.
func (t *Trial) formatTestHeaders(m core.Message) string {
	var b strings.Builder
	b.WriteByte('[')
	for _, h := range t.comparableHeaders(m.Headers) {
		if strings.HasPrefix(strings.ToLower(h.Name), testHeaderPrefix) {
			fmt.Fprintf(&b, "%q=%q ", h.Name, h.Value)
		}
	}
	return strings.TrimSuffix(b.String(), " ") + "]"
}

// messagesWithHeaders creates n messages for the subscription, each with two headers if
// the transport allows it.
func (t *Trial) messagesWithHeaders(n int) []core.Message {
	ms := t.Messages(t.feedTarget(), n, 0)
	if p := t.Info.Publishing; p == nil || p.Headers == core.HeadersNone || p.MaxHeaders == 1 {
		return ms
	}
	for i := range ms {
		ms[i].Headers = core.Headers{
			{Name: testHeaderPrefix + "first", Value: fmt.Appendf(nil, "%d", i)},
			{Name: testHeaderPrefix + "second", Value: []byte("two words")},
		}
	}
	return ms
}

// redeliveryCause is the event that ended a delivery and led to its redelivery.
type redeliveryCause uint8

const (
	causeOther    redeliveryCause = iota // a release, a void or a canceled stream
	causeShutdown                        // the host half-closed the stream
	causeKill                            // the plugin process was killed
	causeRequeue
)

// checkAttempt checks that a native delivery count rose by one, with these exceptions:
//
//   - After a graceful shutdown, the count may stay the same.
//   - After a kill it may be higher, because the killed process may have received the
//     message again.
//   - Each expired lease may add one.
//   - An in-memory count (Recounts) may restart, except after a requeue.
func (s *Sub) checkAttempt(original, d *Delivery, cause redeliveryCause) {
	if !countsDeliveries(d.Caps) {
		return
	}
	want, highest := original.Attempt+1, original.Attempt+1
	if cause == causeShutdown {
		want--
	}
	if hasLease(d.Caps) {
		highest += uint32(d.At.Sub(original.At) / d.Caps.MaxHold)
	}
	switch {
	case d.Attempt >= want && d.Attempt <= highest:
	case d.Caps.Recounts && cause != causeRequeue && d.Attempt > 0 && d.Attempt < want:
		s.t.Notef("the count may restart at 1 for a redelivery without a requeue")
	case cause == causeKill && d.Attempt > highest:
		s.t.Notef("after a kill the attempt rose from %d to %d", original.Attempt, d.Attempt)
	default:
		s.t.failf(fixAttempt, "message %s was redelivered with attempt %d after attempt %d, want %d%s", d.Key, d.Attempt, original.Attempt, highest,
			map[bool]string{true: " or the same as before"}[cause == causeShutdown])
	}
}

// checkRedeliveries checks the content and delivery count of each redelivery.
func (s *Sub) checkRedeliveries(original, redeliveries []*Delivery, cause redeliveryCause) {
	for i, d := range redeliveries {
		if d != nil {
			s.checkUnchanged(original[i], d)
			s.checkAttempt(original[i], d, cause)
		}
	}
}

// keysOf returns the keys of ds, skipping nil entries.
func keysOf(ds []*Delivery) []string {
	keys := make([]string, 0, len(ds))
	for _, d := range ds {
		if d != nil {
			keys = append(keys, d.Key)
		}
	}
	return keys
}

// finishAll calls Finish for every unsettled delivery, including those that the case
// has not taken.
func (s *Sub) finishAll() {
	s.mu.Lock()
	var unsettled []*Delivery
	for _, d := range s.received {
		if !d.hasVerdict && !d.void {
			unsettled = append(unsettled, d)
		}
	}
	s.queue = nil
	s.mu.Unlock()
	s.Finish(unsettled...)
}

// shutDown finishes all deliveries, then gracefully ends the subscription and the
// process.
func (s *Sub) shutDown() {
	s.finishAll()
	s.End()
	s.p.Close()
}

func sortByID(ds []*Delivery) {
	slices.SortFunc(ds, func(a, b *Delivery) int { return cmp.Compare(a.ID, b.ID) })
}

// checkRedeliveredOnce fails the case if the extra deliveries include a second
// redelivery of an original message. Duplicates are allowed after a kill, and on
// profiles with leases or rewinds.
func (s *Sub) checkRedeliveredOnce(original, extra []*Delivery) {
	for _, d := range extra {
		if d.Key == "" || hasLease(d.Caps) || rewinds(d.Caps) || !slices.ContainsFunc(original, func(o *Delivery) bool { return o.Key == d.Key }) {
			continue
		}
		if s.t.killed.Load() {
			s.t.Notef("after a kill message %s was redelivered more than once", d.Key)
			continue
		}
		s.t.failf(fixDuplicate, "message %s was redelivered again as delivery %d, want only one redelivery", d.Key, d.ID)
	}
}
