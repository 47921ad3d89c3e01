// SPDX-License-Identifier: Apache-2.0

package engine

import (
	"context"
	"errors"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host/internal/consume/settlement"
	"github.com/longshore-go/longshore/host/internal/pluginio/stream"
	"github.com/longshore-go/longshore/host/internal/store/copies"
	"github.com/longshore-go/longshore/internal/wire/frame"
)

// withTimeout returns a context that ends after d.
func withTimeout(t *testing.T, d time.Duration) context.Context {
	ctx, cancel := context.WithTimeout(t.Context(), d)
	t.Cleanup(cancel)
	return ctx
}

func TestShutdownWaitsForDelayedCopies(t *testing.T) {
	process := stored
	process.Retains = core.RetainProcess
	fleeting := stored
	fleeting.Retains = core.RetainNothing
	tests := map[string]struct {
		caps    core.Capabilities
		to      core.Publishing
		journal bool
		limit   time.Duration
		took    time.Duration
		lost    int
		sent    int
		rows    int
		want    string
	}{
		"no limit":                         {kindA, stored, false, 0, 10 * time.Minute, 0, 1, 0, "ACK; PUBLISH+10m(own,1)"},
		"limit, destination keeps nothing": {kindA, fleeting, false, 5 * time.Second, 5 * time.Second, 1, 0, 0, "ACK; PUBLISH+10m(own,1)=CUT"},
		"journal":                          {kindA, stored, true, 0, 0, 0, 0, 1, "STORE(own,1,10m); ACK"},
		"only this process would read it": {kindU, process, false, 0, 0, 1, 0, 0,
			"RELEASE; PUBLISH+10m(own,1)=CUT"},
		"only this process would read it, journal": {kindU, process, true, 0, 0, 0, 0, 1,
			"STORE(own,1,10m); RELEASE"},
		"no acks": {kindU, stored, false, 0, 10 * time.Minute, 0, 1, 0, "RELEASE; PUBLISH+10m(own,1)"},
	}
	for name, tt := range tests {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				j := newJournal(nil)
				b := newFixture(t, tt.caps, returning(later(10*time.Minute)), func(s *setup) {
					s.o.RetryTo = open("own", tt.to)
					if tt.journal {
						s.journal = j
					}
				}, observe)
				b.p.deliver(message("x"))
				synctest.Wait()
				if n := b.waiting.Status().Waiting; n != 1 {
					t.Fatalf("%d copies wait", n)
				}
				start := time.Now()
				ctx := t.Context()
				if tt.limit > 0 {
					ctx = withTimeout(t, tt.limit)
				}
				left, lost, missing := b.stop(ctx)
				if took := time.Since(start); took != tt.took {
					t.Errorf("shutdown took %v, want %v", took, tt.took)
				}
				if !left.Empty() || missing != 0 {
					t.Errorf("left %+v, %d receipts", left, missing)
				}
				want := []copies.Count(nil)
				if tt.lost > 0 {
					want = []copies.Count{{Endpoint: "in", Subscription: "jobs", Count: tt.lost}}
				}
				if diff := cmp.Diff(want, lost); diff != "" {
					t.Error(diff)
				}
				if got := len(b.logs.lines("L-ABND")); got != tt.lost {
					t.Errorf("%d lines L-ABND", got)
				}
				if got := b.consumer.Counters(); got.Lost != uint64(tt.lost) || got.InWork != 0 {
					t.Errorf("counters %+v", got)
				}
				if got := len(b.p.outgoing()); got != tt.sent {
					t.Errorf("%d were published", got)
				}
				if rows, _ := j.counts(); rows != tt.rows {
					t.Errorf("%d rows are kept", rows)
				}
				if diff := cmp.Diff([]string{tt.want}, b.texts()); diff != "" {
					t.Error(diff)
				}
			})
		})
	}
}

// Shutdown does not publish a retry copy to an in-process queue, because nothing would consume it.
func TestShutdownPublishesNoCopyToAnInProcessQueue(t *testing.T) {
	for name, caps := range map[string]core.Capabilities{"kept by the source": kindA, "lost": kindU} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				b := newFixture(t, caps, func(*settlement.Delivery) settlement.HandlerResult {
					time.Sleep(time.Second)
					return settlement.HandlerResult{Outcome: retryNow()}
				}, func(s *setup) {
					s.o.Policy.MaxAttempts = 3
					s.o.RetryTo.Caps.Retains = core.RetainProcess
				})
				b.p.deliver(message("x"))
				synctest.Wait()
				left, _, _ := b.stop(t.Context())
				lost := 0
				if caps.Unsettled == core.UnsettledLost {
					lost = 1
				}
				if left.Lost != lost || len(b.logs.lines("L-ABND")) != lost {
					t.Errorf("left %+v, %d lines", left, len(b.logs.lines("L-ABND")))
				}
				if len(b.p.outgoing()) != 0 {
					t.Error("the copy was published")
				}
			})
		})
	}
}

func TestShutdownEndsAtItsTimeoutAndListsRunningHandlers(t *testing.T) {
	for name, limit := range map[string]time.Duration{"grace 2s": 2 * time.Second, "grace 5s": 5 * time.Second} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				takes := []time.Duration{time.Second, 4 * time.Second, time.Hour}
				var benches []*fixture
				for _, d := range takes {
					b := newFixture(t, kindA, func(*settlement.Delivery) settlement.HandlerResult {
						time.Sleep(d) // ignore the context
						return settlement.HandlerResult{Outcome: core.Outcome{Kind: core.OutcomeAck}}
					}, fixedWindow)
					benches = append(benches, b)
					m := message("x")
					m.Position = []byte("line 7")
					synctest.Wait()
					b.p.deliver(m, message("queued"))
				}
				synctest.Wait()
				began := time.Now()
				for i, b := range benches {
					start := time.Now()
					want := min(limit, time.Until(began.Add(takes[i])))
					ctx, cancel := context.WithTimeout(t.Context(), limit)
					b.consumer.StopIntake()
					left := b.consumer.Drain(ctx, NewPeers(1))
					cancel()
					if took := time.Since(start); took != want {
						t.Errorf("handler of %v: shutdown took %v, want %v", takes[i], took, want)
					}
					wants := 0
					if takes[i] > limit {
						wants = 1
					}
					if left.Handlers != wants || len(left.Running) != wants {
						t.Errorf("handler of %v: left %+v", takes[i], left)
					}
					if wants == 1 && left.Running[0] != "own at line 7" {
						t.Errorf("names %q", left.Running[0])
					}
					if acked := b.consumer.Counters().Acked; acked != uint64(1-wants) {
						t.Errorf("%d acked", acked)
					}
				}
			})
		})
	}
}

// If shutdown cancels a handler, its error causes neither a retry nor a dead letter.
func TestErrorOfACancelledHandlerIsNoFailure(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var b *fixture
		cancelledAt := atomic.Int64{}
		start := time.Now()
		b = newFixture(t, kindA, nil, func(s *setup) {
			s.o.Policy.MaxAttempts, s.o.Policy.DeadLetter = 1, true
			s.o.Dead = open("q", stored)
			s.o.Handle = func(ctx context.Context, _ *settlement.Delivery) settlement.HandlerResult {
				<-ctx.Done()
				cancelledAt.Store(int64(time.Since(start)))
				return settlement.HandlerResult{Outcome: core.Outcome{Kind: core.OutcomeRetry, Cause: core.CauseError}, Err: ctx.Err()}
			}
		}, fixedWindow)
		for range 20 {
			b.p.deliver(message("x"))
		}
		synctest.Wait()
		left, _, _ := b.stop(withTimeout(t, 5*time.Second))
		if left.Cancelled != 1 || left.Handlers+left.Unhandled+left.Settlements+left.Lost != 0 || len(left.Running) != 1 {
			t.Errorf("left %+v, want the one handler that was cancelled", left)
		}
		if at := time.Duration(cancelledAt.Load()); at != 4500*time.Millisecond {
			t.Errorf("cancelled after %v, want the last tenth of the limit", at)
		}
		if got := b.p.outgoing(); len(got) != 0 {
			t.Errorf("dead letters %v", got)
		}
		for _, k := range b.p.kinds() {
			if k != core.VerdictRelease {
				t.Errorf("verdict %v", k)
			}
		}
		if c := b.consumer.Counters(); c.Released != 20 {
			t.Errorf("counters %+v", c)
		}
	})
}

// Shutdown waits for an unacked message's retry delay only if the broker would not redeliver the message.
func TestShutdownDuringARetryDelay(t *testing.T) {
	lost := kindC
	lost.Unsettled = core.UnsettledLost
	for name, tt := range map[string]struct {
		caps core.Capabilities
		took time.Duration
		want string
	}{
		"comes back":    {kindC, 0, "HOLD(10m)=CUT"},
		"would be lost": {lost, 10 * time.Minute, "HOLD(10m); REQUEUE"},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				b := newFixture(t, tt.caps, returning(later(10*time.Minute)), func(s *setup) { s.o.Policy.MaxAttempts = 3 }, observe)
				m := message("x")
				m.Attempt = 1
				b.p.deliver(m)
				synctest.Wait()
				start := time.Now()
				b.stop(t.Context())
				if took := time.Since(start); took != tt.took {
					t.Errorf("shutdown took %v, want %v", took, tt.took)
				}
				if diff := cmp.Diff([]string{tt.want}, b.texts()); diff != "" {
					t.Error(diff)
				}
			})
		})
	}
}

func TestShutdownRetriesAFailingPublishUntilItsTimeout(t *testing.T) {
	for name, caps := range map[string]core.Capabilities{"A": kindA, "U": kindU} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				b := newFixture(t, caps, returning(retryNow()), func(s *setup) {
					s.o.Policy.MaxAttempts = 3
					s.plugin = func(p *plugin) {
						p.receipt = func(*frame.Outgoing, int) (frame.Receipt, bool) {
							return frame.Receipt{Status: frame.ReceiptRefused, Fault: &core.Fault{Transient: true}}, true
						}
					}
				}, observe)
				b.p.deliver(message("x"))
				synctest.Wait()
				left, _, _ := b.stop(withTimeout(t, 3*time.Second))
				lost := 0
				if caps.Ack == core.AckNone {
					lost = 1
				}
				if left.Settlements != 1 || left.Lost != lost {
					t.Errorf("left %+v", left)
				}
				if diff := cmp.Diff([]string{"PUBLISH(own,1)=CUT"}, b.texts()); diff != "" {
					t.Error(diff)
				}
			})
		})
	}
}

func TestShutdownGivesUpOnAPluginThatIgnoresStop(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newFixture(t, kindA, acks, func(s *setup) { s.plugin = func(p *plugin) { p.noEnd = true } })
		b.p.deliver(message("x"))
		synctest.Wait()
		start := time.Now()
		left, _, _ := b.stop(t.Context())
		if took := time.Since(start); took != endTimeout || !left.Empty() {
			t.Errorf("took %v, left %+v", took, left)
		}
	})
}

// When a source ends by itself, the host settles the remaining messages and closes its side of the stream.
func TestSourceEndsCleanly(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		changed := atomic.Int32{}
		b := newFixture(t, kindA, func(*settlement.Delivery) settlement.HandlerResult {
			time.Sleep(time.Second)
			return settlement.HandlerResult{Outcome: core.Outcome{Kind: core.OutcomeAck}}
		}, func(s *setup) { s.o.Changed = func() { changed.Add(1) } }, fixedWindow)
		b.p.deliver(message("1"), message("2"))
		b.p.respond(frame.SubscribeResponse{Ended: ended()})
		synctest.Wait()
		if s := b.consumer.State(); !s.Ended || s.InWork != 2 || !s.Attached {
			t.Errorf("state %+v", s)
		}
		before := changed.Load()
		time.Sleep(3 * time.Second)
		synctest.Wait()
		if s := b.consumer.State(); !s.Ended || s.InWork != 0 || s.Attached {
			t.Errorf("state %+v", s)
		}
		if changed.Load() == before {
			t.Error("Changed was not called at the end")
		}
		b.mu.Lock()
		defer b.mu.Unlock()
		if len(b.broken) > 0 || b.p.halfCloses != 1 {
			t.Errorf("broken %v, half-closed %d times", b.broken, b.p.halfCloses)
		}
	})
}

func TestCaughtUp(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newFixture(t, kindA, acks)
		b.p.deliver(message("1"))
		b.p.respond(frame.SubscribeResponse{CaughtUp: true})
		synctest.Wait()
		if s := b.consumer.State(); !s.CaughtUp || s.InWork != 0 {
			t.Errorf("state %+v", s)
		}
		if err := b.consumer.Barrier(t.Context()); err != nil {
			t.Error(err)
		}
		b.p.deliver(message("2"))
		synctest.Wait()
		if b.consumer.State().CaughtUp {
			t.Error("caught up after one more delivery")
		}
		b.crash()
		if err := b.consumer.Barrier(t.Context()); !errors.Is(err, stream.ErrDetached) {
			t.Errorf("barrier without a generation: %v", err)
		}
	})
}

func TestPluginReportIsLoggedAndReadingContinues(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newFixture(t, kindA, acks)
		b.p.respond(report(core.FaultUnavailable, ""))
		b.p.respond(report(core.FaultInvalid, "line 3"))
		b.p.deliver(message("1"))
		synctest.Wait()
		lines := b.logs.lines("L-STREAM")
		if len(lines) != 2 || lines[0]["level"] != "ERROR" || lines[1]["level"] != "WARN" || lines[1]["position"] != "line 3" {
			t.Errorf("lines %v", lines)
		}
		if c := b.consumer.Counters(); c.Acked != 1 || c.Reports != 2 {
			t.Errorf("counters %+v", c)
		}
	})
}
