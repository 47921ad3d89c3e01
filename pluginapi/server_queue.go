// SPDX-License-Identifier: Apache-2.0

package pluginapi

import (
	"context"
	"slices"
	"time"
	"unicode/utf8"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/internal/base/guard"
	"github.com/longshore-go/longshore/internal/wire/convert"
	"github.com/longshore-go/longshore/internal/wire/transportpb"
)

// The limits of a page of queued messages. A larger message gets a page of its own.
const (
	maxQueuePage      = 1000
	maxQueuePageBytes = 4 << 20
)

func (s *server) queueStore(conn Conn) (store string) {
	if lister, ok := conn.(QueueLister); ok {
		_ = guard.Transport(s.log, "QueueStore", func() { store = lister.QueueStore() }) // ignore a panic, which the guard has logged
	}
	return convert.ValidUTF8(store)
}

// callQueues calls f with the connection, if it implements the interface Optional. It returns a fault or nil.
func callQueues[Optional QueueLister](ctx context.Context, s *server, call string, f func(context.Context, Optional) error) error {
	d, conn, err := s.requireConn(call)
	if err != nil {
		return err
	}
	optional, ok := conn.(Optional)
	if !ok {
		return newFault(core.FaultUnsupported, "transport %s cannot %s", d.spec.Name, call)
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	defer context.AfterFunc(s.ctx, cancel)()
	if fault := guard.Transport(s.log, call, func() { err = f(ctx, optional) }); fault != nil {
		return fault
	}
	if err != nil {
		return truncateFault(toFault(call, err))
	}
	return nil
}

// ListQueues asks the transport for its queues.
func (s *server) ListQueues(ctx context.Context, _ *transportpb.ListQueuesRequest) (*transportpb.ListQueuesResponse, error) {
	response := new(transportpb.ListQueuesResponse)
	return response, callQueues(ctx, s, "list queues", func(ctx context.Context, l QueueLister) error {
		queues, err := l.Queues(ctx)
		for _, q := range queues {
			if utf8.ValidString(q.Name) && utf8.ValidString(q.Group) { // omit other queues, because a service can subscribe only to UTF-8 names
				response.Queues = append(response.Queues, &transportpb.Queue{Name: q.Name, Group: q.Group})
			}
		}
		return err
	})
}

// ListQueued asks the transport for a page of a queue.
func (s *server) ListQueued(ctx context.Context, r *transportpb.ListQueuedRequest) (*transportpb.ListQueuedResponse, error) {
	q := QueueQuery{
		Queue: queueFromProto(r.GetQueue()), Before: r.GetBefore(), Limit: int(min(max(r.GetLimit(), 1), maxQueuePage)), MaxBytes: maxQueuePageBytes,
		IDs: r.GetIds(), State: QueuedState(r.GetState()), Key: string(r.GetKey()),
	}
	var page QueuePage
	if err := callQueues(ctx, s, "list queued messages", func(ctx context.Context, l QueueLister) (err error) {
		page, err = l.ListQueued(ctx, q)
		return err
	}); err != nil {
		return nil, err
	}
	return q.response(page), nil
}

// response applies the filters and limits of q to a transport's page.
func (q *QueueQuery) response(page QueuePage) *transportpb.ListQueuedResponse {
	r := &transportpb.ListQueuedResponse{Next: page.Next, Skipped: uint32(max(page.Skipped, 0))} //nolint:gosec // one short call cannot skip billions
	size := 0
	for _, m := range page.Messages {
		if !q.matches(&m) {
			r.Skipped++
			continue
		}
		lastError := convert.LastError(m.LastError)
		size += m.Message.Size() + len(lastError)
		if n := len(r.Messages); n == q.Limit || n > 0 && size > q.MaxBytes {
			r.Next = r.Messages[n-1].GetId()
			break
		}
		r.Messages = append(r.Messages, &transportpb.QueuedMessage{
			Id: m.ID, Message: convert.FromMessage(m.Message), State: transportpb.QueuedState(m.State), Attempts: m.Attempts,
			PublishedAt: nanosOrZero(m.PublishedAt), Due: nanosOrZero(m.Due), Identity: m.Identity, LastError: lastError,
		})
	}
	return r
}

func (q *QueueQuery) matches(m *QueuedMessage) bool {
	return (q.State == 0 || m.State == q.State) &&
		(q.Key == "" || m.Message.Headers.Value("partition-key") == q.Key) &&
		(len(q.IDs) == 0 || slices.Contains(q.IDs, m.ID))
}

// ChangeQueued asks the transport to delete queued messages, or to make them due now.
func (s *server) ChangeQueued(ctx context.Context, r *transportpb.ChangeQueuedRequest) (*transportpb.ChangeQueuedResponse, error) {
	response := new(transportpb.ChangeQueuedResponse)
	return response, callQueues(ctx, s, "change queued messages", func(ctx context.Context, c QueueChanger) (err error) {
		q := queueFromProto(r.GetQueue())
		switch r.GetAction() {
		case transportpb.QueuedAction_QUEUED_ACTION_DELETE:
			response.Ids, err = c.DeleteQueued(ctx, q, r.GetIds())
		case transportpb.QueuedAction_QUEUED_ACTION_RUN_NOW:
			response.Ids, err = c.RunQueued(ctx, q, r.GetIds())
		default:
			err = newFault(core.FaultUnsupported, "unknown action %d for queued messages: upgrade the plugin", r.GetAction())
		}
		return err
	})
}

func queueFromProto(q *transportpb.Queue) Queue { return Queue{Name: q.GetName(), Group: q.GetGroup()} }

// nanosOrZero returns t in Unix nanoseconds, or 0 for the zero time. Unlike UnixNano, it saturates on overflow,
// so that a delay of centuries does not wrap into the past.
func nanosOrZero(t time.Time) int64 {
	if t.IsZero() {
		return 0
	}
	return int64(t.Sub(time.Unix(0, 0)))
}
