// SPDX-License-Identifier: Apache-2.0

package host

import (
	"bytes"
	"errors"
	"fmt"
	"slices"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host/internal/codec/cloudevent"
	"github.com/longshore-go/longshore/host/internal/store/shared"
	"github.com/longshore-go/longshore/internal/journal/stored"
)

var errNoInboxID = errors.New("the inbox cannot identify the message; have its producer set the " + core.IDHeader + " header, or use InboxID")

// inboxMarks returns the sorted deduplication keys of a message, or nil if it has no ID. Their
// format is stored in the database and must not change.
func (om *outcomeMapper) inboxMarks(e *envelope) (marks [][]byte) {
	prefix := stored.MarkPrefix(om.subscription.endpoint.name, om.subscription.name)
	if f := om.rules.inbox.id; f != nil {
		if id := f(e.message); id != "" {
			return [][]byte{stored.IDMark(prefix, id)}
		}
	}
	// An event's source and id do not identify it, because producers such as Debezium reuse ids.
	// The database may still hold marks made of only those two; do not read or write that format.
	if event, data, ok := e.anyEvent(); ok {
		marks = append(marks, fmt.Appendf(prefix, "event %q %q %q %q %x", event.Source, event.ID, event.Type, event.Subject, event.DataHash(data)))
	}
	if id := e.headers().Value(core.IDHeader); id != "" {
		return append(marks, stored.IDMark(prefix, id))
	}
	// An SNS notification can arrive twice, with different transport identities. Include the
	// payload, because a handler may have copied the header to other messages.
	if id := e.headers().Value(headerNotificationID); id != "" && len(marks) == 0 {
		marks = append(marks, append(fmt.Appendf(prefix, "notification %q ", id), e.payload()...))
	}
	// Without an ID header, use the transport's identity. Include the payload, because
	// a recreated stream can reuse identities.
	if identity := e.delivery.FirstIdentity; len(identity) > 0 {
		marks = append(marks, append(fmt.Appendf(prefix, "transport %x ", identity), e.payload()...))
	}
	return marks
}

// anyEvent returns the message's CloudEvent and its data, even without the CloudEvents rule.
func (e *envelope) anyEvent() (event cloudevent.Event, data []byte, ok bool) {
	if event, data, ok := cloudevent.DecodeVerbatim(e.message); ok {
		return event, data, true
	}
	if e.content.isEvent() {
		return *e.content.event, e.content.payload(&e.message), true
	}
	event, data, err := cloudevent.Decode(e.message)
	return event, data, err == nil
}

// sortedMarks returns a group's distinct marks in the order in which all replicas lock them.
func sortedMarks(group []*inboxMember) (marks [][]byte) {
	for _, m := range group {
		marks = append(marks, m.marks...)
	}
	slices.SortFunc(marks, bytes.Compare)
	return slices.CompactFunc(marks, bytes.Equal)
}

// withoutDuplicates returns the members that share no mark with the inbox or an earlier member.
func withoutDuplicates(group []*inboxMember, tx shared.InboxTx) (fresh []*inboxMember) {
	seen := make(map[string]bool, len(group))
	for _, m := range group {
		duplicate := false
		for _, mark := range m.marks {
			duplicate = duplicate || seen[string(mark)] || tx.Found(mark)
			if len(group) > 1 { // a single message needs no map entry, which could copy its whole payload
				seen[string(mark)] = true
			}
		}
		if !duplicate {
			fresh = append(fresh, m)
		}
	}
	return fresh
}
