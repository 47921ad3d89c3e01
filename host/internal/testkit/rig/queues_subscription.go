// SPDX-License-Identifier: Apache-2.0

package rig

import (
	"context"
	"errors"
	"io"
	"slices"
	"strconv"
	"time"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/pluginapi"
)

// QueueSub reads one queue.
type QueueSub struct {
	q      *Queues
	name   string
	x      *Queue
	Mine   map[*Item]bool
	caught bool
	receipts
}

type drainingSub struct{ *QueueSub }

// Drain ends the subscription once its queue is empty.
func (s drainingSub) Drain() { s.q.End(s.name) }

func (s *QueueSub) Profiles() []core.Capabilities {
	if s.q.Narrowed != nil {
		return s.q.Narrowed(s.name)
	}
	return s.q.profilesOf(s.name)
}

func (s *QueueSub) Receive(ctx context.Context, room pluginapi.Room) (pluginapi.Batch, error) {
	s.sendReceipts(room)
	for {
		s.q.Mu.Lock()
		n := min(room.Messages, len(s.x.Ready))
		if b := (pluginapi.Batch{Reports: s.x.Strange}); len(b.Reports) > 0 {
			s.x.Strange = nil
			s.q.Mu.Unlock()
			return b, nil
		}
		if n > 0 {
			s.takeReceipts()
			var b pluginapi.Batch
			for _, i := range s.x.Ready[:n] {
				i.Count++
				s.x.out[i], s.Mine[i] = true, true
				s.x.received++
				d := pluginapi.Delivery{
					Handle: i, Message: i.M, Identity: i.M.Payload, Carry: i.carry,
					Position: strconv.AppendInt(nil, int64(s.x.received), 10),
				}
				if s.q.Source.Counts == core.CountNative {
					d.Attempt = i.Count
				}
				if s.q.Delivered != nil {
					s.q.Delivered(i.M)
				}
				b.Deliveries = append(b.Deliveries, d)
			}
			s.x.Ready = slices.Clone(s.x.Ready[n:])
			s.caught = false
			s.q.Mu.Unlock()
			return b, nil
		}
		if err := s.x.fault; err != nil {
			s.x.fault = nil
			s.q.Mu.Unlock()
			return pluginapi.Batch{}, err
		}
		if s.x.ended && len(s.x.Ready) == 0 {
			s.q.Mu.Unlock()
			return pluginapi.Batch{}, io.EOF
		}
		if s.x.replays && !s.caught && len(s.x.Ready) == 0 {
			s.caught = true
			s.q.Mu.Unlock()
			return pluginapi.Batch{CaughtUp: true}, nil
		}
		wake := s.x.wake
		s.q.Mu.Unlock()
		select {
		case <-wake:
		case <-ctx.Done():
			return pluginapi.Batch{}, ctx.Err()
		}
	}
}

func (s *QueueSub) Settle(_ context.Context, vs []pluginapi.Verdict) []pluginapi.Result {
	s.q.Mu.Lock()
	defer s.q.Mu.Unlock()
	out := make([]pluginapi.Result, len(vs))
	for n, v := range vs {
		out[n] = s.settle(v)
	}
	return out
}

func (s *QueueSub) settle(v pluginapi.Verdict) pluginapi.Result {
	i, ok := v.Handle.(*Item)
	if !ok || !s.Mine[i] {
		return pluginapi.Result{Status: pluginapi.ResultStale}
	}
	words := map[core.VerdictKind]string{
		core.VerdictAck: "ack", core.VerdictReject: "reject", core.VerdictRequeue: "requeue", core.VerdictRelease: "release",
	}
	if s.q.Settled != nil {
		s.q.Settled(i.M, v)
	}
	s.x.verdicts = append(s.x.verdicts, words[v.Kind]+" "+string(i.M.Payload))
	switch v.Kind {
	case core.VerdictAck, core.VerdictReject:
		delete(s.Mine, i)
		delete(s.x.out, i)
	case core.VerdictRequeue:
		delete(s.Mine, i)
		delete(s.x.out, i)
		s.x.Ready = append(s.x.Ready, i)
		s.x.wakeReaders()
	}
	return pluginapi.Result{Status: pluginapi.ResultDone}
}

func (s *QueueSub) Close(context.Context) error {
	s.StopIntake()
	return nil
}

// ErrBroken is the error that fakes return for an injected failure.
var ErrBroken = errors.New("broken on purpose")

// sendReceipts runs at the start of Receive, when the host has the previous batch. It sends that batch's
// receipts. If the host has no room for more messages, it also sends the remaining receipts.
func (s *QueueSub) sendReceipts(room pluginapi.Room) {
	s.q.Mu.Lock()
	due := s.taken
	s.taken, s.takes = nil, room.Messages > 0
	if !s.takes {
		due = append(due, s.early...)
		s.early = nil
	}
	s.q.Mu.Unlock()
	for _, f := range due {
		f()
	}
}

// takeReceipts assigns the waiting receipts to the batch that Receive is about to return.
func (s *QueueSub) takeReceipts() {
	s.taken = append(s.taken, s.early...)
	s.early = nil
}

// StopIntake sends all delayed receipts, because Receive will not be called again.
func (s *QueueSub) StopIntake() {
	s.q.Mu.Lock()
	due := append(s.taken, s.early...)
	s.taken, s.early, s.shut = nil, nil, true
	s.q.Mu.Unlock()
	for _, f := range due {
		f()
	}
}

// RefuseFor returns a Published hook that refuses every publish to name with a transient fault.
func RefuseFor(name string) func(pluginapi.Outgoing) *pluginapi.Receipt {
	return func(m pluginapi.Outgoing) *pluginapi.Receipt {
		if m.Message.Name != name {
			return nil
		}
		return &pluginapi.Receipt{
			Status: pluginapi.ReceiptRefused,
			Fault:  &core.Fault{Code: core.FaultUnavailable, Message: "no peer", Transient: true},
		}
	}
}

// Unavailable returns a transient fault.
func Unavailable(text string) error {
	return &core.Fault{Code: core.FaultUnavailable, Message: text, Transient: true, RetryAfter: time.Millisecond}
}
