// SPDX-License-Identifier: Apache-2.0

package pluginapi

import (
	"context"
	"errors"
	"slices"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/internal/wire/frame"
	"github.com/longshore-go/longshore/internal/wire/transportpb"
)

// groupQueue is a queue that hands scopes over and confirms ownership.
type groupQueue struct {
	*queue
	handOver func(ctx context.Context, scopes []string) error
	confirm  func(ctx context.Context) (time.Duration, error)

	receiveDelay atomic.Int64 // how long the next result of Receive is delayed, in nanoseconds
}

func (g *groupQueue) SetHandoverFunc(handOver func(context.Context, []string) error) {
	g.handOver = handOver
}

func (g *groupQueue) ConfirmOwnership(ctx context.Context) (time.Duration, error) {
	return g.confirm(ctx)
}

// groupSetup describes a subscription to a groupQueue.
type groupSetup struct {
	caps core.Capabilities                 // default: fullCapabilities
	wrap func(s Subscription) Subscription // optional

	ignoresRoom bool // Receive returns more than the window allows
}

// run calls test in a synctest bubble, with an open subscription that has no credit.
func (setup groupSetup) run(t *testing.T, test func(t *testing.T, g *groupQueue, st *stream)) {
	synctest.Test(t, func(t *testing.T) {
		tr := newQueueTransport(fullCapabilities())
		if setup.caps.Ack != core.AckNone {
			tr = newQueueTransport(HeldCapabilities(setup.caps))
			tr.offers = []core.Capabilities{setup.caps}
		}
		g := &groupQueue{queue: tr.queue("q")}
		tr.receive = func(ctx context.Context, q *queue, room Room) (Batch, error) {
			if setup.ignoresRoom {
				room = Room{Messages: 100, Bytes: 100}
			}
			b, err := q.take(ctx, room)
			time.Sleep(time.Duration(g.receiveDelay.Swap(0)))
			return b, err
		}
		tr.wrap = func(Subscription) Subscription {
			if setup.wrap != nil {
				return setup.wrap(g)
			}
			return g
		}
		st := serve(t, tr).connect().start(&transportpb.SubscribeStart{Registration: &transportpb.Registration{Name: "q"}})
		st.wait("Started", func() bool { return st.started != nil })
		test(t, g, st)
	})
}

// deliver sends one message for each scope to the host.
func (g *groupQueue) deliver(st *stream, scopes ...string) {
	for _, scope := range scopes {
		g.put(Delivery{Scope: scope})
	}
	st.credit(100, 1<<20)
	st.got(len(scopes))
}

// beginHandover starts a handover with a timeout of ten seconds. The channel gets its result.
func (g *groupQueue) beginHandover(scopes ...string) <-chan error {
	result := make(chan error, 1)
	go func() {
		ctx, cancel := context.WithTimeout(context.Background(), 10*time.Second)
		defer cancel()
		result <- g.handOver(ctx, scopes)
	}()
	synctest.Wait()
	return result
}

func wantWaiting(t *testing.T, result <-chan error) {
	t.Helper()
	synctest.Wait()
	if len(result) > 0 {
		t.Fatalf("the handover returned %v, want it to wait", <-result)
	}
}

func wantResult(t *testing.T, result <-chan error, want error, after time.Duration) {
	t.Helper()
	began := time.Now()
	if err := <-result; !errors.Is(err, want) || time.Since(began) != after {
		t.Fatalf("the handover returned %v after %v, want %v after %v", err, time.Since(began), want, after)
	}
}

func (st *stream) wantOrder(want ...string) {
	st.tb.Helper()
	synctest.Wait()
	st.mu.Lock()
	defer st.mu.Unlock()
	if got := slices.Compact(slices.Clone(st.order[1:])); !slices.Equal(got, want) {
		st.tb.Errorf("got messages %q, want %q", got, want)
	}
}

func TestHandoverWaitsForTheVerdictsOfItsScopesOnly(t *testing.T) {
	groupSetup{}.run(t, func(t *testing.T, g *groupQueue, st *stream) {
		applied := make(chan struct{})
		g.t.settle = func(_ context.Context, q *queue, vs []Verdict) []Result {
			<-applied
			return q.apply(vs)
		}
		g.deliver(st, "a", "b", "c", "a")
		result := g.beginHandover("a", "c")
		if h := st.handovers[0]; !slices.Equal(h.GetScopes(), []string{"a", "c"}) || time.Duration(h.GetTimeout()) != 10*time.Second {
			t.Errorf("got handover %v, want scopes a and c, and 10s", h)
		}
		g.put(Delivery{Scope: "b"})
		st.got(5) // deliveries continue in the other scopes
		st.settle(frame.VerdictRun{First: 4, Kind: core.VerdictRelease})
		wantWaiting(t, result)
		st.settle(ack(1), ack(3))
		wantWaiting(t, result) // the handover is still waiting, because Settle has not returned
		close(applied)
		wantResult(t, result, nil, 0)
	})
}

func TestHandoverOfIdleScopesReturnsAtOnce(t *testing.T) {
	groupSetup{}.run(t, func(t *testing.T, g *groupQueue, st *stream) {
		g.deliver(st, "b")
		wantResult(t, g.beginHandover(), nil, 0)
		st.wantOrder("deliveries")
		wantResult(t, g.beginHandover("a"), nil, 0)
	})
}

func TestHandoverEndsWithoutVerdicts(t *testing.T) {
	for name, tc := range map[string]struct {
		event func(g *groupQueue, st *stream)
		want  error
		after time.Duration
	}{
		"at its deadline":      {func(*groupQueue, *stream) {}, context.DeadlineExceeded, 10 * time.Second},
		"at a void":            {func(g *groupQueue, _ *stream) { g.putBatch(Batch{Voids: []Void{{All: true}}}) }, nil, 0},
		"when the stream ends": {func(_ *groupQueue, st *stream) { st.cancel() }, context.Canceled, 0},
	} {
		t.Run(name, func(t *testing.T) {
			groupSetup{}.run(t, func(t *testing.T, g *groupQueue, st *stream) {
				g.deliver(st, "a")
				result := g.beginHandover("a")
				tc.event(g, st)
				wantResult(t, result, tc.want, tc.after)
			})
		})
	}
}

func TestHandoverWithholdsBufferedDeliveries(t *testing.T) {
	groupSetup{ignoresRoom: true}.run(t, func(t *testing.T, g *groupQueue, st *stream) {
		g.put(Delivery{Scope: "a"}, Delivery{Scope: "a"}, Delivery{Scope: "b"})
		st.credit(1, 1<<20)
		st.got(1)
		result := g.beginHandover("a")
		st.settle(ack(1))
		wantResult(t, result, nil, 0)
		if got := st.got(2)[1].Scope; got != "b" {
			t.Errorf("got a delivery of scope %q after the handover, want b", got)
		}
	})
}

func TestHandoverWorksAfterIntakeHasStopped(t *testing.T) {
	groupSetup{}.run(t, func(t *testing.T, g *groupQueue, st *stream) {
		g.deliver(st, "a")
		st.send(&frame.SubscribeRequest{Stop: &transportpb.SubscribeStop{}})
		st.wantOrder("deliveries", "ended")
		result := g.beginHandover("a")
		st.wantOrder("deliveries", "ended", "handover")
		wantWaiting(t, result)
		st.settle(ack(1))
		wantResult(t, result, nil, 0)
	})
}

func TestDelayedHandoverKeepsItsDeadline(t *testing.T) {
	groupSetup{}.run(t, func(t *testing.T, g *groupQueue, st *stream) {
		g.deliver(st, "a")
		synctest.Wait()
		g.receiveDelay.Store(int64(3 * time.Second))
		wantResult(t, g.beginHandover("a"), context.DeadlineExceeded, 10*time.Second)
		synctest.Wait()
		if got := time.Duration(st.handovers[0].GetTimeout()); got != 7*time.Second {
			t.Errorf("got timeout %v, want 7s", got)
		}
	})
}

func TestHandoverThatHasEndedIsNotAnnounced(t *testing.T) {
	groupSetup{}.run(t, func(t *testing.T, g *groupQueue, st *stream) {
		g.deliver(st, "a")
		synctest.Wait()
		g.receiveDelay.Store(int64(time.Second))
		ctx, cancel := context.WithCancel(t.Context())
		cancel()
		if err := g.handOver(ctx, []string{"a"}); !errors.Is(err, context.Canceled) {
			t.Errorf("got %v, want context.Canceled", err)
		}
		time.Sleep(time.Second)
		st.wantOrder("deliveries")
	})
}

func TestHandoverDoesNotWaitForHeldRequeues(t *testing.T) {
	groupSetup{
		caps: core.Capabilities{Ack: core.AckSingle, Requeue: core.RequeueNow, Unsettled: core.UnsettledOnDisconnect},
		wrap: func(s Subscription) Subscription { return Held(s, 1) },
	}.run(t, func(t *testing.T, g *groupQueue, st *stream) {
		g.deliver(st, "a", "a")
		result := g.beginHandover("a")
		st.settle(frame.VerdictRun{First: 1, Count: 2, Kind: core.VerdictRequeue, Delay: time.Hour}) // the second requeue exceeds Held's limit of 1
		wantResult(t, result, nil, 0)
	})
}

// confirmOwnership asks for a confirmation and returns the answer.
func (st *stream) confirmOwnership() *transportpb.Ownership {
	st.tb.Helper()
	synctest.Wait()
	n := len(st.ownerships)
	st.send(&frame.SubscribeRequest{ConfirmOwnership: true})
	st.wait("Ownership", func() bool { return len(st.ownerships) > n })
	return st.ownerships[n]
}

func TestOwnershipIsADurationOrAFault(t *testing.T) {
	for name, tc := range map[string]struct {
		confirm func(ctx context.Context) (time.Duration, error)
		want    time.Duration
	}{
		"confirmed": {func(context.Context) (time.Duration, error) { return time.Minute, nil }, time.Minute},
		"error":     {func(context.Context) (time.Duration, error) { return time.Minute, errors.New("fenced") }, 0},
		"negative":  {func(context.Context) (time.Duration, error) { return -time.Second, nil }, 0},
		"panic":     {func(context.Context) (time.Duration, error) { panic("bug") }, 0},
		"timeout": {func(ctx context.Context) (time.Duration, error) {
			<-ctx.Done()
			return 0, ctx.Err()
		}, 0},
	} {
		t.Run(name, func(t *testing.T) {
			groupSetup{}.run(t, func(t *testing.T, g *groupQueue, st *stream) {
				g.confirm = tc.confirm
				for range 2 {
					got := st.confirmOwnership()
					if time.Duration(got.GetValidFor()) != tc.want || (got.GetFault() == nil) != (tc.want > 0) {
						t.Errorf("got %v, want %v or else a fault", got, tc.want)
					}
					st.send(&frame.SubscribeRequest{Stop: &transportpb.SubscribeStop{}}) // the host also asks for confirmation during shutdown
				}
			})
		})
	}
}

func TestOwnershipNeverOvertakesAVoid(t *testing.T) {
	groupSetup{}.run(t, func(_ *testing.T, g *groupQueue, st *stream) {
		g.confirm = func(context.Context) (time.Duration, error) { return time.Minute, nil }
		g.deliver(st, "a")
		synctest.Wait()
		g.receiveDelay.Store(int64(time.Second))
		g.putBatch(Batch{Voids: []Void{{All: true}}})
		st.confirmOwnership()
		st.wantOrder("deliveries", "void", "ownership")
	})
}

func TestOnlyAConfirmerDeclaresConfirmation(t *testing.T) {
	if st := serve(t, newQueueTransport(fullCapabilities())).connect().subscribe("q"); st.started.GetConfirmsOwnership() {
		t.Error("a plain subscription declares that it confirms ownership")
	}
	groupSetup{wrap: Cumulative}.run(t, func(t *testing.T, g *groupQueue, st *stream) {
		if !st.started.GetConfirmsOwnership() || g.handOver == nil {
			t.Error("Cumulative hides the confirmation or the handover")
		}
	})
}
