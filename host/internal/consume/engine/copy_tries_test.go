// SPDX-License-Identifier: Apache-2.0

package engine

import (
	"slices"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host/internal/pluginio/publish"
	"github.com/longshore-go/longshore/internal/wire/frame"
	"github.com/longshore-go/longshore/internal/wire/transportpb"
)

func transient(after time.Duration) frame.Receipt {
	return frame.Receipt{Status: frame.ReceiptRefused, Fault: &core.Fault{Message: "busy", Transient: true, RetryAfter: after}}
}

// publishDeadLetter dead-letters one message and returns the time of each publish attempt.
// The receipt function supplies the plugin's answer to each attempt.
func publishDeadLetter(t *testing.T, caps core.Capabilities, receipt func(n int) (frame.Receipt, bool), wait time.Duration) (*fixture, []time.Duration) {
	start := time.Now()
	var at []time.Duration
	b := newFixture(t, caps, returning(retryNow()), func(s *setup) {
		s.o.Policy.MaxAttempts, s.o.Policy.DeadLetter = 1, true
		s.o.Dead = open("q", stored)
		s.plugin = func(p *plugin) {
			p.receipt = func(_ *frame.Outgoing, n int) (frame.Receipt, bool) {
				at = append(at, time.Since(start))
				return receipt(n)
			}
		}
	}, observe)
	m := message("x")
	m.Attempt = 1
	b.p.deliver(m)
	time.Sleep(wait)
	synctest.Wait()
	b.p.mu.Lock()
	defer b.p.mu.Unlock()
	return b, slices.Clone(at)
}

func TestTransientPublishFailureIsRetriedWithBackoff(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b, at := publishDeadLetter(t, kindA, func(n int) (frame.Receipt, bool) {
			if n < 5 {
				return transient(0), true
			}
			return frame.Receipt{Status: frame.ReceiptConfirmed}, true
		}, time.Minute)
		if diff := cmp.Diff([]string{"WARN(L-CAP-DL); PUBLISH(q,1); ACK"}, b.texts()); diff != "" {
			t.Error(diff)
		}
		if len(at) != 5 {
			t.Fatalf("%d tries", len(at))
		}
		for i, base := range []time.Duration{100, 200, 400, 800} {
			base *= time.Millisecond
			if wait := at[i+1] - at[i]; wait < base*3/4 || wait > base {
				t.Errorf("wait %d was %v, want up to a quarter less than %v", i+1, wait, base)
			}
		}
	})
}

func TestUnroutedDeadLetterIsLoggedAndCountedAsLost(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b, _ := publishDeadLetter(t, kindA, func(int) (frame.Receipt, bool) {
			return frame.Receipt{Status: frame.ReceiptConfirmed, Unrouted: true}, true
		}, time.Minute)
		if diff := cmp.Diff([]string{"WARN(L-CAP-DL); PUBLISH(q,1); ACK"}, b.texts()); diff != "" {
			t.Error(diff)
		}
		if c := b.consumer.Counters(); c.DeadLettered != 1 || c.Lost != 1 || c.InWork != 0 {
			t.Errorf("counters %+v", c)
		}
		if lines := b.logs.lines("L-UNR"); len(lines) != 1 {
			t.Errorf("lines of L-UNR: %v", lines)
		}
	})
}

func TestPublishRetryHonoursRetryAfter(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		_, at := publishDeadLetter(t, kindA, func(n int) (frame.Receipt, bool) {
			if n == 1 {
				return transient(7 * time.Second), true
			}
			return frame.Receipt{Status: frame.ReceiptConfirmed}, true
		}, time.Minute)
		if len(at) != 2 || at[1]-at[0] != 7*time.Second {
			t.Errorf("tries at %v", at)
		}
	})
}

// A failing publish is given up at the publish timeout, or at the source's ack timeout if that comes first.
func TestPublishRetriesEndAtATimeout(t *testing.T) {
	lease := core.Capabilities{Ack: core.AckSingle, Address: "own", Unsettled: core.UnsettledOnTimeout, MaxHold: 30 * time.Second}
	extended := lease
	extended.Extend = true
	silent := func(int) (frame.Receipt, bool) { return frame.Receipt{}, false }
	busy := func(int) (frame.Receipt, bool) { return transient(0), true }
	tests := map[string]struct {
		caps    core.Capabilities
		receipt func(int) (frame.Receipt, bool)
		within  time.Duration
	}{
		"limit":                  {kindA, busy, publish.DefaultTimeout},
		"limit, no receipt":      {kindA, silent, publish.DefaultTimeout},
		"lease":                  {lease, busy, 30 * time.Second},
		"lease, no receipt":      {lease, silent, 30 * time.Second},
		"lease that is extended": {extended, busy, publish.DefaultTimeout},
	}
	for name, tt := range tests {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				b, _ := publishDeadLetter(t, tt.caps, tt.receipt, tt.within-5*time.Second)
				if got := b.texts(); len(got) != 0 {
					t.Errorf("ended 5 s early: %v", got)
				}
				time.Sleep(6500 * time.Millisecond) // past the timeout and the 1 s delay that follows it
				synctest.Wait()
				if got := b.texts(); len(got) != 1 {
					t.Fatalf("plans %v", got)
				}
				if lines := b.logs.lines("L-COPY"); len(lines) != 1 || lines[0]["destination"] != "q@in" || lines[0]["then"] == "" {
					t.Errorf("lines %v", lines)
				}
				extends := 0
				for _, k := range b.p.kinds() {
					if k == core.VerdictExtend {
						extends++
					}
				}
				if tt.caps.Extend != (extends >= 3) {
					t.Errorf("%d times extended", extends)
				}
			})
		})
	}
}

// At the publish timeout, the host briefly waits for the last receipt. On a source without acks, an unknown
// result counts as sent, so not waiting would hide a late refusal such as "no connected peer".
func TestPublishTimeoutWaitsForTheLastReceipt(t *testing.T) {
	for name, tt := range map[string]struct {
		answer time.Duration
		want   string
		lost   int
	}{
		"refused after 5 s":  {5 * time.Second, "WARN(L-CAP-DL); PUBLISH(q,1)=TRANSIENT; ERROR(L-LOST); RELEASE", 1},
		"refused after 50 s": {50 * time.Second, "WARN(L-CAP-DL); PUBLISH(q,1)=UNKNOWN; RELEASE", 0},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				start := time.Now()
				var last time.Duration
				b := newFixture(t, kindU, returning(retryNow()), func(s *setup) {
					s.o.Policy.MaxAttempts, s.o.Policy.DeadLetter = 1, true
					s.o.Dead = open("q", stored)
					s.plugin = func(p *plugin) {
						p.receipt = func(o *frame.Outgoing, _ int) (frame.Receipt, bool) {
							last = time.Since(start)
							r := transient(0)
							r.ID = o.ID
							time.AfterFunc(tt.answer, func() { p.receipts <- r })
							return frame.Receipt{}, false
						}
					}
				}, observe)
				b.p.deliver(message("x"))
				time.Sleep(2 * publish.DefaultTimeout)
				synctest.Wait()
				if diff := cmp.Diff([]string{tt.want}, b.texts()); diff != "" {
					t.Error(diff)
				}
				if last > publish.DefaultTimeout {
					t.Errorf("the last try came after %v", last)
				}
				lines := b.logs.lines("L-LOST")
				if len(lines) != tt.lost || tt.lost > 0 && lines[0]["error"] != "busy" {
					t.Errorf("lines %v", lines)
				}
			})
		})
	}
}

func TestMessageStaysUnackedUntilItsDeadLetterIsPublished(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		healed := atomic.Bool{}
		b, _ := publishDeadLetter(t, kindM, func(int) (frame.Receipt, bool) {
			if healed.Load() {
				return frame.Receipt{Status: frame.ReceiptConfirmed}, true
			}
			return frame.Receipt{Status: frame.ReceiptRefused, Fault: &core.Fault{Message: "disk is full"}}, true
		}, time.Hour)
		if b.p.unsettled() != 1 || len(b.texts()) != 0 {
			t.Fatalf("not kept: %v", b.texts())
		}
		b.p.deliver(message("good"))
		healed.Store(true)
		time.Sleep(time.Minute)
		synctest.Wait()
		want := "WARN(L-CAP-DL); PUBLISH(q,1)=REFUSED; WARN(L-COPY); KEEP"
		if got := b.texts(); len(got) != 2 || got[0] != want && got[1] != want {
			t.Errorf("plans %v", got)
		}
		if b.p.unsettled() != 0 {
			t.Error("not acked")
		}
		if c := b.consumer.Counters(); c.DeadLettered != 2 {
			t.Errorf("counters %+v", c)
		}
	})
}

// If a dead letter still cannot be published at shutdown, the broker redelivers the message later. If the
// broker has dropped the message meanwhile, the host logs the loss.
func TestShutdownWithAnUnpublishedDeadLetter(t *testing.T) {
	for name, forgotten := range map[string]bool{"comes back": false, "forgotten": true} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				b, _ := publishDeadLetter(t, kindM, func(int) (frame.Receipt, bool) {
					return frame.Receipt{Status: frame.ReceiptRefused, Fault: &core.Fault{Message: "disk is full"}}, true
				}, time.Hour)
				want := 0
				if forgotten {
					b.p.void(&transportpb.Void{All: true})
					want = 1
				}
				synctest.Wait()
				b.stop(t.Context())
				lines := b.logs.lines("L-LOST")
				if len(lines) != want {
					t.Fatalf("lines %v; plans %v", lines, b.texts())
				}
				if forgotten && (lines[0]["level"] != "ERROR" || lines[0]["destination"] != "q@in" || lines[0]["error"] != "disk is full") {
					t.Errorf("line %v", lines[0])
				}
				if c := b.consumer.Counters(); c.Dropped != uint64(want) {
					t.Errorf("counters %+v", c)
				}
			})
		})
	}
}

func TestAckTimeoutIsExtendedDuringARetryDelay(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		caps := kindC
		caps.MaxHold, caps.Extend = 30*time.Second, true
		b := newFixture(t, caps, returning(later(100*time.Second)), func(s *setup) { s.o.Policy.MaxAttempts = 3 }, observe)
		m := message("x")
		m.Attempt = 1
		b.p.deliver(m)
		time.Sleep(3 * time.Minute)
		synctest.Wait()
		if diff := cmp.Diff([]string{"HOLD(1m40s); REQUEUE"}, b.texts()); diff != "" {
			t.Error(diff)
		}
		extends := 0
		for _, v := range b.p.verdicts {
			if v.Kind == core.VerdictExtend {
				extends++
				if v.Hold != 27*time.Second { // the plugin would refuse an extension as long as MaxHold
					t.Errorf("extended by %v", v.Hold)
				}
			}
		}
		if extends != 7 {
			t.Errorf("extended %d times in 100 s, want every 13.5 s", extends)
		}
	})
}

// The plugin crashes before it confirms an ack. If the ack was sent, the host assumes that it worked and
// publishes the delayed copy, at the risk of a duplicate. If the ack was still queued, it counts as stale.
func TestPluginCrashWithAnUnansweredAck(t *testing.T) {
	confirmed := func(*frame.Outgoing, int) (frame.Receipt, bool) {
		return frame.Receipt{Status: frame.ReceiptConfirmed}, true
	}
	tests := map[string]struct {
		result core.Outcome
		deaf   bool
		want   string
		copies int
		lines  int
	}{
		"sent, the copy follows":     {later(time.Hour), false, "ACK; PUBLISH+1h(own,1)", 1, 1},
		"not sent":                   {later(time.Hour), true, "ACK=STALE", 0, 0},
		"sent, the copy is out":      {retryNow(), false, "PUBLISH(own,1); ACK=STALE; WARN(L-DBL)", 1, 1},
		"sent, nothing else follows": {core.Outcome{Kind: core.OutcomeAck}, false, "ACK=STALE", 0, 0},
	}
	for name, tt := range tests {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				b := newFixture(t, kindA, returning(tt.result), func(s *setup) {
					s.o.Policy.MaxAttempts = 3
					s.plugin = func(p *plugin) {
						p.mute, p.receipt = true, confirmed
						if tt.deaf {
							p.deaf = make(chan struct{})
						}
					}
				}, observe, fixedWindow)
				b.p.deliver(message("x"))
				synctest.Wait()
				if tt.deaf {
					// The plugin is not reading, so the stream fills up and the later acks stay queued in the host.
					for range 20 {
						b.p.deliver(message("y"))
						synctest.Wait()
					}
				}
				sent := len(b.p.outgoing())
				b.crash()
				p := newPlugin()
				b.attach(p)
				time.Sleep(2 * time.Hour)
				synctest.Wait()
				texts := b.texts()
				if got := texts[len(texts)-1]; !tt.deaf && got != tt.want || tt.deaf && !slices.Contains(texts, tt.want) {
					t.Errorf("plans %v, want %q", texts, tt.want)
				}
				if got := sent + len(p.outgoing()); !tt.deaf && got != tt.copies {
					t.Errorf("%d copies, want %d", got, tt.copies)
				}
				if got := len(b.logs.lines("L-DBL")); !tt.deaf && got != tt.lines {
					t.Errorf("%d lines L-DBL: %v", got, b.logs.lines(""))
				}
			})
		})
	}
}

// The plugin voids the message before it crashes. The host then knows that the unanswered ack has failed.
func TestVoidMakesAnUnansweredAckStale(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newFixture(t, kindA, returning(later(time.Hour)), func(s *setup) {
			s.plugin = func(p *plugin) { p.mute = true }
		}, observe)
		b.p.deliver(message("x"))
		synctest.Wait()
		b.p.void(&transportpb.Void{First: 1, Count: 1, Returns: true})
		synctest.Wait()
		b.crash()
		b.attach(newPlugin())
		time.Sleep(2 * time.Hour)
		synctest.Wait()
		if diff := cmp.Diff([]string{"ACK=STALE"}, b.texts()); diff != "" {
			t.Error(diff)
		}
	})
}

func TestVoidAfterTheAckKeepsTheDelayedCopy(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newFixture(t, kindA, returning(later(time.Second)), observe)
		b.p.deliver(message("x"))
		synctest.Wait()
		b.box.Detach(nil)
		time.Sleep(2 * time.Second) // the copy becomes due, but no plugin is attached to publish it
		synctest.Wait()
		b.p.void(&transportpb.Void{All: true, Returns: true})
		synctest.Wait()
		if n := b.waiting.Len(); n != 1 {
			t.Errorf("%d copies wait: %v", n, b.texts())
		}
	})
}
