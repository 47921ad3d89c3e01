// SPDX-License-Identifier: Apache-2.0

package pluginapi

import (
	"context"
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/internal/testkit/waittest"
	"github.com/longshore-go/longshore/internal/wire/frame"
	"github.com/longshore-go/longshore/internal/wire/transportpb"
)

// Close applies the verdicts that it has already received, and returns the resume state. Later verdicts fail.
func TestCloseAppliesQueuedVerdicts(t *testing.T) {
	tr := newQueueTransport(fullCapabilities())
	in, gate := make(chan struct{}, 9), make(chan struct{})
	tr.settle = func(_ context.Context, q *queue, vs []Verdict) []Result {
		in <- struct{}{}
		<-gate
		return q.apply(vs)
	}
	left := -1
	tr.closed = func(context.Context) ([]byte, error) {
		left = tr.queue("q").left()
		return []byte("r"), nil
	}
	b := serve(t, tr).connect()
	tr.queue("q").fill(4, 1)
	st := b.subscribe("q")
	st.credit(10, 1<<20)
	st.got(4)
	st.settle(ack(1))
	<-in
	st.settle(ack(2), ack(3))
	waittest.Until(t, "the verdicts are read", func() bool {
		b.server.mu.Lock()
		x := b.server.subs[0]
		b.server.mu.Unlock()
		x.mu.Lock()
		defer x.mu.Unlock()
		return len(x.queuedVerdicts) == 2
	})
	type answer struct {
		r   *transportpb.CloseResponse
		err error
	}
	closed := make(chan answer)
	go func() {
		r, err := b.link.Close(b.ctx, &transportpb.CloseRequest{})
		closed <- answer{r, err}
	}()
	st.wait("Ended", func() bool { return len(st.ended) == 1 })
	close(gate)
	a := <-closed
	if a.err != nil || string(a.r.GetResume()) != "r" || left != 1 {
		t.Errorf("Close: %v %v, with %d unsettled, want 1", a.r, a.err, left)
	}
	st.settle(ack(4))
	if got := st.results(4)[4]; got != frame.SettleFailed {
		t.Errorf("verdict after Close: %d", got)
	}
	st.finish()
}

func TestCloseThatHangsTimesOut(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		tr := newQueueTransport(fullCapabilities())
		free := make(chan struct{})
		tr.closed = func(context.Context) ([]byte, error) { <-free; return nil, nil }
		b := serve(t, tr).connect()
		began := time.Now()
		_, err := b.link.Close(b.ctx, &transportpb.CloseRequest{Limit: int64(time.Second)})
		if took, want := time.Since(began), time.Second+closeGrace; toFault("", err).Code != core.FaultTimeout || took != want {
			t.Errorf("got %v after %v, want a timeout after %v", err, took, want)
		}
		close(free)
	})
}

func TestHostExitDuringCloseDoesNotInterruptTheFlush(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		tr := newQueueTransport(fullCapabilities())
		in, free := make(chan struct{}), make(chan struct{})
		var cut error
		tr.closed = func(ctx context.Context) ([]byte, error) {
			close(in)
			select {
			case <-free:
			case <-ctx.Done():
				cut = ctx.Err()
			}
			return nil, nil
		}
		b := serve(t, tr).connect()
		go func() { _, _ = b.link.Close(b.ctx, &transportpb.CloseRequest{}) }()
		<-in
		b.link.Break(nil)
		time.AfterFunc(time.Second, func() { close(free) })
		b.server.closeAfterHostExit(t.Context())
		if cut != nil {
			t.Errorf("the flush was interrupted: %v", cut)
		}
	})
}

func TestHostGoneDistinguishesAHostExitFromClose(t *testing.T) {
	for name, end := range map[string]func(b *testHost){
		"closed": func(b *testHost) { _, _ = b.link.Close(b.ctx, &transportpb.CloseRequest{}) },
		"gone":   func(b *testHost) { b.server.closeAfterHostExit(b.ctx) },
	} {
		tr := newQueueTransport(fullCapabilities())
		hostGone := make(chan bool, 1)
		tr.closed = func(ctx context.Context) ([]byte, error) {
			hostGone <- HostGone(ctx)
			return nil, nil
		}
		end(serve(t, tr).connect())
		if got := <-hostGone; got != (name == "gone") {
			t.Errorf("%s: HostGone is %v", name, got)
		}
	}
}

// If the transport's Close times out, the host still gets the resume state for the next plugin process.
func TestCloseThatTimesOutReturnsTheResumeState(t *testing.T) {
	synctest.Test(t, testCloseThatTimesOut)
}

func testCloseThatTimesOut(t *testing.T) {
	tr := newQueueTransport(fullCapabilities())
	tr.closed = func(ctx context.Context) ([]byte, error) {
		<-ctx.Done()
		return []byte("resume"), fmt.Errorf("flush: %w", ctx.Err())
	}
	b := serve(t, tr).connect()
	r, err := b.link.Close(b.ctx, &transportpb.CloseRequest{Limit: int64(20 * time.Millisecond)})
	if err != nil || string(r.GetResume()) != "resume" {
		t.Errorf("Close: %q, %v", r.GetResume(), err)
	}
}
