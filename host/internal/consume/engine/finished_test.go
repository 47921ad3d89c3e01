// SPDX-License-Identifier: Apache-2.0

package engine

import (
	"context"
	"errors"
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host/internal/consume/settlement"
	"github.com/longshore-go/longshore/internal/fate"
	"github.com/longshore-go/longshore/internal/wire/frame"
	"github.com/longshore-go/longshore/internal/wire/transportpb"
)

// tally records handler runs and Finished calls, so that checkTally can compare them when the test ends.
func (b *fixture) tally(o *Options) {
	handle, told := o.Handle, o.Finished
	// A message counts as one run, even if it runs again after a snooze or a reassignment.
	reassigned := make(map[string]bool) // by payload
	begin := func(d *settlement.Delivery) {
		b.mu.Lock()
		defer b.mu.Unlock()
		if d.Snoozes == 0 && !reassigned[string(d.Message.Payload)] {
			b.ran++
		}
	}
	end := func(ctx context.Context, d *settlement.Delivery) {
		b.mu.Lock()
		defer b.mu.Unlock()
		if errors.Is(context.Cause(ctx), settlement.ErrReassigned) {
			reassigned[string(d.Message.Payload)] = true
		}
	}
	o.Handle = func(ctx context.Context, d *settlement.Delivery) settlement.HandlerResult {
		begin(d)
		defer end(ctx, d)
		return handle(ctx, d)
	}
	if o.Batch != nil {
		batch := *o.Batch
		o.Batch.Open = func(ctx context.Context, d *settlement.Delivery) (result settlement.HandlerResult, ok bool) {
			defer func() {
				if !ok {
					begin(d)
				}
			}()
			return batch.Open(ctx, d)
		}
		o.Batch.Handle = func(ctx context.Context, ds []*settlement.Delivery, result []settlement.HandlerResult) int {
			for _, d := range ds {
				begin(d)
				defer end(ctx, d)
			}
			return batch.Handle(ctx, ds, result)
		}
	}
	o.Finished = func(f *settlement.Finished) {
		_, _ = b.consumer.Counters(), b.waiting.Len() // these would deadlock if the hook ran under an engine lock
		b.mu.Lock()
		b.finished = append(b.finished, *f)
		b.mu.Unlock()
		if told != nil {
			told(f)
		}
	}
	if o.Keep == nil {
		o.Keep = func(*settlement.HandlerResult, *fate.Plan) bool { return true }
	}
}

// checkTally checks that the Finished calls match the handler runs and the consumer's counters.
func (b *fixture) checkTally(c settlement.Counters) {
	b.mu.Lock()
	defer b.mu.Unlock()
	var told settlement.Counters
	over := 0
	for i := range b.finished {
		f := &b.finished[i]
		*[]*uint64{&told.Acked, &told.Retried, &told.Dropped, &told.DeadLettered, &told.Parked, &told.Released, &told.Stale}[f.Result]++
		if f.Lost {
			told.Lost++
		}
		// A snoozed delivery has run. It is over the limit if a duplicate has used the last attempt meanwhile.
		if f.Over && f.Delivery.Snoozes == 0 {
			over++
		}
	}
	if n := len(b.finished) - over; n != b.ran {
		b.t.Errorf("got %d Finished calls, want one for each of %d handled messages", n, b.ran)
	}
	if told.Released > c.Released || told.Stale > c.Stale {
		b.t.Errorf("finished %+v, the consumer has %+v", told, c)
	}
	told.Received, told.Released, told.Stale, told.Failed, told.Reports = c.Received, c.Released, c.Stale, c.Failed, c.Reports
	told.Waited = c.Waited
	if diff := cmp.Diff(told, c); diff != "" {
		b.t.Errorf("finished and counted differ: %s", diff)
	}
}

// results describes the Finished calls so far.
func (b *fixture) results() []string {
	b.mu.Lock()
	defer b.mu.Unlock()
	var out []string
	for i := range b.finished {
		f := &b.finished[i]
		text := fmt.Sprintf("%s %d in %v", f.Delivery.Message.Payload, f.Result, f.Took)
		if f.Lost {
			text += ", lost"
		}
		if f.Over {
			text += ", over"
		}
		out = append(out, text)
	}
	return out
}

func TestFinishedReportsEachResultAndDurationOnce(t *testing.T) {
	broken := errors.New("broken")
	refuse := func(p *plugin) {
		p.receipt = func(*frame.Outgoing, int) (frame.Receipt, bool) {
			return frame.Receipt{Status: frame.ReceiptRefused, Fault: &core.Fault{Message: "no rights"}}, true
		}
	}
	tests := map[string]struct {
		caps   core.Capabilities
		result settlement.HandlerResult
		change func(*setup)
		do     func(b *fixture)
		want   []string
	}{
		"ack":        {caps: kindA, result: settlement.HandlerResult{Outcome: core.Outcome{Kind: core.OutcomeAck}}, want: []string{"x 0 in 0s"}},
		"copy":       {caps: kindA, result: settlement.HandlerResult{Outcome: retryNow(), Err: broken}, change: func(s *setup) { s.o.Policy.MaxAttempts = 3 }, want: []string{"x 1 in 0s"}},
		"waits":      {caps: kindA, result: settlement.HandlerResult{Outcome: later(time.Minute), Err: broken}, want: []string{"x 1 in 1m0s"}},
		"waits long": {caps: kindA, result: settlement.HandlerResult{Outcome: later(24 * time.Hour), Err: broken}},
		"held": {
			caps: kindA, result: settlement.HandlerResult{Outcome: retryNow(), Err: broken},
			change: func(s *setup) { s.o.Policy.MaxAttempts = 3; s.plugin = refuse },
			want:   []string{"x 1 in 1s"},
		},
		"lost": {
			caps: kindA, result: settlement.HandlerResult{Outcome: later(time.Minute), Err: broken}, change: func(s *setup) { s.plugin = refuse },
			want: []string{"x 2 in 1m0s, lost"},
		},
		"over the attempt limit": {
			caps: kindC, change: func(s *setup) { s.o.Policy.MaxAttempts = 3 }, want: []string{"x 2 in 0s, over"},
		},
		"void": {
			caps: kindA, result: settlement.HandlerResult{Outcome: retryNow(), Err: broken},
			change: func(s *setup) {
				s.o.Policy.MaxAttempts = 3
				s.plugin = func(p *plugin) { p.receipt = noReceipt }
			},
			do:   func(b *fixture) { b.p.void(&transportpb.Void{All: true, Returns: true}) },
			want: []string{"x 6 in 1m0s"}, // the host waits for the retry copy's receipt until the 1m timeout
		},
		"stopped while it waits": {
			change: func(s *setup) { s.o.RetryTo.Caps.Retains = core.RetainNothing },
			caps:   kindA, result: settlement.HandlerResult{Outcome: later(time.Minute), Err: broken},
			do:   func(b *fixture) { b.stop(withTimeout(b.t, time.Second)) },
			want: []string{"x 2 in 1s, lost"},
		},
		"publishes cut": {
			caps: kindA, result: settlement.HandlerResult{
				Outcome:   core.Outcome{Kind: core.OutcomeAck},
				Publishes: []settlement.Publish{{To: core.Destination{Endpoint: "in", Name: "next"}}},
			},
			change: func(s *setup) { s.plugin = func(p *plugin) { p.receipt = noReceipt } },
			do:     func(b *fixture) { b.stop(withTimeout(b.t, time.Second)) },
			want:   []string{" 5 in 1s"},
		},
	}
	for name, tt := range tests {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				change := func(*setup) {}
				if tt.change != nil {
					change = tt.change
				}
				b := newFixture(t, tt.caps, func(*settlement.Delivery) settlement.HandlerResult { return tt.result }, change, observe)
				m := message("x")
				m.Attempt = 4
				b.p.deliver(m)
				synctest.Wait()
				if tt.do != nil {
					tt.do(b)
				}
				time.Sleep(time.Hour)
				synctest.Wait()
				if diff := cmp.Diff(tt.want, b.results()); diff != "" {
					t.Error(diff)
				}
			})
		})
	}
}

func TestFinishedIncludesTheMessageOnlyIfKeepReturnsTrue(t *testing.T) {
	for name, kept := range map[string]bool{"kept": true, "not kept": false} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				b := newFixture(t, kindA, returning(retryNow()), func(s *setup) {
					s.o.Policy.MaxAttempts = 3
					s.o.Keep = func(_ *settlement.HandlerResult, p *fate.Plan) bool { return kept && p.Steps[0].To == fate.TargetRetry }
				}, observe)
				m := message("payload", "x-a", "1")
				m.Scope, m.Identity, m.Position = "s", []byte("i"), []byte("p")
				b.p.deliver(m)
				synctest.Wait()
				if len(b.finished) != 1 {
					t.Fatalf("finished %v", b.finished)
				}
				d := b.finished[0].Delivery
				want := settlement.Delivery{Number: 1, Received: d.Received, MessageID: m.Message.ID()}
				if kept {
					want.Message, want.Scope, want.Identity, want.Position = m.Message, m.Scope, m.Identity, m.Position
				}
				if diff := cmp.Diff(want, d); diff != "" {
					t.Error(diff)
				}
			})
		})
	}
}
