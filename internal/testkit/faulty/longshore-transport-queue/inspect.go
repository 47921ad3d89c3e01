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

// ListQueued leaves the limits and the filters to the SDK.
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
		listed := pluginapi.QueuedMessage{ID: strconv.Itoa(m.ID), Message: core.Message{Name: q.Queue.Name, Payload: m.Payload}, State: pluginapi.QueuedReady}
		listed.Identity = []byte(listed.ID)
		if m.Leased {
			listed.State = pluginapi.QueuedLeased
		}
		if q.Before == "" || m.ID < before || s.Defect == "ignores-before" {
			page.Messages = append(page.Messages, listed)
		}
	}
	return page, err
}

func (s *session) DeleteQueued(_ context.Context, q pluginapi.Queue, ids []string) (deleted []string, _ error) {
	r := queuebroker.Request{Queue: q.Name}
	reply, err := s.call("List", r)
	if err != nil {
		return nil, err
	}
	for _, m := range reply.Messages {
		if id := strconv.Itoa(m.ID); slices.Contains(ids, id) && (!m.Leased || s.Defect == "deletes-leased") {
			r.IDs, deleted = append(r.IDs, m.ID), append(deleted, id)
		}
	}
	_, err = s.call("Delete", r)
	return deleted, err
}

// RunQueued changes nothing, because the broker has no delays.
func (*session) RunQueued(context.Context, pluginapi.Queue, []string) ([]string, error) {
	return nil, nil
}
