// SPDX-License-Identifier: Apache-2.0

package publish

import (
	"context"
	"io"
	"testing"
	"testing/synctest"
	"time"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host/internal/base/clock"
	"github.com/longshore-go/longshore/internal/fate"
	"github.com/longshore-go/longshore/internal/wire/frame"
)

// manualStream confirms the publishes whose IDs a test passes to it.
type manualStream struct {
	confirm chan uint64
	ended   <-chan struct{}
}

func (manualStream) Send(p *frame.Publishes) error {
	p.Release()
	return nil
}

func (manualStream) CloseSend() error { return nil }

func (s manualStream) Recv(rs []frame.Receipt) ([]frame.Receipt, error) {
	select {
	case id := <-s.confirm:
		return append(rs, frame.Receipt{ID: id, Status: frame.ReceiptConfirmed}), nil
	case <-s.ended:
		return rs, io.EOF
	}
}

func TestTaskWaitsOnlyWhileEarlierPublishesGetReceipts(t *testing.T) {
	const tasks, unanswered = 10, 4
	synctest.Test(t, func(t *testing.T) {
		w, alarms := New(Options{Messages: 3}), clock.New()
		defer alarms.Close()
		defer w.Close()
		ctx, cancel := context.WithCancel(t.Context())
		stream := manualStream{make(chan uint64), ctx.Done()}
		w.Attach(stream, 1, cancel)
		results := make(chan fate.Result, tasks)
		for range tasks {
			task := &Task{
				Window: w, Clock: alarms, Message: frame.Outgoing{Message: core.Message{Name: "events"}},
				Deadline: time.Now().Add(time.Minute), QueueTimeout: time.Minute, ResendUnknown: true,
				Done: func(o Outcome) { results <- o.Result },
			}
			task.Start()
		}
		for id := uint64(1); id <= tasks; id++ {
			if id != unanswered {
				time.Sleep(40 * time.Second)
				stream.confirm <- id
			}
		}
		for n := 1; n <= tasks; n++ {
			want := fate.ResultDone
			if n == unanswered+1 { // the unanswered publish times out only after the next one is confirmed
				want = fate.ResultTransient
			}
			if got := <-results; got != want {
				t.Errorf("result %d: got %v, want %v", n, got, want)
			}
		}
	})
}
