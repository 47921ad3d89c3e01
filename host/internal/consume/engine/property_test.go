// SPDX-License-Identifier: Apache-2.0

package engine

import (
	"context"
	"errors"
	"fmt"
	"io"
	"runtime"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"pgregory.net/rapid"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host/internal/consume/dispatch"
	"github.com/longshore-go/longshore/host/internal/consume/settlement"
	"github.com/longshore-go/longshore/internal/fate"
	"github.com/longshore-go/longshore/internal/testkit/outcometable"
	"github.com/longshore-go/longshore/internal/wire/frame"
	"github.com/longshore-go/longshore/internal/wire/link"
	"github.com/longshore-go/longshore/internal/wire/transportpb"
)

// storm configures one run of a consumer under random failures.
type storm struct {
	kind     string
	policy   fate.Policy
	journal  bool
	process  bool
	observed bool
	fixed    bool // use a fixed window
	failures int  // the chance of each failure, in tenths
	crashes  int
	room     int
	limit    time.Duration
	seed     uint64
	workers  int
	keys     bool
	batch    int // the batch size, or 0 for no batches
	snoozes  bool
	circuit  bool
	pace     bool
	unique   int
	sends    int // how many messages a successful handler publishes
}

// Whatever fails, every delivery ends exactly once: it is settled, released, left unacked or voided.
func TestEveryDeliveryEndsOnce(t *testing.T) {
	rapid.Check(t, func(rt *rapid.T) {
		s := storm{
			kind: rapid.SampledFrom([]string{"A", "B", "C", "D", "K", "M", "T", "U"}).Draw(rt, "kind"),
			policy: fate.Policy{
				MaxAttempts: rapid.SampledFrom([]uint32{0, 1, 3}).Draw(rt, "cap"),
				DeadLetter:  rapid.Bool().Draw(rt, "dead letter"),
			},
			journal:  rapid.Bool().Draw(rt, "journal"),
			process:  rapid.Bool().Draw(rt, "process"),
			observed: rapid.Bool().Draw(rt, "observed"),
			fixed:    rapid.Bool().Draw(rt, "fixed window"),
			failures: rapid.IntRange(0, 9).Draw(rt, "failures"),
			crashes:  rapid.IntRange(0, 3).Draw(rt, "crashes"),
			room:     rapid.IntRange(1, 20).Draw(rt, "room"),
			limit:    rapid.SampledFrom([]time.Duration{0, time.Second, time.Hour}).Draw(rt, "limit"),
			workers:  rapid.SampledFrom([]int{0, 1, 3, 16}).Draw(rt, "workers"),
			keys:     rapid.Bool().Draw(rt, "keys"),
			batch:    rapid.SampledFrom([]int{0, 0, 1, 5, 2000}).Draw(rt, "batch"),
			sends:    rapid.IntRange(0, 3).Draw(rt, "sends"),
			snoozes:  rapid.Bool().Draw(rt, "snoozes"),
			circuit:  rapid.Bool().Draw(rt, "circuit"),
			pace:     rapid.Bool().Draw(rt, "pace"),
			seed:     rapid.Uint64().Draw(rt, "seed"),
		}
		var problem string
		synctest.Test(t, func(t *testing.T) { problem = s.run(t) })
		if problem != "" {
			rt.Fatalf("%s", problem)
		}
	})
}

// run returns a description of the first problem that it finds, or "".
func (s storm) run(t *testing.T) string {
	t.Cleanup(func() {
		if t.Failed() {
			t.Logf("%+v", s)
		}
	})
	d, sends := newDice(s.seed), s.sends
	var started atomic.Bool
	j := newJournal(s.shakeJournal(d, &started))
	b := newFixture(t, outcometable.Kinds()[s.kind], nil, func(x *setup) {
		x.o.Handle = func(_ context.Context, d2 *settlement.Delivery) settlement.HandlerResult {
			time.Sleep(time.Duration(d.n(20)) * time.Millisecond)
			if s.snoozes && d.n(6) == 0 {
				return settlement.HandlerResult{Outcome: later(time.Duration(d.n(3)) * time.Second), Snooze: true}
			}
			return resultWithPublishes(d2, sends)
		}
		x.o.SnoozeLimit, x.o.SnoozeTotal = 20, time.Minute
		if s.circuit {
			x.o.Circuit = &dispatch.Circuit{Share: 0.7, Of: 6, Pause: 100 * time.Millisecond, Longest: time.Second, Probes: 2}
		}
		if s.pace {
			x.o.Pace = func(time.Time) time.Duration { return max(0, time.Duration(d.n(20)-15)*time.Millisecond) }
		}
		x.o.Policy = s.policy
		x.o.Workers = s.workers
		if s.batch > 0 {
			x.o.Batch = s.batches(d, x.o.Handle)
		}
		if s.keys {
			x.o.Key = func(m *core.Message) (string, error) {
				if d.n(20) == 0 {
					return "", io.ErrNoProgress
				}
				return string(m.Payload[len(m.Payload)-1:]), nil
			}
		}
		if s.policy.DeadLetter {
			x.o.Dead = open("q", stored)
		}
		if s.process {
			x.o.RetryTo.Caps.Retains = core.RetainProcess
		}
		if s.journal {
			x.journal = j
		}
		x.waiting.Messages = s.room
		x.observed, x.fixed = s.observed, s.fixed
		x.plugin = func(p *plugin) { s.shake(p, d) }
	})
	started.Store(true)
	first := b.p
	all := []*plugin{first}
	frames := make(map[*frame.Deliveries]bool)
	for crash := range s.crashes + 1 {
		for range 30 {
			s.deliver(b, d, frames)
			time.Sleep(time.Duration(d.n(100)) * time.Millisecond)
		}
		if crash < s.crashes {
			// The plugin applies the last verdicts, but crashes before it answers them.
			b.p.mu.Lock()
			b.p.mute = true
			b.p.mu.Unlock()
			s.deliver(b, d, frames)
			time.Sleep(time.Duration(d.n(50)) * time.Millisecond)
			synctest.Wait() // let the host read every delivery, so that the counts match
			b.crash()
			time.Sleep(time.Duration(d.n(3000)) * time.Millisecond)
			p := newPlugin()
			s.shake(p, d)
			b.attach(p)
			all = append(all, p)
			synctest.Wait()
		}
	}
	time.Sleep(3 * time.Hour)
	synctest.Wait()
	c := b.consumer.Counters()
	if owed := b.p.unsettled(); uint64(owed) != c.InWork {
		return fmt.Sprintf("%d deliveries are owed a verdict: %+v", owed, c)
	}
	ctx := context.Background()
	if s.limit > 0 {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, s.limit)
		defer cancel()
	}
	b.stop(ctx)
	synctest.Wait()
	c = b.consumer.Counters()
	if c.InWork != 0 {
		return fmt.Sprintf("in flight after shutdown: %+v", c)
	}
	received := uint64(0)
	for _, p := range all {
		p.mu.Lock()
		received += p.next
		if len(p.violations) > 0 {
			return fmt.Sprint(p.violations)
		}
		p.mu.Unlock()
	}
	if c.Received != received {
		return fmt.Sprintf("%d delivered, %+v", received, c)
	}
	if lost := s.lost(all, j); uint64(lost) > c.Lost {
		return fmt.Sprintf("%d messages are lost, %+v", lost, c)
	}
	if early := s.earlyAcks(all); early > 0 {
		return fmt.Sprintf("%d deliveries were acked before their publishes were sent", early)
	}
	for _, o := range b.plans {
		checkPrinted(t, o)
	}
	b.mu.Lock()
	broken := b.broken
	b.mu.Unlock()
	for _, err := range broken {
		var lost *link.LostError
		if !errors.As(err, &lost) { // the test's own crashes are expected
			return fmt.Sprintf("broken: %v", err)
		}
	}
	if s.sends > 0 {
		return "" // frames of abandoned publishes are never released, so skip the leak check
	}
	return leaks(frames)
}

// batches returns a batch handler that sometimes leaves a message out of the batch, or calls runtime.Goexit.
func (s storm) batches(d *dice, handle dispatch.Handler) *dispatch.Batch {
	return &dispatch.Batch{
		Max: s.batch, Wait: time.Duration(d.n(100)) * time.Millisecond,
		Open: func(ctx context.Context, d2 *settlement.Delivery) (settlement.HandlerResult, bool) {
			if d.n(10) == 0 {
				return handle(ctx, d2), false
			}
			return settlement.HandlerResult{}, true
		},
		Handle: func(ctx context.Context, ds []*settlement.Delivery, result []settlement.HandlerResult) int {
			for i := range ds {
				result[i] = handle(ctx, ds[i])
			}
			if d.n(20) == 0 {
				runtime.Goexit()
			}
			return len(ds)
		},
		Exited: func(ctx context.Context, ds []*settlement.Delivery, result []settlement.HandlerResult) {
			for i := range ds {
				result[i] = handle(ctx, ds[i])
			}
		},
	}
}

// outcomeOf picks a handler outcome by the number in the payload.
func outcomeOf(payload []byte) core.Outcome {
	outcomes := []core.Outcome{
		{Kind: core.OutcomeAck}, retryNow(), later(time.Second), later(time.Hour), {Kind: core.OutcomeDrop},
		{Kind: core.OutcomeDeadLetter}, {Kind: core.OutcomeLeave}, later(0),
	}
	var n int
	_, _ = fmt.Sscan(string(payload), &n)
	return outcomes[n%len(outcomes)]
}

// resultWithPublishes returns the outcome that the payload selects. An ack also gets the given number of
// publishes, which share the delivery's buffer.
func resultWithPublishes(d *settlement.Delivery, sends int) settlement.HandlerResult {
	result := settlement.HandlerResult{Outcome: outcomeOf(d.Message.Payload)}
	if result.Outcome.Kind == core.OutcomeAck {
		for i := range sends {
			result.Publishes = append(result.Publishes, settlement.Publish{
				To: core.Destination{Endpoint: "in", Name: fmt.Sprint("next", i)}, Message: d.Message,
				WithCarry: true,
			})
		}
	}
	return result
}

// earlyAcks counts the messages that were acked before all their handler's publishes were sent.
func (s storm) earlyAcks(all []*plugin) (early int) {
	if s.policy.MaxAttempts > 0 && !s.policy.DeadLetter || outcometable.Kinds()[s.kind].Reject == core.RejectNone {
		return 0 // this configuration also acks messages whose publishes failed, so the check does not apply
	}
	left := make(map[string]int)
	for _, p := range all {
		for _, o := range p.outgoing() {
			key := string(o.Payload)
			if !strings.HasPrefix(o.Name, "next") {
				left[key] += s.sends // after a retry copy or dead letter, the ack need not wait for the publishes
			} else if seen := o.Name + key; left[seen] == 0 {
				left[seen]++
				left[key]++
			}
		}
	}
	for _, p := range all {
		for id, v := range p.settled {
			payload := p.items[id].Message.Payload
			if v.Kind == core.VerdictAck && outcomeOf(payload).Kind == core.OutcomeAck && left[string(payload)] < s.sends {
				early++
			}
		}
	}
	return early
}

// lost counts the acked messages whose retry copy or dead letter was neither published nor journaled.
func (s storm) lost(all []*plugin, j *journal) (lost int) {
	elsewhere := make(map[string]bool)
	for _, p := range all {
		for _, o := range p.outgoing() {
			elsewhere[string(o.Payload)] = true
			var n int
			if _, err := fmt.Sscan(string(o.Payload), &n); err != nil || o.Headers.Value("own") != string(o.Payload) {
				lost += 1 << 20 // the message is corrupted, so force a failure
			}
		}
	}
	kept := j.db.Contents()
	for _, e := range kept.Copies {
		elsewhere[string(e.Copy.Message.Payload)] = true
	}
	for _, e := range kept.LocalRetries {
		elsewhere[string(e.Message.Payload)] = true
	}
	for _, p := range all {
		for id, v := range p.settled {
			item := p.items[id]
			if v.Kind == core.VerdictAck && s.needsCopy(&item) && !elsewhere[string(item.Message.Payload)] {
				lost++
			}
		}
	}
	return lost
}

// needsCopy reports whether the outcome of a delivery calls for a retry copy or a dead letter.
func (s storm) needsCopy(item *frame.Delivery) bool {
	number := uint64(item.Attempt)
	if outcometable.Kinds()[s.kind].Counts == core.CountNone {
		copies, _ := item.Message.Headers.Count()
		number = copies + 1
	}
	spent := s.policy.MaxAttempts > 0 && number >= uint64(s.policy.MaxAttempts)
	switch outcomeOf(item.Message.Payload).Kind {
	case core.OutcomeDeadLetter:
		return s.policy.DeadLetter
	case core.OutcomeRetryAfter:
		return !spent || s.policy.DeadLetter
	default:
		return false
	}
}

// deliver sends a random frame within the credit, and sometimes voids deliveries.
func (s *storm) deliver(b *fixture, d *dice, frames map[*frame.Deliveries]bool) {
	p := b.p
	p.mu.Lock()
	defer p.mu.Unlock()
	var items []frame.Delivery
	for range d.n(8) {
		if uint64(len(p.owed)+len(items)) >= p.credit.Messages {
			break
		}
		s.unique++
		m := message(fmt.Sprint(s.unique*8 + d.n(8)))
		m.Message.Headers = core.Headers{{Name: "own", Value: m.Message.Payload}}
		m.Attempt = uint32(d.n(4)) + 1
		if d.n(2) == 0 {
			m.Identity = []byte{byte(d.n(5))}
		}
		if d.n(3) == 0 {
			m.Message.Headers = append(m.Message.Headers, core.Header{Name: core.CountHeader, Value: []byte{'0' + byte(d.n(3))}})
		}
		if d.n(5) == 0 {
			m.Message.Headers = append(m.Message.Headers, core.Header{Name: core.JournalHeader, Value: []byte("row")})
		}
		items = append(items, m)
	}
	if len(items) > 0 {
		frames[p.push(items...)] = true
	}
	if d.n(10) < s.failures {
		v := &transportpb.Void{First: uint64(d.n(int(p.next) + 1)), Count: uint64(d.n(4)) + 1, Returns: d.n(2) == 0}
		for id := range p.owed {
			if id >= v.First && id < v.First+v.Count {
				delete(p.owed, id)
			}
		}
		p.down <- frame.SubscribeResponse{Void: v}
	}
}
