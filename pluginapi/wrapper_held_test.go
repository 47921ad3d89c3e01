// SPDX-License-Identifier: Apache-2.0

package pluginapi

import (
	"context"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/longshore-go/longshore/internal/testkit/waittest"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/internal/wire/frame"
)

func requeueNow() core.Capabilities {
	return core.Capabilities{
		Ack: core.AckSingle, Requeue: core.RequeueNow, Counts: core.CountNative, Unsettled: core.UnsettledOnDisconnect,
	}
}

// source is a subscription that records each verdict and its time.
type source struct {
	queue
	begin time.Time
	fail  int // how many of the next verdicts fail
	mu2   sync.Mutex
	log   []recordedVerdict
	inUse int
}

type recordedVerdict struct {
	Handle any
	Kind   core.VerdictKind
	Delay  time.Duration
	At     time.Duration
}

func newSource(caps ...core.Capabilities) *source {
	return &source{
		queue: queue{t: newQueueTransport(caps...), unsettled: make(map[any]Delivery), wake: make(chan struct{}, 1)},
		begin: time.Now(),
	}
}

func (s *source) Settle(_ context.Context, vs []Verdict) []Result {
	s.mu2.Lock()
	s.inUse++
	if s.inUse > 1 {
		panic("two calls of Settle at a time")
	}
	s.mu2.Unlock()
	time.Sleep(time.Millisecond) // lets a concurrent call overlap; under synctest this takes no real time
	s.mu2.Lock()
	defer s.mu2.Unlock()
	s.inUse--
	rs := make([]Result, len(vs))
	for i, v := range vs {
		s.log = append(s.log, recordedVerdict{v.Handle, v.Kind, v.Delay, time.Since(s.begin).Truncate(10 * time.Millisecond)})
		rs[i] = Result{Status: ResultDone}
		if s.fail > 0 {
			s.fail--
			rs[i] = Result{Status: ResultFailed, Fault: newFault(core.FaultUnavailable, "not now")}
		}
	}
	return rs
}

func (s *source) recorded() []recordedVerdict {
	s.mu2.Lock()
	defer s.mu2.Unlock()
	return slices.Clone(s.log)
}

func requeue(h any, d time.Duration) Verdict {
	return Verdict{Handle: h, Kind: core.VerdictRequeue, Delay: d}
}

func TestHeldRequeuesInOrderOfDueTime(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		src := newSource(requeueNow())
		sub := Held(src, 0)
		if c := sub.Profiles()[0]; c.Requeue != core.RequeueDelayed || c.Valid() != nil {
			t.Errorf("profile %+v", c)
		}
		rs := sub.Settle(t.Context(), []Verdict{
			requeue("c", 3*time.Second), requeue("a", time.Second), {Handle: "x", Kind: core.VerdictAck},
			requeue("b", 2*time.Second), requeue("b2", 2*time.Second), {Handle: "y", Kind: core.VerdictRequeue},
		})
		for i, r := range rs {
			if r.Status != ResultDone {
				t.Errorf("result %d: %+v", i, r)
			}
		}
		time.Sleep(10 * time.Second)
		want := []recordedVerdict{
			{"x", core.VerdictAck, 0, 0}, {"y", core.VerdictRequeue, 0, 0},
			{"a", core.VerdictRequeue, 0, time.Second}, {"b", core.VerdictRequeue, 0, 2 * time.Second},
			{"b2", core.VerdictRequeue, 0, 2 * time.Second}, {"c", core.VerdictRequeue, 0, 3 * time.Second},
		}
		if d := cmp.Diff(want, src.recorded()); d != "" {
			t.Errorf("verdicts (-want +got):\n%s", d)
		}
		if err := sub.Close(t.Context()); err != nil {
			t.Error(err)
		}
	})
}

// reusingSource returns the same memory from every call of Settle, as package driver does.
type reusingSource struct {
	*source
	results []Result
}

func (s *reusingSource) Settle(ctx context.Context, vs []Verdict) []Result {
	s.results = append(s.results[:0], s.source.Settle(ctx, vs)...)
	return s.results
}

func TestHeldRequeueDoesNotOverwriteTheResultOfAnAck(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		src := &reusingSource{source: newSource(requeueNow())}
		src.fail = 1
		sub := Held(src, 0)
		sub.Settle(t.Context(), []Verdict{requeue("a", time.Second)})
		failed := sub.Settle(t.Context(), []Verdict{{Handle: "b", Kind: core.VerdictAck}})
		time.Sleep(2 * time.Second)
		synctest.Wait()
		if len(src.recorded()) != 2 || failed[0].Status != ResultFailed {
			t.Errorf("got %+v for the failed ack, after the verdicts %+v", failed[0], src.recorded())
		}
		if err := sub.Close(t.Context()); err != nil {
			t.Error(err)
		}
	})
}

func TestHeldRetriesAFailedRequeue(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		src := newSource(requeueNow())
		src.fail = 2
		sub := Held(src, 0)
		sub.Profiles()
		sub.Settle(t.Context(), []Verdict{requeue("a", time.Second)})
		time.Sleep(10 * time.Second)
		if n := len(src.recorded()); n != 3 {
			t.Errorf("%d tries, want 3: %v", n, src.recorded())
		}
		src.putBatch(Batch{CaughtUp: true})
		b, err := sub.Receive(t.Context(), Room{})
		if err != nil || len(b.Reports) != 2 || b.Reports[0].Fault.Code != core.FaultUnavailable {
			t.Errorf("reported %+v, %v", b, err)
		}
		if err := sub.Close(t.Context()); err != nil {
			t.Error(err)
		}
	})
}

func TestHeldDropsTheRequeuesOfVoidedDeliveries(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		src := newSource(requeueNow())
		sub := Held(src, 0)
		sub.Profiles()
		for _, h := range []string{"a", "b", "c", "d"} {
			src.put(Delivery{Handle: h, Scope: map[string]string{"b": "s", "c": "s"}[h]})
		}
		if _, err := sub.Receive(t.Context(), Room{Messages: 9, Bytes: 9}); err != nil {
			t.Fatal(err)
		}
		sub.Settle(t.Context(), []Verdict{requeue("a", time.Second), requeue("b", time.Second), requeue("c", time.Second), requeue("d", time.Second)})
		src.putBatch(Batch{Voids: []Void{{Scope: "s"}, {Handles: []any{"a"}}}})
		if _, err := sub.Receive(t.Context(), Room{}); err != nil {
			t.Fatal(err)
		}
		time.Sleep(5 * time.Second)
		if d := cmp.Diff([]recordedVerdict{{"d", core.VerdictRequeue, 0, time.Second}}, src.recorded()); d != "" {
			t.Errorf("verdicts (-want +got):\n%s", d)
		}
		if err := sub.Close(t.Context()); err != nil {
			t.Error(err)
		}
	})
}

func TestHeldCloseRequeuesNothing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		src := newSource(requeueNow())
		sub := Held(src, 0)
		sub.Profiles()
		sub.Settle(t.Context(), []Verdict{requeue("a", time.Second)})
		if err := sub.Close(t.Context()); err != nil {
			t.Error(err)
		}
		time.Sleep(5 * time.Second)
		if n := src.recorded(); len(n) != 0 || src.closes != 1 {
			t.Errorf("verdicts %v, closed %d times", n, src.closes)
		}
	})
}

// A requeue over Held's limit still honors its delay. It uses window credit until Held has room to accept it.
func TestRequeuesOverTheHeldLimitKeepTheirCredit(t *testing.T) {
	synctest.Test(t, testRequeuesOverTheHeldLimit)
}

func testRequeuesOverTheHeldLimit(t *testing.T) {
	tr := newQueueTransport(requeueNow())
	held := HeldCapabilities(requeueNow())
	tr.spec.Ceilings = []core.Capabilities{held}
	tr.inspect = func(_ Usage, in *Inspection) { in.Registrations[0].Profiles = []core.Capabilities{held} }
	tr.wrap = func(s Subscription) Subscription { return Held(s, 2) }
	b := serve(t, tr).connect()
	q := tr.queue("q")
	q.fill(6, 1)
	st := b.subscribe("q")
	st.credit(4, 1<<20)
	st.got(4)
	st.settle(frame.VerdictRun{First: 1, Count: 4, Kind: core.VerdictRequeue, Delay: 150 * time.Millisecond, WantResult: true})
	done := map[uint64]frame.SettleStatus{1: frame.SettleDone, 2: frame.SettleDone}
	if d := cmp.Diff(done, st.results(2)); d != "" {
		t.Errorf("accepted at once (-want +got):\n%s", d)
	}
	st.settle(frame.VerdictRun{First: 4, Kind: core.VerdictAck}) // delivery 4 already has a verdict, so this ack is stale
	if got := st.results(3)[4]; got != frame.SettleStale {
		t.Errorf("second verdict on a waiting requeue: %d, want stale", got)
	}
	st.got(6) // the two accepted requeues have returned their credit
	st.mu.Lock()
	if n := len(st.items); n != 6 {
		t.Errorf("%d deliveries, want 6: two verdicts are not accepted yet", n)
	}
	st.mu.Unlock()
	st.results(5)
	st.got(8) // after the delay, all four requeues have returned their credit
	st.finish()
}

func TestHeldReportsAStallWhileRetriesOverItsLimitFillTheWindow(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := Held(newSource(requeueNow()), 1)
		defer h.Close(t.Context())
		h.Profiles()
		featuresOf(h).deferrer.setAcceptFunc(func([]uint64) {})
		ctx, cancel := context.WithCancel(t.Context())
		cancel()
		for i, step := range []struct {
			room   int
			stalls bool
		}{{0, false}, {1, false}, {0, true}} {
			h.Settle(t.Context(), []Verdict{{Handle: i, Kind: core.VerdictRequeue, Delay: time.Hour, id: uint64(i + 1)}})
			h.Receive(ctx, Room{Messages: step.room})
			if got := featuresOf(h).stats.Stats().Stall; (got != "") != step.stalls {
				t.Errorf("%d retries and room for %d: got stall %q", i+1, step.room, got)
			}
		}
	})
}

// If a delivery is voided while its requeue is over Held's limit, the requeue's result is stale.
func TestHeldVoidBeforeItIsAccepted(t *testing.T) {
	tr := newQueueTransport(HeldCapabilities(requeueNow()))
	tr.offers = []core.Capabilities{requeueNow()}
	tr.wrap = func(s Subscription) Subscription { return Held(s, 1) }
	b := serve(t, tr).connect()
	q := tr.queue("q")
	q.fill(2, 1)
	st := b.subscribe("q")
	st.credit(2, 1<<20)
	st.got(2)
	st.settle(frame.VerdictRun{First: 1, Count: 2, Kind: core.VerdictRequeue, Delay: time.Hour})
	waittest.Until(t, "the verdicts are held", func() bool {
		b.server.mu.Lock()
		x := b.server.subs[0]
		b.server.mu.Unlock()
		x.mu.Lock()
		defer x.mu.Unlock()
		e := x.ledger.Find(2)
		return e != nil && e.Deferred && x.ledger.Find(1) == nil
	})
	q.putBatch(Batch{Voids: []Void{{Handles: []any{1, 2}, Returns: true}}})
	if d := cmp.Diff(map[uint64]frame.SettleStatus{2: frame.SettleStale}, st.results(1)); d != "" {
		t.Errorf("results (-want +got):\n%s", d)
	}
	if v := st.voids; len(v) != 1 || v[0].GetFirst() != 2 || v[0].GetCount() != 1 {
		t.Errorf("voids %v, want delivery 2: delivery 1 was settled", v)
	}
	st.finish()
}

// Held must not wrap a source that already delays requeues. The subscription fails to open and is closed,
// also when it has several wrappers.
func TestHeldRefusesNativeDelays(t *testing.T) {
	native := core.Capabilities{Ack: core.AckSingle, Requeue: core.RequeueDelayed, MaxDelay: time.Minute}
	now := requeueNow()
	hold := func(s Subscription) Subscription { return Held(s, 0) }
	for name, tt := range map[string]struct {
		inner []core.Capabilities
		wrap  func(s Subscription) Subscription
		want  string
	}{
		"by itself":        {[]core.Capabilities{native}, hold, "profiles[0].requeue"},
		"beside others":    {[]core.Capabilities{now, native}, hold, "profiles[1].requeue"},
		"announced as one": {[]core.Capabilities{HeldCapabilities(now)}, hold, "profiles[0].requeue"},
		"twice":            {[]core.Capabilities{now}, func(s Subscription) Subscription { return hold(hold(s)) }, "profiles[0].requeue"},
		"under another":    {[]core.Capabilities{native}, func(s Subscription) Subscription { return Cumulative(hold(s)) }, "profiles[0].requeue"},
		"over another":     {[]core.Capabilities{now, native}, func(s Subscription) Subscription { return hold(Cumulative(s)) }, "profiles[1].requeue"},
	} {
		t.Run(name, func(t *testing.T) {
			tr := newQueueTransport(append(tt.inner, HeldCapabilities(now))...)
			tr.offers, tr.wrap = tt.inner, tt.wrap
			f := firstFault(serve(t, tr))
			if f == nil {
				t.Fatal("the subscription opened, want a fault")
			}
			if f.Code != core.FaultInternal || len(f.Diagnostics) != 1 || f.Diagnostics[0].Path != tt.want || f.Diagnostics[0].Fix == "" {
				t.Errorf("refused with %+v, want a contract violation at %s", f, tt.want)
			}
			if q := tr.queue("q"); q.closes != 1 {
				t.Errorf("closed %d times, want 1", q.closes)
			}
		})
	}
}

func TestHeldAddsNoRequeueToAProfileWithoutOne(t *testing.T) {
	none := core.Capabilities{Ack: core.AckSingle, Unsettled: core.UnsettledOnDisconnect}
	tr := newQueueTransport(HeldCapabilities(requeueNow()), none)
	tr.offers = []core.Capabilities{requeueNow(), none}
	tr.wrap = func(s Subscription) Subscription { return Held(s, 0) }
	b := serve(t, tr).connect()
	tr.queue("q").put(Delivery{Profile: 1})
	st := b.subscribe("q")
	st.credit(1, 1<<20)
	st.got(1)
	st.settle(frame.VerdictRun{First: 1, Kind: core.VerdictRequeue, Delay: time.Second})
	if d := cmp.Diff(map[uint64]frame.SettleStatus{1: frame.SettleUnsupported}, st.results(1)); d != "" {
		t.Errorf("results (-want +got):\n%s", d)
	}
	st.finish()
}

func TestWrappersKeepTheOptionalInterfacesOfTheirSource(t *testing.T) {
	src := newSource(requeueNow()) // implements Seeker
	for name, sub := range map[string]Subscription{
		"held": Held(src, 0), "cumulative": Cumulative(src), "both": Held(Cumulative(src), 0),
	} {
		p := featuresOf(sub)
		if p.seeker == nil {
			t.Errorf("%s cannot seek", name)
		}
		if p.lateAcker != nil || (p.releaser != nil) != (name != "held") || (p.deferrer != nil) != (name != "cumulative") {
			t.Errorf("%s has %+v", name, p)
		}
	}
	if p := featuresOf(Held(plainSubscription{src}, 0)); p.seeker != nil {
		t.Error("the wrapper can seek, but its source cannot")
	}
	late := Held(&lateAcking{queue: &src.queue}, 0)
	if featuresOf(late).lateAcker == nil {
		t.Error("a wrapper hides late acks")
	}
}

// holder records the handles passed to Hold.
type holder struct {
	*source
	held []any
}

func (h *holder) Hold(handles []any) { h.held = append(h.held, handles...) }

func TestHeldCallsHoldForDelayedRequeues(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		src := &holder{source: newSource(requeueNow())}
		sub := Held(src, 0)
		sub.Profiles()
		sub.Settle(t.Context(), []Verdict{
			requeue("a", time.Second), {Handle: "x", Kind: core.VerdictAck}, requeue("y", 0), requeue("b", time.Minute),
		})
		sub.Settle(t.Context(), []Verdict{requeue("c", time.Second)})
		if d := cmp.Diff([]any{"a", "b", "c"}, src.held); d != "" {
			t.Errorf("handles passed to Hold (-want +got):\n%s", d)
		}
		if err := sub.Close(t.Context()); err != nil {
			t.Error(err)
		}
	})
}
