// SPDX-License-Identifier: Apache-2.0

package pluginapi

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/internal/wire/frame"
	"github.com/longshore-go/longshore/internal/wire/transportpb"
)

// fullFeatured is a source that implements the optional interfaces.
type fullFeatured struct {
	*source
	released, late []any
	stops          int
	ended          []any
}

func (c *fullFeatured) Finish(_ context.Context, held []any) { c.ended = append(c.ended, held...) }

func (c *fullFeatured) StopIntake() { c.stops++ }

func (c *fullFeatured) Release(handles []any) { c.released = append(c.released, handles...) }

func (c *fullFeatured) AckLate(_ context.Context, handles []any) []Result {
	c.late = append(c.late, handles...)
	return make([]Result, len(handles))
}

func (c *fullFeatured) Seek(_ context.Context, to Position) error {
	if to.Kind == PositionEnd {
		return newFault(core.FaultUnsupported, "no end")
	}
	return nil
}

func TestHeldForwardsOptionalCallsToItsSource(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		src := &fullFeatured{source: newSource(requeueNow())}
		sub := Held(src, 0)
		sub.Profiles()
		p := featuresOf(sub)
		src.put(Delivery{Handle: "a", Scope: "s"}, Delivery{Handle: "b", Scope: "s"})
		if _, err := sub.Receive(t.Context(), Room{Messages: 9, Bytes: 9}); err != nil {
			t.Fatal(err)
		}
		p.releaser.Release([]any{"b"})
		if rs := p.lateAcker.AckLate(t.Context(), []any{"z"}); len(rs) != 1 {
			t.Errorf("late acks: %v", rs)
		}
		sub.Settle(t.Context(), []Verdict{requeue("a", time.Second)})
		if err := p.seeker.Seek(t.Context(), Position{Kind: PositionEnd}); err == nil {
			t.Error("Seek succeeded, want the source's error")
		}
		if err := p.seeker.Seek(t.Context(), Position{Kind: PositionBeginning}); err != nil {
			t.Error(err)
		}
		time.Sleep(5 * time.Second)
		if n := src.recorded(); len(n) != 0 {
			t.Errorf("requeued after a seek: %v", n)
		}
		if d := cmp.Diff([][]any{{"b"}, {"z"}}, [][]any{src.released, src.late}); d != "" {
			t.Errorf("passed on (-want +got):\n%s", d)
		}
		p.stopper.StopIntake()
		if src.stops != 1 {
			t.Errorf("StopIntake was called %d times, want once", src.stops)
		}
		if err := sub.Close(t.Context()); err != nil {
			t.Error(err)
		}
		gone, cancel := context.WithCancel(t.Context())
		cancel()
		h, _ := sub.(*held)
		h.sourceLock <- struct{}{} // simulate a Settle call in progress
		if rs := sub.Settle(gone, []Verdict{{Kind: core.VerdictAck}}); rs[0].Status != ResultFailed {
			t.Errorf("settle with a context that has ended: %+v", rs)
		}
		if rs := h.AckLate(gone, []any{1}); rs[0].Status != ResultFailed {
			t.Errorf("late ack with a context that has ended: %+v", rs)
		}
	})
}

func TestCumulativeForwardsOptionalCallsToItsSource(t *testing.T) {
	src := &fullFeatured{source: newSource(cumulativeCaps())}
	sub := Cumulative(src)
	p := featuresOf(sub)
	src.put(Delivery{Handle: 1}, Delivery{Handle: 2})
	if _, err := sub.Receive(t.Context(), Room{Messages: 9, Bytes: 9}); err != nil {
		t.Fatal(err)
	}
	p.stopper.StopIntake()
	if src.stops != 1 {
		t.Errorf("StopIntake was called %d times, want once", src.stops)
	}
	p.finisher.Finish(t.Context(), []any{3})
	if len(src.ended) != 1 {
		t.Errorf("Finish got %v, want one handle", src.ended)
	}
	p.releaser.Release([]any{1})
	if d := cmp.Diff([]any{1}, src.released); d != "" {
		t.Errorf("released (-want +got):\n%s", d)
	}
	if err := p.seeker.Seek(t.Context(), Position{Kind: PositionEnd}); err == nil {
		t.Error("Seek succeeded, want the source's error")
	}
	if err := p.seeker.Seek(t.Context(), Position{Kind: PositionBeginning}); err != nil {
		t.Error(err)
	}
	src.put(Delivery{Handle: 3})
	if _, err := sub.Receive(t.Context(), Room{Messages: 9, Bytes: 9}); err != nil {
		t.Fatal(err)
	}
	rs := sub.Settle(t.Context(), []Verdict{{Handle: 2, Kind: core.VerdictAck}, {Handle: 3, Kind: core.VerdictAck}})
	if rs[0].Status != ResultStale || rs[1].Status != ResultDone || src.recorded()[0].Handle != 3 {
		t.Errorf("after a seek: %+v, the source got %v", rs, src.recorded())
	}
}

func TestWrappersAddNoOptionalInterfacesToAPlainSource(t *testing.T) {
	for name, s := range map[string]Subscription{
		"held": Held(newSource(requeueNow()), 0), "cumulative": Cumulative(newSource(cumulativeCaps())),
	} {
		if p := featuresOf(s); p.stopper != nil || p.lateAcker != nil || p.finisher != nil {
			t.Errorf("%s: %+v", name, p)
		}
	}
}

// When a held requeue becomes due, Held accepts the oldest requeue that was over its limit.
func TestHeldAcceptsTheNextRequeueWhenOneIsDue(t *testing.T) {
	synctest.Test(t, testHeldAcceptsTheNextRequeue)
}

func testHeldAcceptsTheNextRequeue(t *testing.T) {
	tr := newQueueTransport(HeldCapabilities(requeueNow()))
	tr.offers = []core.Capabilities{requeueNow()}
	tr.wrap = func(s Subscription) Subscription { return Held(s, 1) }
	b := serve(t, tr).connect()
	tr.queue("q").fill(3, 1)
	st := b.subscribe("q")
	st.credit(3, 1<<20)
	st.got(3)
	st.settle(
		frame.VerdictRun{First: 1, Kind: core.VerdictRequeue, Delay: 50 * time.Millisecond, WantResult: true},
		frame.VerdictRun{First: 2, Kind: core.VerdictRequeue, Delay: time.Hour, WantResult: true},
		frame.VerdictRun{First: 3, Kind: core.VerdictRequeue, Delay: time.Hour, WantResult: true},
	)
	want := map[uint64]frame.SettleStatus{1: frame.SettleDone, 2: frame.SettleDone}
	if d := cmp.Diff(want, st.results(2)); d != "" {
		t.Errorf("accepted (-want +got):\n%s", d)
	}
	st.got(4) // the first message is redelivered
	st.mu.Lock()
	if n := len(st.settled); n != 2 {
		t.Errorf("%d answers, want 2: Held accepts one requeue at a time", n)
	}
	st.mu.Unlock()
	st.finish()
}

func TestUnknownPurposeBecomesUnspecified(t *testing.T) {
	if got := purposeFromWire(99); got != PurposeUnspecified {
		t.Errorf("purpose %d", got)
	}
	for _, p := range []transportpb.Purpose{-1, 99} {
		if got := purposeFromProto(p); got != PurposeUnspecified {
			t.Errorf("purpose %d of %d", got, p)
		}
	}
}
