// SPDX-License-Identifier: Apache-2.0

package engine

import (
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host/internal/consume/settlement"
	"github.com/longshore-go/longshore/internal/wire/frame"
)

func maxElapsed(d time.Duration) func(*setup) {
	return func(s *setup) { s.o.MaxElapsed, s.o.Policy.Elapsed = d, true }
}

// firstFailure returns the time in the first-failure header, or the zero time.
func firstFailure(t *testing.T, m core.Message) time.Time {
	t.Helper()
	v, ok := m.Headers.Get(core.FirstFailureHeader)
	if !ok {
		return time.Time{}
	}
	at, err := time.Parse(time.RFC3339, string(v))
	if err != nil {
		t.Errorf("first failure: %v", err)
	}
	return at
}

// Each retry copy, and the dead letter, carries the time of the first failure. The first failure after
// MaxElapsed is final.
func TestFirstFailureTimeTravelsWithCopies(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newFixture(t, kindA, returning(later(400*time.Millisecond)), maxElapsed(time.Second), func(s *setup) {
			s.o.Policy.DeadLetter, s.o.Dead = true, open("q", stored)
			s.plugin = func(p *plugin) { p.looped = true }
		}, observe)
		start := time.Now()
		b.p.deliver(message("x", "x-longshore-first-failure", "never"))
		time.Sleep(time.Minute)
		synctest.Wait()
		want := []string{
			"ACK; PUBLISH+400ms(own,1)", "ACK; PUBLISH+400ms(own,2)", "ACK; PUBLISH+400ms(own,3)", "WARN(L-CAP-DL); PUBLISH(q,4); ACK",
		}
		if diff := cmp.Diff(want, b.texts()); diff != "" {
			t.Error(diff)
		}
		out := b.p.outgoing()
		for i, m := range out {
			at := firstFailure(t, m.Message)
			if dead := i == len(out)-1; !dead && !at.Equal(start) || dead && !at.Equal(start.Truncate(time.Second)) {
				t.Errorf("publish %d: first failure %v, want %v", i, at, start)
			}
		}
		lines := b.logs.lines("L-CAP-DL")
		if len(lines) != 1 || lines[0]["msg"] != "time for attempts used up, going to the dead letter" {
			t.Errorf("lines %v", lines)
		}
	})
}

func TestFirstFailureHeaderIsUnusedWithoutMaxElapsed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newFixture(t, kindA, returning(retryNow()), func(s *setup) { s.o.Policy.MaxAttempts = 3 }, observe)
		b.p.deliver(message("x"), message("y", "x-longshore-first-failure", "2001-01-01T00:00:00Z"))
		synctest.Wait()
		if diff := cmp.Diff([]string{"PUBLISH(own,1); ACK", "PUBLISH(own,1); ACK"}, b.texts()); diff != "" {
			t.Error(diff)
		}
		if at := firstFailure(t, b.p.outgoing()[0].Message); !at.IsZero() {
			t.Errorf("first failure %v", at)
		}
	})
}

// When a dead letter is consumed, a first failure from before it was dead-lettered no longer counts.
func TestMaxElapsedRestartsForAConsumedDeadLetter(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newFixture(t, kindA, returning(retryNow()), maxElapsed(time.Hour), observe)
		for _, failed := range []string{"1999-12-01T00:00:00Z", "1999-12-31T00:30:00.5Z"} {
			b.p.deliver(message("x", core.TimeHeader, "1999-12-31T00:00:00Z", core.FirstFailureHeader, failed))
			synctest.Wait()
		}
		want := []string{"PUBLISH(own,1); ACK", "WARN(L-CAP-RJ); REJECT"}
		if diff := cmp.Diff(want, b.texts()); diff != "" {
			t.Error(diff)
		}
		if at := firstFailure(t, b.p.outgoing()[0].Message); !at.Equal(time.Now()) {
			t.Errorf("first failure %v, want %v", at, time.Now())
		}
	})
}

// A dead letter without cause headers has no timestamp, so its consumer could not tell that the first
// failure is an old one. The first-failure header is therefore removed.
func TestDeadLetterWithoutCausesOmitsTheFirstFailure(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		enveloped := stored
		enveloped.Headers = core.HeadersEnveloped
		b := newFixture(t, kindA, returning(retryNow()), maxElapsed(time.Hour), func(s *setup) {
			s.o.Policy.DeadLetter, s.o.Dead = true, open("q", enveloped)
		})
		b.p.deliver(message("x", core.FirstFailureHeader, "1999-12-31T00:00:00Z"))
		synctest.Wait()
		if diff := cmp.Diff([]string{core.CountHeader + ": 1"}, pairs(b.p.outgoing()[0].Headers)); diff != "" {
			t.Error(diff)
		}
	})
}

// A requeued message has no first-failure header. The consumer remembers that time by the message's
// identity, until the message is acked.
func TestMaxElapsedTracksRequeuedMessagesByIdentity(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		result := retryNow()
		b := newFixture(t, kindC, func(*settlement.Delivery) settlement.HandlerResult { return settlement.HandlerResult{Outcome: result} }, maxElapsed(time.Minute), func(s *setup) {
			s.o.Policy.DeadLetter, s.o.Dead = true, open("q", stored)
		}, observe)
		returns := func(n uint32) {
			m := message("x")
			m.Identity, m.Attempt = []byte("id"), n
			b.p.deliver(m)
			synctest.Wait()
		}
		start := time.Now()
		returns(1)
		time.Sleep(time.Minute - 1)
		returns(2)
		time.Sleep(time.Second)
		result.Kind = core.OutcomeLeave
		returns(3) // this delivery is left unacked, so the host must remember the first failure
		result.Kind = core.OutcomeAck
		returns(4)
		result.Kind = core.OutcomeRetry
		again := time.Now()
		returns(1)
		time.Sleep(time.Minute)
		returns(2)
		time.Sleep(time.Minute)
		synctest.Wait()
		want := []string{"REQUEUE", "HOLD(50ms); REQUEUE", "RELEASE", "ACK", "REQUEUE", "WARN(L-CAP-DL); PUBLISH(q,2); ACK"}
		if diff := cmp.Diff(want, b.texts()); diff != "" {
			t.Error(diff)
		}
		out := b.p.outgoing()
		if at := firstFailure(t, out[0].Message); !at.Equal(again.Truncate(time.Second)) {
			t.Errorf("first failure %v, want %v and not %v", at, again, start)
		}
	})
}

// MaxElapsed cannot track requeued messages that have no identity. The host warns about that once.
func TestMaxElapsedWithoutIdentityWarnsOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newFixture(t, kindC, returning(retryNow()), maxElapsed(time.Second), observe)
		for range 3 {
			b.p.deliver(message("x"))
			time.Sleep(time.Minute)
		}
		synctest.Wait()
		if diff := cmp.Diff([]string{"REQUEUE", "REQUEUE", "REQUEUE"}, b.texts()); diff != "" {
			t.Error(diff)
		}
		if lines := b.logs.lines("L-CHECK"); len(lines) != 1 || lines[0]["option"] != "MaxElapsed" {
			t.Errorf("lines %v", lines)
		}
	})
}

// A first-failure time can lie in the future if another host with a fast clock published the retry copy.
func TestFirstFailureInTheFutureCountsAsNow(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newFixture(t, kindA, returning(retryNow()), maxElapsed(time.Second))
		b.p.deliver(message("x", core.FirstFailureHeader, "2999-01-01T00:00:00Z"))
		synctest.Wait()
		if at := firstFailure(t, b.p.outgoing()[0].Message); !at.Equal(time.Now()) {
			t.Errorf("first failure %v, want %v", at, time.Now())
		}
	})
}

// A permanent error is treated like reaching the attempt limit, even if there is no limit.
func TestPermanentErrorGivesUpAtOnce(t *testing.T) {
	tests := map[string]struct {
		caps   core.Capabilities
		change func(*setup)
		want   []string
		msg    string
	}{
		"dead letter": {kindA, func(s *setup) {
			s.o.Policy.MaxAttempts, s.o.Policy.DeadLetter, s.o.Dead = 9, true, open("q", stored)
		}, []string{"WARN(L-ERR); WARN(L-CAP-DL); PUBLISH(q,1); ACK"}, "never retried, going to the dead letter"},
		"none":                          {kindA, func(*setup) {}, []string{"WARN(L-ERR); WARN(L-CAP-RJ); REJECT"}, "never retried, no dead letter is declared"},
		"on a source that counts":       {kindC, func(*setup) {}, []string{"WARN(L-ERR); WARN(L-CAP-RJ); REJECT"}, "never retried, no dead letter is declared"},
		"on a source without acks":      {kindU, func(*setup) {}, []string{"WARN(L-ERR); WARN(L-CAP-RJ); RELEASE"}, "never retried, no dead letter is declared"},
		"on a source that can only ack": {kindM, func(*setup) {}, []string{"WARN(L-ERR); WARN(L-CAP-RJ); ACK"}, "never retried, no dead letter is declared"},
	}
	for name, tt := range tests {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				b := newFixture(t, tt.caps, func(*settlement.Delivery) settlement.HandlerResult {
					return settlement.HandlerResult{Outcome: core.Outcome{Kind: core.OutcomeRetry, Cause: core.CauseError}, Err: errors.New("no such customer"), Spent: true}
				}, tt.change, observe)
				b.p.deliver(frame.Delivery{Message: message("x").Message, Attempt: 1})
				synctest.Wait()
				if diff := cmp.Diff(tt.want, b.texts()); diff != "" {
					t.Error(diff)
				}
				lines := append(b.logs.lines("L-CAP-DL"), b.logs.lines("L-CAP-RJ")...)
				if len(lines) != 1 || lines[0]["msg"] != tt.msg {
					t.Errorf("lines %v", lines)
				}
			})
		})
	}
}
