// SPDX-License-Identifier: Apache-2.0

package pluginapi

import (
	"context"
	"errors"
	"io"
	"strings"
	"sync"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/longshore-go/longshore/internal/testkit/waittest"

	"github.com/longshore-go/longshore/internal/wire/frame"
	"github.com/longshore-go/longshore/internal/wire/transportpb"
)

// intakeRecorder is a subscription that records when its methods are called and return.
type intakeRecorder struct {
	*queue
	explode bool

	mu    sync.Mutex
	calls []string
}

func (s *intakeRecorder) record(call string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.calls = append(s.calls, call)
}

// recorded returns the recorded calls, starting at the last Receive.
func (s *intakeRecorder) recorded() []string {
	s.mu.Lock()
	defer s.mu.Unlock()
	for i := len(s.calls) - 1; i > 0; i-- {
		if s.calls[i] == "received" {
			return append([]string(nil), s.calls[i:]...)
		}
	}
	return append([]string(nil), s.calls...)
}

func (s *intakeRecorder) Receive(ctx context.Context, room Room) (Batch, error) {
	defer s.record("received")
	return s.queue.Receive(ctx, room)
}

func (s *intakeRecorder) Settle(ctx context.Context, vs []Verdict) []Result {
	s.record("settle")
	return s.queue.Settle(ctx, vs)
}

func (s *intakeRecorder) StopIntake() {
	s.record("stop")
	if s.explode {
		panic("planned panic")
	}
}

func (s *intakeRecorder) Close(ctx context.Context) error {
	s.record("close")
	return s.queue.Close(ctx)
}

// However the subscription ends, StopIntake is called exactly once, after the last Receive.
func TestStopIntakeFollowsTheLastReceive(t *testing.T) {
	for name, c := range map[string]struct {
		explode bool
		end     func(b *testHost, st *stream, q *queue)
		want    []string
	}{
		"stop": {
			end: func(_ *testHost, st *stream, _ *queue) {
				st.send(&frame.SubscribeRequest{Stop: &transportpb.SubscribeStop{}})
				st.wait("Ended", func() bool { return len(st.ended) == 1 })
				st.settle(ack(1))
				st.results(1)
				st.finish()
			},
			want: []string{"received", "stop", "settle", "close"},
		},
		"a panic": {
			explode: true,
			end:     func(_ *testHost, st *stream, _ *queue) { st.finish() },
			want:    []string{"received", "stop", "close"},
		},
		"half-closed": {
			end: func(_ *testHost, st *stream, _ *queue) {
				if err := st.s.CloseSend(); err != nil {
					t.Fatal(err)
				}
				st.wait("end of stream", func() bool { return st.err != nil })
			},
			want: []string{"received", "stop", "close"},
		},
		"the host is gone": {
			end:  func(_ *testHost, st *stream, _ *queue) { st.cancel() },
			want: []string{"received", "stop", "close"},
		},
		"the end of the source": {
			end: func(_ *testHost, st *stream, q *queue) {
				q.finish(io.EOF)
				st.wait("Ended", func() bool { return len(st.ended) == 1 })
				st.finish()
			},
			want: []string{"received", "stop", "close"},
		},
		"a source that fails": {
			end: func(_ *testHost, st *stream, q *queue) {
				q.finish(errors.New("gone"))
				st.wait("Ended", func() bool { return len(st.ended) == 1 })
				st.cancel()
			},
			want: []string{"received", "stop", "close"},
		},
	} {
		t.Run(name, func(t *testing.T) {
			tr := newQueueTransport(fullCapabilities())
			var s *intakeRecorder
			tr.wrap = func(inner Subscription) Subscription {
				q, _ := inner.(*queue)
				s = &intakeRecorder{queue: q, explode: c.explode}
				return s
			}
			b := serve(t, tr).connect()
			q := tr.queue("q")
			q.fill(1, 1)
			st := b.subscribe("q")
			st.credit(10, 1<<20)
			st.got(1)
			c.end(b, st, q)
			waittest.Until(t, "the subscription is closed", func() bool {
				return strings.HasSuffix(strings.Join(s.recorded(), " "), "close")
			})
			if d := cmp.Diff(c.want, s.recorded()); d != "" {
				t.Errorf("calls (-want +got):\n%s", d)
			}
		})
	}
}

// drainingQueue is a queue that implements Drainer.
type drainingQueue struct {
	*queue
	drains chan struct{}
}

func (q drainingQueue) Drain() { q.drains <- struct{}{} }

func TestDrainKeepsReceiving(t *testing.T) {
	for name, end := range map[string]func(*stream, *queue){
		"until the transport ends": func(_ *stream, q *queue) { q.finish(io.EOF) },
		"until a plain stop":       func(st *stream, _ *queue) { st.send(&frame.SubscribeRequest{Stop: &transportpb.SubscribeStop{}}) },
	} {
		t.Run(name, func(t *testing.T) {
			tr := newQueueTransport(fullCapabilities())
			drains := make(chan struct{}, 1)
			tr.wrap = func(inner Subscription) Subscription {
				q, _ := inner.(*queue)
				return drainingQueue{q, drains}
			}
			st := serve(t, tr).connect().subscribe("q")
			st.credit(10, 1<<20)
			st.send(&frame.SubscribeRequest{Stop: &transportpb.SubscribeStop{Drain: true}})
			waittest.Receive(t, drains)
			q := tr.queue("q")
			q.fill(2, 1)
			st.got(2)
			end(st, q)
			st.wait("Ended", func() bool { return len(st.ended) == 1 })
			if f := st.ended[0].GetFault(); f != nil {
				t.Errorf("ended with %v", f)
			}
			st.finish()
		})
	}
}

func TestDrainWithoutADrainerIsAPlainStop(t *testing.T) {
	st := serve(t, newQueueTransport(fullCapabilities())).connect().subscribe("q")
	st.credit(10, 1<<20)
	st.send(&frame.SubscribeRequest{Stop: &transportpb.SubscribeStop{Drain: true}})
	st.wait("Ended", func() bool { return len(st.ended) == 1 })
	if f := st.ended[0].GetFault(); f != nil {
		t.Errorf("ended with %v", f)
	}
	st.finish()
}
