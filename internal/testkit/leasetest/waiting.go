// SPDX-License-Identifier: Apache-2.0

package leasetest

import (
	"bytes"
	"encoding/binary"
	"slices"
	"strconv"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/pluginapi"
)

// Waiting returns the delayed messages and the retries that are not due, newest first.
func (q *Queue) Waiting() (waiting []pluginapi.QueuedMessage) {
	q.mu.Lock()
	defer q.mu.Unlock()
	for _, s := range slices.Backward(q.broker.All(q.name)) {
		listed := pluginapi.QueuedMessage{
			ID: strconv.FormatUint(s.ID, 10), Identity: identityOf(s.ID),
			Message: core.Message{Name: q.name, Headers: s.Headers, Payload: s.Payload}, PublishedAt: s.PublishedAt,
		}
		switch m := q.unclaimed(s.ID); {
		case s.Undecodable != nil: // a listing cannot represent an undecodable message
			continue
		case s.Delayed:
			listed.State, listed.Due = pluginapi.QueuedDelayed, s.PublishedAt.Add(s.DeliverAfter)
		case m != nil && m.Leased():
			listed.State, listed.Due, listed.Attempts = pluginapi.QueuedRetrying, m.due, m.Deliveries
		default:
			continue
		}
		waiting = append(waiting, listed)
	}
	return waiting
}

// Delete removes messages that Waiting has returned, unless they are now leased. It returns the deleted IDs.
func (q *Queue) Delete(ids []string) (deleted []string) {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.readPublished()
	for _, text := range ids {
		id, _ := strconv.ParseUint(text, 10, 64) // no message has the ID 0
		if m := q.unclaimed(id); m != nil {
			m.Acked = true
			q.remove(m)
		} else if !q.broker.DeleteDelayed(q.name, id) {
			continue
		}
		deleted = append(deleted, text)
	}
	return deleted
}

// unclaimed returns the unacked message with this ID, or nil if there is none or a consumer holds it.
func (q *Queue) unclaimed(id uint64) *Message {
	identity := identityOf(id)
	for _, m := range q.unacked {
		if bytes.Equal(m.item.Identity, identity) && (m.token == 0 || !m.Leased()) {
			return m
		}
	}
	return nil
}

// identityOf returns the identity that the memory broker gives a message.
func identityOf(id uint64) []byte { return binary.BigEndian.AppendUint64(nil, id) }
