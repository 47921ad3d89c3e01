// SPDX-License-Identifier: Apache-2.0

package engine

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host/internal/consume/dispatch"
	"github.com/longshore-go/longshore/host/internal/consume/settlement"
	"github.com/longshore-go/longshore/internal/wire/frame"
)

// batches records the calls of a batch handler.
type batches struct {
	mu    sync.Mutex
	calls []string // each call's payloads and its time since the start of the test
	start time.Time
}

func (c *batches) add(ds []*settlement.Delivery) {
	c.mu.Lock()
	defer c.mu.Unlock()
	var texts []string
	for _, d := range ds {
		texts = append(texts, string(d.Message.Payload))
	}
	c.calls = append(c.calls, fmt.Sprintf("%v %s", time.Since(c.start), strings.Join(texts, " ")))
}

func (c *batches) all() []string {
	c.mu.Lock()
	defer c.mu.Unlock()
	return slices.Clone(c.calls)
}

// resultForPayload returns the handler result that the message's payload names.
func resultForPayload(d *settlement.Delivery) settlement.HandlerResult {
	switch string(d.Message.Payload) {
	case "retry":
		return settlement.HandlerResult{Outcome: retryNow()}
	case "later":
		return settlement.HandlerResult{Outcome: later(time.Second)}
	case "drop":
		return settlement.HandlerResult{Outcome: core.Outcome{Kind: core.OutcomeDrop}}
	case "never":
		return settlement.HandlerResult{Outcome: retryNow(), Spent: true}
	default:
		return settlement.HandlerResult{Outcome: core.Outcome{Kind: core.OutcomeAck}}
	}
}

// inBatches makes the fixture's consumer handle messages in batches. The payload "bad" is undecodable.
func inBatches(c *batches, most int, wait time.Duration) func(*setup) {
	return func(s *setup) {
		c.start = time.Now()
		s.o.Handle = nil
		s.o.Batch = &dispatch.Batch{
			Max: most, Wait: wait,
			Open: func(_ context.Context, d *settlement.Delivery) (settlement.HandlerResult, bool) {
				if string(d.Message.Payload) == "bad" {
					return settlement.HandlerResult{
						Outcome: core.Outcome{Kind: core.OutcomeDrop, Cause: core.CauseUndecodable}, Err: errors.New("bad"),
					}, false
				}
				d.Value = string(d.Message.Payload)
				return settlement.HandlerResult{}, true
			},
			Handle: func(_ context.Context, ds []*settlement.Delivery, result []settlement.HandlerResult) int {
				c.add(ds)
				for i, d := range ds {
					if d.Value != string(d.Message.Payload) {
						panic("another delivery's value")
					}
					result[i] = resultForPayload(d)
				}
				return len(ds)
			},
		}
	}
}

func deliverAll(p *plugin, payloads ...string) {
	var items []frame.Delivery
	for _, x := range payloads {
		items = append(items, message(x))
	}
	p.deliver(items...)
}

func TestBatchRunsAtMaxAndAtWait(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := &batches{}
		b := newFixture(t, kindA, nil, inBatches(c, 3, time.Second))
		deliverAll(b.p, "1", "2", "3", "4")
		time.Sleep(900 * time.Millisecond)
		deliverAll(b.p, "5")
		time.Sleep(time.Minute)
		deliverAll(b.p, "6")
		time.Sleep(time.Minute)
		want := []string{"0s 1 2 3", "1s 4 5", "1m1.9s 6"}
		if diff := cmp.Diff(want, c.all()); diff != "" {
			t.Error(diff)
		}
		if n := b.consumer.Counters(); n.Acked != 6 || n.InWork != 0 {
			t.Errorf("counters %+v", n)
		}
	})
}

func TestBatchThatCannotFillRunsAtOnce(t *testing.T) {
	for name, c := range map[string]struct {
		window frame.Credit
		then   func(p *plugin)
	}{
		"messages used up": {frame.Credit{Messages: 2, Bytes: 1 << 20}, func(*plugin) {}},
		"bytes used up":    {frame.Credit{Messages: 100, Bytes: 2}, func(*plugin) {}},
		"ended": {frame.Credit{}, func(p *plugin) {
			p.respond(frame.SubscribeResponse{Ended: ended()})
		}},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				calls := &batches{}
				b := newFixture(t, kindA, nil, inBatches(calls, 10, time.Hour), func(s *setup) { s.o.Window = c.window })
				deliverAll(b.p, "1", "2")
				c.then(b.p)
				synctest.Wait()
				if diff := cmp.Diff([]string{"0s 1 2"}, calls.all()); diff != "" {
					t.Error(diff)
				}
			})
		})
	}
}

func TestWindowHoldsTwoBatchesPerWorker(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newFixture(t, kindA, nil, inBatches(&batches{}, 200, time.Second), func(s *setup) { s.o.Workers = 4 }, fixedWindow)
		if got := creditOf(b.p).Messages; got != 1600 {
			t.Errorf("window %d, want twice what all workers can hold", got)
		}
	})
}

func TestBatchOutcomes(t *testing.T) {
	for name, c := range map[string]struct {
		change   func(*setup)
		messages []string
		want     []string // the executed plans, in any order
		calls    []string
		line     string
		lines    int
	}{
		"each result settles its message": {
			func(s *setup) { s.o.Policy.MaxAttempts = 2 }, []string{"ack", "retry", "drop"},
			[]string{"ACK", "PUBLISH(own,1); ACK", "REJECT"}, []string{"0s ack retry drop"}, "L-LEN", 0,
		},
		"a missing result is a retry": {
			func(s *setup) { // the handler returns two results for three messages
				batchReturning(2)(s)
				s.o.NoFloor = true // otherwise the requeue would wait for the minimum retry delay
			}, []string{"ack", "drop", "retry"},
			[]string{"ACK", "REJECT", "REQUEUE"}, nil, "L-LEN", 1,
		},
		"extra results are ignored": {
			batchReturning(3), []string{"ack", "ack"}, []string{"ACK", "ACK"}, nil, "L-LEN", 1,
		},
		"no list": {
			batchReturning(-1), []string{"ack", "ack"}, []string{"ACK", "ACK"}, nil, "L-LEN", 0,
		},
		"an undecodable message is left out": {
			func(*setup) {}, []string{"1", "bad", "3", "4"},
			[]string{"NORUN; WARN(L-DEC); REJECT", "ACK", "ACK", "ACK"}, []string{"0s 1 3 4"}, "L-DEC", 1,
		},
		"no call if all are undecodable": {
			func(*setup) {}, []string{"bad", "bad"},
			[]string{"NORUN; WARN(L-DEC); REJECT", "NORUN; WARN(L-DEC); REJECT"}, nil, "L-DEC", 2,
		},
		"a panic fails every message": {
			func(s *setup) {
				s.o.Policy.MaxAttempts = 3
				s.o.Batch.Handle = func(_ context.Context, ds []*settlement.Delivery, result []settlement.HandlerResult) int {
					for i := range result {
						result[i] = settlement.HandlerResult{Outcome: core.Outcome{Kind: core.OutcomeRetry, Cause: core.CausePanic}, Stack: "here", Thrown: "no"}
					}
					return len(ds)
				}
			}, []string{"1", "2", "3"},
			slices.Repeat([]string{"ERROR(L-PAN); PUBLISH(own,1); ACK"}, 3), nil, "L-PAN", 1,
		},
		"each message has its own delayed retry": {
			func(*setup) {}, []string{"later", "later", "later"},
			slices.Repeat([]string{"ACK; PUBLISH+1s(own,1)"}, 3), nil, "L-DELAY", 0,
		},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				calls := &batches{}
				b := newFixture(t, kindA, nil, inBatches(calls, 3, time.Second), c.change, observe)
				deliverAll(b.p, c.messages...)
				time.Sleep(time.Hour)
				synctest.Wait()
				got := b.texts()
				slices.Sort(got)
				slices.Sort(c.want)
				if diff := cmp.Diff(c.want, got); diff != "" {
					t.Error(diff)
				}
				if diff := cmp.Diff(c.calls, calls.all()); c.calls != nil && diff != "" {
					t.Error(diff)
				}
				if n := len(b.logs.lines(c.line)); n != c.lines {
					t.Errorf("%d lines %s, want %d", n, c.line, c.lines)
				}
			})
		})
	}
}

// batchReturning makes the batch handler report that it returned n results.
func batchReturning(n int) func(*setup) {
	return func(s *setup) {
		handle := s.o.Batch.Handle
		s.o.Batch.Handle = func(ctx context.Context, ds []*settlement.Delivery, result []settlement.HandlerResult) int {
			handle(ctx, ds, result)
			return n
		}
	}
}

func TestMessageOverTheAttemptLimitIsLeftOutOfItsBatch(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		calls := &batches{}
		b := newFixture(t, kindC, nil, inBatches(calls, 2, time.Second), func(s *setup) { s.o.Policy.MaxAttempts = 3 })
		over := message("over")
		over.Attempt = 4
		b.p.deliver(message("1"), over, message("2"))
		synctest.Wait()
		if diff := cmp.Diff([]string{"0s 1 2"}, calls.all()); diff != "" {
			t.Error(diff)
		}
		if c := b.consumer.Counters(); c.Acked != 2 || c.Dropped != 1 {
			t.Errorf("counters %+v", c)
		}
	})
}

// Only one worker fills a batch at a time, so slowly arriving messages are not spread over many batches.
func TestOneBatchFillsAtATime(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		calls := &batches{}
		b := newFixture(t, kindA, nil, inBatches(calls, 4, time.Second), func(s *setup) {
			s.o.Workers = 3
			handle := s.o.Batch.Handle
			s.o.Batch.Handle = func(ctx context.Context, ds []*settlement.Delivery, result []settlement.HandlerResult) int {
				time.Sleep(10 * time.Second)
				return handle(ctx, ds, result)
			}
		})
		for i := range 10 {
			deliverAll(b.p, fmt.Sprint(i))
			time.Sleep(10 * time.Millisecond)
		}
		time.Sleep(time.Minute)
		want := []string{"10.03s 0 1 2 3", "10.07s 4 5 6 7", "11.08s 8 9"}
		if diff := cmp.Diff(want, calls.all()); diff != "" {
			t.Error(diff)
		}
	})
}

// A batch may contain several messages of a key, in order. No other worker handles that key meanwhile.
func TestBatchesByKey(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		at := newKeyTracker()
		calls := &batches{}
		b := newFixture(t, kindA, nil, inBatches(calls, 4, 10*time.Millisecond), func(s *setup) {
			s.o.Workers, s.o.Key = 3, byHeader
			s.o.Batch.Handle = func(_ context.Context, ds []*settlement.Delivery, result []settlement.HandlerResult) int {
				end := at.begin(ds...)
				calls.add(ds)
				time.Sleep(time.Second)
				end()
				for i := range result {
					result[i] = settlement.HandlerResult{Outcome: core.Outcome{Kind: core.OutcomeAck}}
				}
				return len(ds)
			}
		})
		want := make(map[string][]string)
		for i := range 120 {
			key := []string{"hot", "a", "hot", "hot", "b", "c"}[i%6]
			text := fmt.Sprintf("%03d", i)
			b.p.deliver(message(text, "key", key))
			want[key] = append(want[key], text)
		}
		time.Sleep(time.Hour)
		synctest.Wait()
		if diff := cmp.Diff(want, at.order); diff != "" {
			t.Errorf("order (-want +got):\n%s", diff)
		}
		if len(at.wrong) > 0 {
			t.Error(at.wrong)
		}
		if n := len(calls.all()); n > 60 {
			t.Errorf("%d calls for 120 deliveries, want at most 60", n)
		}
	})
}
