// SPDX-License-Identifier: Apache-2.0

package pluginapi

import (
	"context"
	"fmt"
	"io"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/internal/base/monitor"
	"github.com/longshore-go/longshore/internal/testkit/waittest"
	"github.com/longshore-go/longshore/internal/wire/frame"
	"github.com/longshore-go/longshore/internal/wire/transportpb"
)

// finishing is an intakeRecorder that also records Finish.
type finishing struct{ *intakeRecorder }

func (s *finishing) Finish(ctx context.Context, held []any) {
	_, limited := ctx.Deadline()
	s.record(fmt.Sprintf("finish %v %v", held, limited))
	if s.explode {
		panic("planned panic")
	}
}

// halfClose half-closes a stream and waits for its end.
func (st *stream) halfClose() {
	st.tb.Helper()
	if err := st.s.CloseSend(); err != nil {
		st.tb.Fatal(err)
	}
	st.wait("end of stream", func() bool { return st.err != nil })
}

// Finish is called once, after the last verdict, and only if the subscription ends gracefully.
func TestFinishIsCalledOnlyOnAGracefulEnd(t *testing.T) {
	const finish = "finish [] true"
	settling := make(chan struct{}, 1)
	for name, c := range map[string]struct {
		explode bool
		stuck   string // names the method that hangs in this case
		end     func(b *testHost, st *stream, q *queue)
		want    []string
	}{
		"stopped": {
			end: func(_ *testHost, st *stream, _ *queue) {
				st.send(&frame.SubscribeRequest{Stop: &transportpb.SubscribeStop{}})
				st.wait("Ended", func() bool { return len(st.ended) == 1 })
				st.settle(ack(1))
				st.halfClose()
			},
			want: []string{"received", "stop", "settle", finish, "close"},
		},
		"half-closed": {
			end:  func(_ *testHost, st *stream, _ *queue) { st.halfClose() },
			want: []string{"received", "stop", finish, "close"},
		},
		"a panic": {
			explode: true,
			end:     func(_ *testHost, st *stream, _ *queue) { st.halfClose() },
			want:    []string{"received", "stop", finish, "close"},
		},
		"the end of the source": {
			end: func(_ *testHost, st *stream, q *queue) {
				q.finish(io.EOF)
				st.wait("Ended", func() bool { return len(st.ended) == 1 })
				st.finish()
			},
			want: []string{"received", "stop", finish, "close"},
		},
		"half-closed, then the endpoint closes": {
			end: func(b *testHost, st *stream, _ *queue) {
				st.halfClose()
				if _, err := b.link.Close(b.ctx, &transportpb.CloseRequest{}); err != nil {
					t.Error(err)
				}
			},
			want: []string{"received", "stop", finish, "close"},
		},
		"the endpoint closes first": {
			end: func(b *testHost, st *stream, _ *queue) {
				if _, err := b.link.Close(b.ctx, &transportpb.CloseRequest{}); err != nil {
					t.Error(err)
				}
				st.halfClose()
			},
			want: []string{"received", "stop", "close"},
		},
		"cancelled": {
			end:  func(_ *testHost, st *stream, _ *queue) { st.cancel() },
			want: []string{"received", "stop", "close"},
		},
		"cancelled after Stop": {
			end: func(_ *testHost, st *stream, _ *queue) {
				st.send(&frame.SubscribeRequest{Stop: &transportpb.SubscribeStop{}})
				st.wait("Ended", func() bool { return len(st.ended) == 1 })
				st.cancel()
			},
			want: []string{"received", "stop", "close"},
		},
		"the host is gone": {
			end: func(b *testHost, _ *stream, _ *queue) {
				b.link.Break(nil)
				b.server.closeAfterHostExit(b.ctx)
			},
			want: []string{"received", "stop", "close"},
		},
		"Settle does not return before the host is gone": {
			stuck: "settle",
			end: func(_ *testHost, st *stream, _ *queue) {
				st.send(&frame.SubscribeRequest{Stop: &transportpb.SubscribeStop{}})
				st.wait("Ended", func() bool { return len(st.ended) == 1 })
				st.settle(ack(1))
				<-settling
				if err := st.s.CloseSend(); err != nil {
					t.Fatal(err)
				}
				st.cancel()
			},
			want: []string{"received", "stop", "settle", "close"},
		},
	} {
		t.Run(name, func(t *testing.T) {
			tr := newQueueTransport(fullCapabilities())
			var s *finishing
			tr.wrap = func(inner Subscription) Subscription {
				q, _ := inner.(*queue)
				s = &finishing{&intakeRecorder{queue: q, explode: c.explode}}
				return s
			}
			if c.stuck != "" {
				tr.settle = func(ctx context.Context, _ *queue, vs []Verdict) []Result {
					settling <- struct{}{}
					<-ctx.Done()
					return failedResults(len(vs), toFault("settle", ctx.Err()))
				}
			}
			b := serve(t, tr).connect()
			q := tr.queue("q")
			q.fill(2, 1)
			st := b.subscribe("q")
			st.credit(10, 1<<20)
			st.got(2)
			c.end(b, st, q)
			waittest.Until(t, "the subscription is closed", func() bool {
				return strings.HasSuffix(strings.Join(s.recorded(), " "), "close")
			})
			got := s.recorded()
			if i := slices.Index(got, "settle"); i > 0 && got[i-1] == "received" { // Settle and StopIntake may run in either order
				got[i], got[i+1] = got[i+1], got[i]
			}
			if d := cmp.Diff(c.want, got); d != "" {
				t.Errorf("calls (-want +got):\n%s", d)
			}
		})
	}
}

// A Receive that has not returned may still take messages, so the SDK cannot know which ones are unsettled.
func TestNoFinishWithAReceiveInFlight(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		tr := newQueueTransport(fullCapabilities())
		in, free, closed := make(chan struct{}, 1), make(chan struct{}), make(chan []string, 1)
		defer close(free)
		tr.receive = func(context.Context, *queue, Room) (Batch, error) {
			in <- struct{}{}
			<-free
			return Batch{}, io.EOF
		}
		tr.wrap = func(inner Subscription) Subscription {
			q, _ := inner.(*queue)
			return &closeRecorder{finishing{&intakeRecorder{queue: q}}, closed}
		}
		b := serveWithTimeout(t, tr, defaultAbandonTimeout).connect()
		st := b.subscribe("q")
		st.credit(1, 1)
		<-in
		st.finish()
		if d := cmp.Diff([]string{"close"}, <-closed); d != "" {
			t.Errorf("calls (-want +got):\n%s", d)
		}
	})
}

// closeRecorder sends its recorded calls on a channel when Close is called.
type closeRecorder struct {
	finishing
	closed chan []string
}

func (s *closeRecorder) Close(ctx context.Context) error {
	err := s.finishing.Close(ctx)
	s.closed <- s.recorded()
	return err
}

// finishRecorder records the handles passed to Finish.
type finishRecorder struct {
	*source
	held [][]any
}

func (s *finishRecorder) Finish(_ context.Context, held []any) { s.held = append(s.held, held) }

// Held passes Finish the handles of all requeues that it has not sent yet, including those that are due.
func TestHeldPassesUnsentRequeuesToFinish(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		src := &finishRecorder{source: newSource(requeueNow())}
		sub := Held(src, 2)
		sub.Profiles()
		p := featuresOf(sub)
		p.deferrer.setAcceptFunc(func([]uint64) {})
		sub.Settle(t.Context(), []Verdict{
			requeue("handed back", time.Second), requeue("held", time.Hour),
			{Handle: "acked", Kind: core.VerdictAck}, requeue("not accepted", time.Hour),
		})
		time.Sleep(2 * time.Second)
		h, _ := sub.(*held)
		h.sourceLock <- struct{}{} // simulate a Settle call in progress
		rs, _, _ := h.splitDelayed([]Verdict{requeue("due", time.Second)}, make([]Result, 1))
		if len(rs) > 0 {
			t.Fatalf("passed on: %v", rs)
		}
		monitor.Signal(h.dueChanged)
		time.Sleep(2 * time.Second)
		p.finisher.Finish(t.Context(), []any{"of a wrapper"})
		<-h.sourceLock
		if err := sub.Close(t.Context()); err != nil {
			t.Error(err)
		}
		for _, held := range src.held {
			slices.SortFunc(held, func(a, b any) int { return strings.Compare(a.(string), b.(string)) })
		}
		if d := cmp.Diff([][]any{{"due", "held", "not accepted", "of a wrapper"}}, src.held); d != "" {
			t.Errorf("handles passed to Finish (-want +got):\n%s", d)
		}
	})
}

// If a requeue fails while Finish is stopping Held, its handle is still passed to the source's Finish.
func TestHeldPassesAFailedRequeueToFinish(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		src := &finishRecorder{source: newSource(requeueNow())}
		src.fail = 1
		sub := Held(src, 0)
		sub.Profiles()
		sub.Settle(t.Context(), []Verdict{requeue("a", time.Second)})
		time.Sleep(time.Second) // the requeue is now in the source's Settle, which takes a millisecond
		featuresOf(sub).finisher.Finish(t.Context(), nil)
		if err := sub.Close(t.Context()); err != nil {
			t.Error(err)
		}
		if d := cmp.Diff([][]any{{"a"}}, src.held); d != "" {
			t.Errorf("handles passed to Finish (-want +got):\n%s", d)
		}
	})
}

// If a requeue hangs, its outcome is unknown, so Held does not call the source's Finish.
func TestHeldSkipsFinishIfARequeueHangs(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		free := make(chan struct{})
		src := &blockedSettler{finishRecorder{source: newSource(requeueNow())}, free}
		sub := Held(src, 0)
		sub.Profiles()
		sub.Settle(t.Context(), []Verdict{requeue("a", time.Second)})
		time.Sleep(2 * time.Second)
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		featuresOf(sub).finisher.Finish(ctx, nil)
		if len(src.held) > 0 {
			t.Errorf("Finish was called with %v, want no call", src.held)
		}
		close(free)
		if err := sub.Close(t.Context()); err != nil {
			t.Error(err)
		}
	})
}

// blockedSettler blocks in Settle until the test releases it.
type blockedSettler struct {
	finishRecorder
	free chan struct{}
}

func (s *blockedSettler) Settle(_ context.Context, vs []Verdict) []Result {
	<-s.free
	return make([]Result, len(vs))
}
