// SPDX-License-Identifier: Apache-2.0

package engine

import (
	"errors"
	"fmt"
	"log/slog"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host/internal/consume/settlement"
	"github.com/longshore-go/longshore/internal/wire/frame"
	"github.com/longshore-go/longshore/internal/wire/transportpb"
)

func ended() *transportpb.Ended { return &transportpb.Ended{} }

func report(code core.FaultCode, position string) frame.SubscribeResponse {
	return frame.SubscribeResponse{Report: &transportpb.Report{
		Fault:    &transportpb.Fault{Code: transportpb.FaultCode(code), Message: "broken"},
		Position: position,
	}}
}

// A source without acks cannot ack or drop. The host logs each case once, and then only a summary.
func TestUnsupportedAcksAreLoggedOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := 0
		b := newFixture(t, kindU, func(*settlement.Delivery) settlement.HandlerResult {
			n++
			if n%10 == 0 {
				return settlement.HandlerResult{Outcome: core.Outcome{Kind: core.OutcomeDrop}}
			}
			return settlement.HandlerResult{Outcome: core.Outcome{Kind: core.OutcomeAck}}
		})
		b.logs.level.Set(slog.LevelDebug)
		const all = 10_000
		for done := 0; done < all; done += 50 {
			var items []frame.Delivery
			for range 50 {
				items = append(items, message("x"))
			}
			b.p.deliver(items...)
			synctest.Wait()
		}
		if got := len(b.logs.lines("")); got != 2 {
			t.Errorf("%d lines for %d deliveries, want one for acks and one for drops", got, all)
		}
		time.Sleep(2 * time.Minute)
		synctest.Wait()
		lines := b.logs.lines("L-UNS")
		if len(lines) != 4 {
			t.Fatalf("%d lines with the summaries: %v", len(lines), lines)
		}
		if lines[0]["level"] != "INFO" || lines[2]["level"] != "DEBUG" {
			t.Errorf("got %v, want info lines and debug summaries", lines)
		}
		var since float64
		for _, l := range lines[2:] {
			since += l["since"].(float64)
		}
		if since != all-2 {
			t.Errorf("the summaries count %v, want %d", since, all-2)
		}
		if c := b.consumer.Counters(); c.Acked != all-all/10 || c.Dropped != all/10 {
			t.Errorf("counters %+v", c)
		}
	})
}

// The host logs an unsupported retry at most once a second, with the number of retries that it did not log.
func TestUnsupportedRetriesAreLoggedOnceASecond(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newFixture(t, kindU, returning(retryNow()), observe)
		for range 20 {
			var items []frame.Delivery
			for range 50 {
				items = append(items, message("x"))
			}
			b.p.deliver(items...)
			synctest.Wait()
			time.Sleep(time.Millisecond)
		}
		time.Sleep(time.Minute)
		synctest.Wait()
		lines := b.logs.lines("L-UNS")
		if len(lines) != 2 || lines[1]["since"] != 999.0 {
			t.Errorf("lines %v, want two, the second with 999 since", lines)
		}
		for _, p := range b.texts() {
			if p != "WARN(L-UNS); RELEASE" {
				t.Fatalf("plan %s", p)
			}
		}
	})
}

// The result of an ack arrives after the host has finished with the message. Failed acks are still logged
// and counted. Stale acks are only counted.
func TestFailedAcksAreCounted(t *testing.T) {
	tests := map[string]struct {
		status frame.SettleStatus
		lines  int
		failed uint64
	}{
		"failed":      {frame.SettleFailed, 1, 3},
		"unsupported": {frame.SettleUnsupported, 1, 3},
		"stale":       {frame.SettleStale, 0, 3},
	}
	for name, tt := range tests {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				b := newFixture(t, kindA, acks, func(s *setup) {
					s.plugin = func(p *plugin) {
						p.answer = func(frame.VerdictRun) (frame.SettleStatus, *core.Fault) {
							return tt.status, &core.Fault{Message: "no connection"}
						}
					}
				})
				b.p.deliver(message("1"), message("2"), message("3"))
				synctest.Wait()
				if got := len(b.logs.lines("L-UNS")); got != tt.lines {
					t.Errorf("%d lines, want %d: %v", got, tt.lines, b.logs.lines(""))
				}
				if c := b.consumer.Counters(); c.Failed != tt.failed || c.Acked != 3 {
					t.Errorf("counters %+v", c)
				}
			})
		})
	}
}

func TestHandlerFailureIsLoggedWithItsCause(t *testing.T) {
	tests := map[string]struct {
		result settlement.HandlerResult
		code   string
		want   map[string]any
	}{
		"error": {
			settlement.HandlerResult{Outcome: core.Outcome{Kind: core.OutcomeRetry, Cause: core.CauseError}, Err: errors.New("no stock")}, "L-ERR",
			map[string]any{"level": "WARN", "error": "no stock", "outcome": "retry", "attempt": 1.0},
		},
		"panic": {
			settlement.HandlerResult{Outcome: core.Outcome{Kind: core.OutcomeRetry, Cause: core.CausePanic}, Err: errors.New("nil map"), Stack: "goroutine 1"}, "L-PAN",
			map[string]any{"level": "ERROR", "panic": "nil map", "stack": "goroutine 1", "attempt": 1.0},
		},
		"panic with its value": {
			settlement.HandlerResult{
				Outcome: core.Outcome{Kind: core.OutcomeRetry, Cause: core.CausePanic},
				Err:     errors.New("handler panicked: nil map"), Thrown: "nil map", Stack: "goroutine 1",
			}, "L-PAN",
			map[string]any{"level": "ERROR", "msg": "handler panicked", "panic": "nil map", "attempt": 1.0},
		},
		"undecodable": {
			settlement.HandlerResult{Outcome: core.Outcome{Kind: core.OutcomeDrop, Cause: core.CauseUndecodable}, Err: errors.New("unexpected end")}, "L-DEC",
			map[string]any{"level": "WARN", "error": "unexpected end", "attempt": 1.0, "outcome": "drop"},
		},
	}
	for name, tt := range tests {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				b := newFixture(t, kindA, func(*settlement.Delivery) settlement.HandlerResult { return tt.result })
				b.p.deliver(message("x"))
				synctest.Wait()
				lines := b.logs.lines(tt.code)
				if len(lines) != 1 {
					t.Fatalf("lines %v", b.logs.lines(""))
				}
				for k, v := range map[string]any{"endpoint": "in", "subscription": "jobs"} {
					tt.want[k] = v
				}
				for k, v := range tt.want {
					if lines[0][k] != v {
						t.Errorf("%s is %v, want %v", k, lines[0][k], v)
					}
				}
			})
		})
	}
}

func TestFailFastReportsOnlyTheFirstFailure(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := 0
		b := newFixture(t, kindA, func(*settlement.Delivery) settlement.HandlerResult {
			n++
			return settlement.HandlerResult{
				Outcome: core.Outcome{Kind: core.OutcomeFailFast, Cause: core.CausePanic},
				Err:     fmt.Errorf("failure %d", n),
			}
		}, fixedWindow)
		b.p.deliver(message("1"), message("2"))
		synctest.Wait()
		b.mu.Lock()
		defer b.mu.Unlock()
		want := "failure 1"
		if len(b.failed) != 1 || b.failed[0].Error() != want {
			t.Errorf("failed with %v", b.failed)
		}
	})
}

// Without an attempt limit, the first retry is immediate. Later ones wait for a delay that doubles up to 1 s.
func TestMinimumRetryDelayGrows(t *testing.T) {
	returns := func(n uint32) frame.Delivery {
		m := message("x")
		m.Identity, m.Attempt = []byte("id"), n
		return m
	}
	growing := []string{
		"REQUEUE", "HOLD(50ms); REQUEUE", "HOLD(100ms); REQUEUE", "HOLD(200ms); REQUEUE", "HOLD(400ms); REQUEUE",
		"HOLD(800ms); REQUEUE", "HOLD(1s); REQUEUE", "HOLD(1s); REQUEUE",
	}
	delayed := core.Capabilities{Ack: core.AckSingle, Requeue: core.RequeueDelayed, Counts: core.CountNative, Unsettled: core.UnsettledOnDisconnect}
	tests := map[string]struct {
		caps   core.Capabilities
		change func(*setup)
		item   func(n uint32) frame.Delivery
		want   []string
	}{
		"by identity":             {kindA, nil, returns, growing},
		"by the broker's count":   {kindC, nil, returns, growing},
		"with the broker's delay": {delayed, nil, returns, []string{"REQUEUE", "REQUEUE(50ms)", "REQUEUE(100ms)"}},
		"no identity": {kindA, nil, func(uint32) frame.Delivery { return message("x") },
			[]string{"HOLD(50ms); REQUEUE", "HOLD(50ms); REQUEUE"}},
		"off":                   {kindA, func(s *setup) { s.o.NoFloor = true }, returns, []string{"REQUEUE", "REQUEUE", "REQUEUE"}},
		"lower":                 {kindA, func(s *setup) { s.o.Floor = 80 * time.Millisecond }, returns, []string{"REQUEUE", "HOLD(50ms); REQUEUE", "HOLD(80ms); REQUEUE"}},
		"with an attempt limit": {kindC, func(s *setup) { s.o.Policy.MaxAttempts = 9 }, returns, []string{"REQUEUE", "REQUEUE", "REQUEUE"}},
	}
	for name, tt := range tests {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				b := newFixture(t, tt.caps, returning(retryNow()), func(s *setup) {
					if tt.change != nil {
						tt.change(s)
					}
				}, observe)
				for n := range tt.want {
					b.p.deliver(tt.item(uint32(n) + 1))
					time.Sleep(2 * time.Second)
				}
				synctest.Wait()
				if diff := cmp.Diff(tt.want, b.texts()); diff != "" {
					t.Error(diff)
				}
			})
		})
	}
}

func TestAckResetsTheMinimumRetryDelay(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := 0
		b := newFixture(t, kindA, func(*settlement.Delivery) settlement.HandlerResult {
			n++
			if n == 3 {
				return settlement.HandlerResult{Outcome: core.Outcome{Kind: core.OutcomeAck}}
			}
			return settlement.HandlerResult{Outcome: retryNow()}
		}, observe)
		m := message("x")
		m.Identity = []byte("id")
		for range 4 {
			b.p.deliver(m)
			time.Sleep(time.Second)
		}
		synctest.Wait()
		want := []string{"REQUEUE", "HOLD(50ms); REQUEUE", "ACK", "REQUEUE"}
		if diff := cmp.Diff(want, b.texts()); diff != "" {
			t.Error(diff)
		}
	})
}

// A log record includes the message's name only if it differs from the subscription's, as with a wildcard.
func TestLogsNameTheMessage(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newFixture(t, kindA, returning(retryNow()), func(s *setup) { s.o.Policy.MaxAttempts = 1 })
		for _, name := range []string{b.consumer.o.Subscription, "cranes/4/load"} {
			m := message("x")
			m.Message.Name = name
			b.p.deliver(m)
			synctest.Wait()
		}
		lines := b.logs.lines("L-CAP-RJ")
		if len(lines) != 2 || lines[0]["name"] != nil || lines[1]["name"] != "cranes/4/load" {
			t.Errorf("%v", lines)
		}
	})
}
