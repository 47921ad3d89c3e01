// SPDX-License-Identifier: Apache-2.0

package main

import (
	"context"
	"slices"
	"strconv"
	"time"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/internal/testkit/faulty/queuebroker"
	"github.com/longshore-go/longshore/pluginapi"
)

func (*session) QueueStore() string { return "" }

func (s *session) Queues(context.Context) (queues []pluginapi.Queue, _ error) {
	reply, err := s.call("Queues", queuebroker.Request{})
	for _, name := range reply.Queues {
		queues = append(queues, pluginapi.Queue{Name: name})
	}
	return queues, err
}

// ListQueued lists a queue's messages. It relies on the SDK to apply the query's limits and filters.
func (s *session) ListQueued(_ context.Context, q pluginapi.QueueQuery) (page pluginapi.QueuePage, _ error) {
	if q.Queue.Group != "" {
		return page, nil
	}
	reply, err := s.call("List", queuebroker.Request{Queue: q.Queue.Name})
	if s.Defect == "listing-leases" {
		_, err = s.call("Receive", queuebroker.Request{Queue: q.Queue.Name, Lease: time.Hour})
	}
	before, _ := strconv.Atoi(q.Before)
	for _, m := range reply.Messages {
		if q.Before == "" || m.ID < before || s.Defect == "ignores-before" {
			page.Messages = append(page.Messages, s.listed(q, &m))
		}
	}
	return page, err
}

func (s *session) listed(q pluginapi.QueueQuery, m *queuebroker.Message) pluginapi.QueuedMessage {
	id := strconv.Itoa(m.ID)
	listed := pluginapi.QueuedMessage{
		ID: id, Identity: []byte(id), State: stateOf(m), Attempts: m.Attempts, Due: m.Due, LastError: s.lastError(m),
		Message: core.Message{Name: q.Queue.Name, Payload: m.Payload, Headers: m.Headers},
	}
	switch s.Defect {
	case "listing-cuts-payloads":
		listed.Message.Payload = m.Payload[:min(len(m.Payload), q.MaxBytes)]
	case "listing-drops-headers":
		listed.Message.Headers = slices.DeleteFunc(m.Headers, func(h core.Header) bool { return h.Name != "partition-key" })
	case "listing-drops-retry-headers":
		if listed.State == pluginapi.QueuedRetrying {
			listed.Message.Headers = nil
		}
	case "listing-omits-due":
		listed.Due = time.Time{}
	case "listing-invents-publish-time":
		listed.PublishedAt = time.Now()
	}
	return listed
}

func (s *session) lastError(m *queuebroker.Message) (last string) {
	for _, text := range m.Errors {
		if text != "" || s.Defect == "empty-error-replaces" {
			last = text
		}
	}
	switch s.Defect {
	case "stores-no-errors": // the protocol allows this
		return ""
	case "cuts-errors":
		return last[:len(last)/2]
	}
	return last
}

func stateOf(m *queuebroker.Message) pluginapi.QueuedState {
	switch {
	case m.Leased:
		return pluginapi.QueuedLeased
	case !m.Due.After(time.Now()):
		return pluginapi.QueuedReady
	case m.Attempts > 0:
		return pluginapi.QueuedRetrying
	}
	return pluginapi.QueuedDelayed
}

func (s *session) DeleteQueued(_ context.Context, q pluginapi.Queue, ids []string) ([]string, error) {
	return s.change("Delete", q, ids)
}

func (s *session) RunQueued(_ context.Context, q pluginapi.Queue, ids []string) ([]string, error) {
	return s.change("Release", q, ids)
}

// change calls a broker method for the messages in ids that are not leased, and returns their IDs.
func (s *session) change(method string, q pluginapi.Queue, ids []string) (changed []string, _ error) {
	r := queuebroker.Request{Queue: q.Name}
	reply, err := s.call("List", r)
	if err != nil {
		return nil, err
	}
	for _, m := range reply.Messages {
		if id := strconv.Itoa(m.ID); slices.Contains(ids, id) && (!m.Leased || s.Defect == "deletes-leased") {
			r.IDs, changed = append(r.IDs, m.ID), append(changed, id)
		}
	}
	_, err = s.call(method, r)
	return changed, err
}
