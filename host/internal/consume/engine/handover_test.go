// SPDX-License-Identifier: Apache-2.0

package engine

import (
	"context"
	"errors"
	"fmt"
	"runtime"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host/internal/consume/dispatch"
	"github.com/longshore-go/longshore/host/internal/consume/settlement"
	"github.com/longshore-go/longshore/internal/wire/frame"
	"github.com/longshore-go/longshore/internal/wire/transportpb"
)

// group is a consumer of a partitioned log. Each payload tells the handler what to do; see send.
type group struct {
	*fixture
	began time.Time

	eventsMu sync.Mutex
	events   []string
}

func newGroup(t *testing.T, change ...func(*setup)) *group {
	t.Helper()
	g := &group{began: time.Now()}
	caps := core.Capabilities{Ack: core.AckCumulative, Unsettled: core.UnsettledOnRebalance, Order: core.OrderTotal}
	defaults := func(s *setup) {
		s.o.Handle, s.o.Workers, s.o.KeyHeader = g.handle, 4, "key"
		s.o.SnoozeLimit, s.o.SnoozeTotal = 10, 10*time.Hour
	}
	g.fixture = newFixture(t, caps, nil, append([]func(*setup){defaults, fixedWindow, observe}, change...)...)
	return g
}

// send delivers messages such as "a1 5s" to a partition: key "a", with a handler that takes 5 s.
// A third word makes the handler "snooze", "fail" or "forward". "deaf" makes it ignore its context, and
// "exit" makes it call runtime.Goexit when cancelled.
func (g *group) send(partition string, texts ...string) {
	for _, text := range texts {
		d := message(text, "key", text[:1])
		d.Scope = partition
		g.p.deliver(d)
	}
	synctest.Wait()
}

func (g *group) handle(ctx context.Context, d *settlement.Delivery) settlement.HandlerResult {
	text := string(d.Message.Payload)
	words := strings.Fields(text)
	took, _ := time.ParseDuration(words[1])
	if slices.Contains(words, "deaf") {
		ctx = context.WithoutCancel(ctx)
	}
	select {
	case <-time.After(took):
	case <-ctx.Done():
		if errors.Is(context.Cause(ctx), settlement.ErrReassigned) {
			g.record(words[0] + " cancelled")
		}
		if slices.Contains(words, "exit") {
			runtime.Goexit()
		}
		return settlement.HandlerResult{Outcome: core.Outcome{Kind: core.OutcomeLeave}}
	}
	if slices.Contains(words, "snooze") {
		return settlement.HandlerResult{Outcome: later(time.Hour), Snooze: true}
	}
	g.record(words[0])
	if slices.Contains(words, "fail") {
		return settlement.HandlerResult{Outcome: retryNow()}
	}
	if slices.Contains(words, "forward") {
		return settlement.HandlerResult{
			Outcome:   core.Outcome{Kind: core.OutcomeAck},
			Publishes: []settlement.Publish{{To: core.Destination{Endpoint: "in", Name: "next"}, Fixed: true}},
		}
	}
	return settlement.HandlerResult{Outcome: core.Outcome{Kind: core.OutcomeAck}}
}

func (g *group) record(event string) {
	g.eventsMu.Lock()
	defer g.eventsMu.Unlock()
	g.events = append(g.events, fmt.Sprintf("%s@%v", event, time.Since(g.began)))
}

func (g *group) handOver(partition string, timeout time.Duration) {
	g.p.respond(frame.SubscribeResponse{Handover: &transportpb.Handover{Scopes: []string{partition}, Timeout: int64(timeout)}})
}

// expectAfter sleeps for d, and then checks the finished handlers and the verdicts since the previous call.
func (g *group) expectAfter(d time.Duration, wantEvents, wantVerdicts string) {
	g.t.Helper()
	time.Sleep(d)
	synctest.Wait()
	g.eventsMu.Lock()
	defer g.eventsMu.Unlock()
	g.p.mu.Lock()
	defer g.p.mu.Unlock()
	var verdicts []string
	for _, v := range g.p.verdicts {
		verdicts = append(verdicts, fmt.Sprintf("%s %v", g.p.items[v.First].Message.Payload[:2], v.Kind))
	}
	slices.Sort(verdicts)
	slices.Sort(g.events)
	if got := strings.Join(g.events, ", "); got != wantEvents {
		g.t.Errorf("got the handlers %q, want %q", got, wantEvents)
	}
	if got := strings.Join(verdicts, ", "); got != wantVerdicts {
		g.t.Errorf("got the verdicts %q, want %q", got, wantVerdicts)
	}
	g.events, g.p.verdicts = nil, nil
}

func TestHandoverFinishesUpToTheHighestStartedMessageWhileOtherPartitionsContinue(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := newGroup(t)
		g.send("p0", "a1 15s", "a2 1s", "b1 1s", "a3 1s")
		g.send("p1", "c1 3s", "c2 3s")
		g.expectAfter(2*time.Second, "b1@1s", "b1 ack")

		g.handOver("p0", time.Minute)
		g.expectAfter(0, "", "a3 release")
		g.expectAfter(time.Hour, "a1@15s, a2@16s, c1@3s, c2@6s", "a1 ack, a2 ack, c1 ack, c2 ack")

		g.send("p0", "a3 1s") // the broker has assigned p0 to this consumer again
		g.expectAfter(time.Second, "a3@1h0m3s", "a3 ack")
	})
}

func TestHandoverDoesNotWaitForADelayOrAPause(t *testing.T) {
	for name, tt := range map[string]struct {
		first string
		pause bool
	}{
		"snoozed before": {first: "a1 0s snooze"},
		"snoozed during": {first: "a1 3s snooze"},
		"paused":         {first: "a1 3s snooze", pause: true},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				g := newGroup(t, func(s *setup) { s.o.KeepOrder = true })
				g.send("p0", tt.first, "a2 1s", "b1 1s")
				g.expectAfter(2*time.Second, "b1@1s", "b1 ack")
				g.handOver("p0", time.Minute)
				if tt.pause {
					g.consumer.Pause()
					g.expectAfter(0, "", "a2 release")
					g.expectAfter(time.Second, "", "a1 release")
					return
				}
				g.expectAfter(time.Second, "", "a1 release, a2 release")
			})
		})
	}
}

func TestHandoverCancelsHandlersBeforeItsTimeoutOrTheDrainLimit(t *testing.T) {
	for name, limits := range map[string][2]time.Duration{"timeout": {20 * time.Second, 0}, "drain limit": {time.Minute, 20 * time.Second}} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				g := newGroup(t, func(s *setup) { s.o.DrainLimit, s.o.Policy.MaxAttempts = limits[1], 1 })
				g.send("p0", "a1 1h", "a2 1s", "b1 1m deaf")
				g.send("p1", "c1 30s")
				g.handOver("p0", limits[0])
				g.expectAfter(19*time.Second, "a1 cancelled@19s", "a1 release, a2 release")
				g.expectAfter(time.Second, "", "b1 release")

				g.send("p1", "d1 1s", "e1 1s") // the cancellation must not affect the worker's later messages
				g.expectAfter(time.Minute, "b1@1m0s, c1@30s, d1@21s, e1@21s", "c1 ack, d1 ack, e1 ack")
				if got := len(g.logs.lines("L-REASSIGN")); got != 1 {
					t.Errorf("got %d L-REASSIGN lines, want 1", got)
				}
			})
		})
	}
}

func TestMessageThatAHandoverGivesBackReturnsItsCredit(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := newGroup(t, func(s *setup) { s.o.Window.Messages = 1 })
		g.send("p0", "a1 1m deaf")
		g.handOver("p0", 10*time.Second)
		g.expectAfter(10*time.Second, "", "a1 release")

		g.send("p1", "b1 1s") // p1's message arrives while the handler of a1 is still running
		g.expectAfter(time.Minute, "a1@1m0s, b1@11s", "b1 ack")
	})
}

func TestHandoverForAPauseLetsAHandlerOutlastTheDrainLimit(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := newGroup(t, func(s *setup) {
			s.o.DrainLimit = 20 * time.Second
			s.caps = []core.Capabilities{{Ack: core.AckSingle, Unsettled: core.UnsettledOnDisconnect}}
		})
		g.send("", "a1 10m", "a2 1s")
		synctest.Wait()
		g.consumer.Pause()
		g.handOver("", time.Hour)
		g.expectAfter(time.Hour, "a1@10m0s", "a1 ack, a2 release")
	})
}

func TestShutdownFinishesUpToTheHighestStartedMessageForHalfTheDrainLimit(t *testing.T) {
	for name, tt := range map[string]struct{ first, handlers, verdicts string }{
		"in time":  {"a1 3s", "a1@3s, a2@4s", "a1 ack, a2 ack, a3 release"},
		"too slow": {"a1 9s", "a1@9s", "a1 ack, a2 release, a3 release"},
		"snoozed":  {"a1 3s snooze", "", "a1 release, a2 release, a3 release"},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				g := newGroup(t, func(s *setup) { s.o.DrainLimit, s.o.KeepOrder = 10*time.Second, true })
				g.send("p0", tt.first, "a2 1s", "b1 1s", "a3 1s")
				g.expectAfter(2*time.Second, "b1@1s", "b1 ack")
				if left := g.consumer.Drain(t.Context(), NewPeers(1)); !left.Empty() {
					t.Errorf("shutdown abandoned %+v", left)
				}
				g.expectAfter(0, tt.handlers, tt.verdicts)
			})
		})
	}
}

func TestBatchThatAHandoverCancelsRepeatsItsOtherPartitionsMessages(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var g *group
		g = newGroup(t, func(s *setup) {
			s.o.Policy.MaxAttempts = 1
			s.o.Batch = &dispatch.Batch{
				Max: 3, Wait: time.Minute,
				Open: func(context.Context, *settlement.Delivery) (settlement.HandlerResult, bool) {
					return settlement.HandlerResult{}, true
				},
				Handle: func(ctx context.Context, ds []*settlement.Delivery, results []settlement.HandlerResult) int {
					for i, d := range ds {
						results[i] = g.handle(ctx, d)
					}
					return len(ds)
				},
			}
		})
		g.send("p0", "a1 1h")
		g.send("p1", "b1 1s")
		g.handOver("p0", 10*time.Second) // the handover starts the incomplete batch at once
		g.expectAfter(9*time.Second, "a1 cancelled@9s, b1 cancelled@9s", "a1 release")
		g.expectAfter(2*time.Minute, "b1@1m10s", "b1 ack")
	})
}

// confirming turns on KeepOrder, and makes the plugin confirm partition ownership for 30 s at a time.
func confirming(s *setup) {
	s.o.KeepOrder = true
	s.plugin = func(p *plugin) { p.ownedFor = 30 * time.Second }
}

func (g *group) setOwnedFor(d time.Duration) {
	g.p.mu.Lock()
	defer g.p.mu.Unlock()
	g.p.ownedFor = d
}

func TestKeyOrderRunsNothingWhileOwnershipIsUnconfirmed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := newGroup(t, confirming)
		g.setOwnedFor(0)
		g.send("p0", "a1 20s", "a2 20s", "a3 1s")
		g.expectAfter(time.Minute, "a1@20s, a2 cancelled@27s", "a1 ack")
		g.send("p0", "b1 1s")
		g.expectAfter(time.Minute-100*time.Millisecond, "", "")
		if got := len(g.logs.lines("L-REASSIGN")); got != 2 {
			t.Errorf("got %d L-REASSIGN lines, want one for the cancellation and one for the wait", got)
		}

		g.setOwnedFor(30 * time.Second)
		g.expectAfter(time.Minute, "a2@2m20s, a3@2m21s, b1@2m1s", "a2 ack, a3 ack, b1 ack")
	})
}

func TestHandlerThatExitsWhenItIsCancelledRunsAgain(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := newGroup(t, confirming, func(s *setup) {
			s.o.Exited = func(context.Context, *settlement.Delivery) settlement.HandlerResult {
				return settlement.HandlerResult{Outcome: core.Outcome{Kind: core.OutcomeLeave}}
			}
		})
		g.setOwnedFor(0)
		g.send("p0", "a1 40s exit", "a2 1s")
		g.expectAfter(time.Minute-100*time.Millisecond, "a1 cancelled@27s", "")

		g.setOwnedFor(30 * time.Second)
		g.expectAfter(time.Minute, "a1@1m40s, a2@1m41s", "a1 ack, a2 ack")
	})
}

func TestKeyOrderCancelsTheHandlerOfARevokedMessage(t *testing.T) {
	for name, revoke := range map[string]func(*group){
		"void":         func(g *group) { g.p.void(&transportpb.Void{All: true, Returns: true}) },
		"plugin crash": func(g *group) { g.crash() },
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				g := newGroup(t, confirming)
				g.send("p0", "a1 1h", "a2 1s")
				g.expectAfter(time.Minute, "", "")
				revoke(g)
				g.expectAfter(time.Minute, "a1 cancelled@1m0s", "")
			})
		})
	}
}

func TestHandoverDoesNotWaitForAnOutage(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := newGroup(t, func(s *setup) { s.o.KeepOrder = true })
		g.box.Detach(nil)
		g.send("p0", "a1 1s forward", "a2 1s", "b1 1s")
		g.expectAfter(time.Hour, "a1@1s, b1@1s", "b1 ack")
		g.handOver("p0", time.Minute)
		g.expectAfter(0, "", "a1 release, a2 release")
		if n := g.box.Missing(); n != 0 {
			t.Errorf("got %d waiting publishes, want none", n)
		}
	})
}

func TestHandoverLeavesTheKeyOfAWaitingDeadLetterToTheNextOwner(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := newGroup(t, func(s *setup) {
			s.o.KeepOrder, s.o.Dead = true, open("q", stored)
			s.o.Policy.MaxAttempts, s.o.Policy.DeadLetter = 1, true
		})
		g.box.Detach(nil)
		g.send("p0", "a1 1s fail", "a2 1s", "b1 1s")
		g.expectAfter(time.Hour, "a1@1s, b1@1s", "b1 ack")
		g.handOver("p0", time.Minute)
		g.expectAfter(time.Minute, "", "a1 release, a2 release")
	})
}

func TestForwardStopsWaitingWhileOwnershipIsUnconfirmed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := newGroup(t, confirming)
		g.box.Detach(nil)
		g.setOwnedFor(0)
		g.send("p0", "a1 1s forward", "a2 1s")
		g.expectAfter(time.Minute-100*time.Millisecond, "a1@1s", "")
		if n := g.box.Missing(); n != 0 {
			t.Errorf("got %d waiting publishes, want none", n)
		}
		if n := g.consumer.Counters(); n.Waited != 1 {
			t.Errorf("got %+v, want the retry counted as a wait", n)
		}

		g.setOwnedFor(30 * time.Second)
		g.expectAfter(time.Minute, "a1@1m1s", "")
	})
}
