// SPDX-License-Identifier: Apache-2.0

package pipe_test

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/internal/testkit/servicetest"
	"github.com/longshore-go/longshore/plugins/internal/envelope"
	"github.com/longshore-go/longshore/plugins/pipe/settings"
)

var loopback = settings.Settings{Loopback: true}

func TestFailedLineIsRetriedLocallyAndStored(t *testing.T) {
	s := newService(t, settings.Settings{})
	s.Handle(s.key, servicetest.Always(errors.New("failed")), host.MaxAttempts(3), servicetest.QuickBackoff())
	s.Launch()
	s.feed("[k] x\n")
	err := s.Wait()
	got, _ := errors.AsType[*host.FailedLinesError](err)
	if diff := cmp.Diff(&host.FailedLinesError{DeadLettered: 1}, got); diff != "" {
		t.Errorf("the host ended with %v: %s\n%s", err, diff, s.Log)
	}
	servicetest.Expect(t, "runs", s.Runs(), "k 1 x", "k 2 x", "k 3 x")
	servicetest.Expect(t, "output", <-s.read)
	servicetest.Expect(t, "dead letters", s.DeadLetters(), "k x")
}

// A pipe has no acks, so the only effect of settling a message is the lines that get printed. At the end of
// the input, the host exits once those lines are printed.
func TestSettlement(t *testing.T) {
	for _, tt := range []struct {
		name       string
		result     error
		attempts   int // the attempt limit, or 0 for none
		deadLetter bool
		printed    []string
		logged     string // a log code that must appear once
	}{
		{name: "ack", logged: "L-UNS"},
		{name: "drop", result: host.Drop(errors.New("failed")), logged: "L-UNS"},
		{name: "retry without an attempt limit", result: host.Retry(nil), logged: "L-UNS"},
		{name: "retry", result: host.Retry(nil), attempts: 2, printed: []string{copied("k", "x", 7, 1)}},
		{name: "delayed retry", result: host.RetryAfter(100*time.Millisecond, nil), printed: []string{copied("k", "x", 7, 1)}},
		{name: "dead letter", result: host.Retry(nil), attempts: 1, deadLetter: true, printed: []string{copied("q", "x", 7, 1)}, logged: "L-CAP-DL"},
	} {
		t.Run(tt.name, func(t *testing.T) {
			s := newLossyService(t, settings.Settings{})
			rules := []host.Rule{host.RetryTo(s.in.To("k"))}
			if tt.attempts > 0 {
				rules = append(rules, host.MaxAttempts(tt.attempts))
			}
			if tt.deadLetter {
				rules = append(rules, host.DeadLetterTo(s.in.To("q")))
			}
			s.Handle(s.key, servicetest.Always(tt.result), rules...)
			servicetest.Expect(t, "output", parsed(t, s.run("[k | 7] x\n")), tt.printed...)
			servicetest.Expect(t, "runs", s.Runs(), "k 1 x")
			if n := s.Log.CountCode(tt.logged); tt.logged != "" && n != 1 {
				t.Errorf("got %d lines of %s, want 1\n%s", n, tt.logged, s.Log)
			}
		})
	}
}

func TestShutdownPrintsDelayedCopy(t *testing.T) {
	t.Parallel()
	s := newLossyService(t, settings.Settings{})
	s.Handle(s.key, func(*host.Message[[]byte]) error {
		s.Cancel()
		return host.RetryAfter(300*time.Millisecond, nil)
	}, host.RetryTo(s.in.To("t")))
	s.Launch()
	if _, err := s.stdin.WriteString("[k] x\n"); err != nil {
		t.Fatal(err)
	}
	servicetest.Expect(t, "output", parsed(t, s.awaitOutput()), copied("t", "x", 0, 1))
}

func TestAttemptCountCrossesProcesses(t *testing.T) {
	inR, inW := pipes(t)
	midR, midW := pipes(t) // the first stage writes where the second one reads
	outR, outW := pipes(t)
	first := newServiceOn(t, servicetest.New(t), settings.Settings{}, inR, midW)
	first.stdin = inW
	first.Handle(first.key, servicetest.Always(host.Retry(nil)), host.MaxAttempts(3), servicetest.QuickBackoff(), host.RetryTo(first.in.To("k")))
	second := newServiceOn(t, servicetest.New(t), settings.Settings{}, midR, outW)
	second.collect(outR)
	second.Handle(second.key, servicetest.Always(host.Retry(nil)), host.MaxAttempts(3), servicetest.QuickBackoff(), host.RetryTo(second.in.To("k")))
	second.Launch()
	first.Launch()
	first.feed("[k] x\n")
	if err := first.Wait(); err != nil {
		t.Error(err)
	}
	out := second.awaitOutput()
	if diff := cmp.Diff([]string{"k 2 x"}, second.Runs()); diff != "" {
		t.Error(diff)
	}
	if diff := cmp.Diff([]string{copied("k", "x", 0, 2)}, parsed(t, out)); diff != "" {
		t.Error(diff)
	}
}

func TestLoopbackWaitsForDelayedCopy(t *testing.T) {
	s := newLossyService(t, loopback)
	s.Handle(s.key, servicetest.Always(host.RetryAfter(100*time.Millisecond, nil)), host.MaxAttempts(2))
	if out := s.run("[k] x\n"); len(out) != 0 {
		t.Errorf("printed %q", out)
	}
	if diff := cmp.Diff([]string{"k 1 x", "k 2 x"}, s.Runs()); diff != "" {
		t.Error(diff)
	}
	if s.Log.CountCode("L-CAP-RJ") != 1 {
		t.Errorf("log: %s", s.Log)
	}
}

// With loopback, many failing messages must get through a small window without a deadlock, and the host
// must wait for all their retries before it exits.
func TestEveryMessageFails(t *testing.T) {
	const lines, attempts = 1500, 3
	s := newLossyService(t, loopback)
	s.Handle(s.key, servicetest.Always(host.Retry(nil)), host.MaxAttempts(attempts))
	s.Launch()
	var in strings.Builder
	for i := range lines {
		fmt.Fprintf(&in, "[k] %d\n", i)
	}
	go s.feed(in.String())
	if out := s.awaitOutput(); len(out) != 0 {
		t.Errorf("printed %d lines", len(out))
	}
	count := map[string]int{}
	for _, run := range s.Runs() {
		count[run]++
	}
	for i := range lines {
		for n := 1; n <= attempts; n++ {
			if run := fmt.Sprintf("k %d %d", n, i); count[run] != 1 {
				t.Fatalf("%d runs of %q", count[run], run)
			}
		}
	}
	if n := s.Log.CountCode("L-CAP-RJ"); n != lines {
		t.Errorf("%d lines of L-CAP-RJ", n)
	}
}

// A pipe cannot redeliver a line that a handler leaves, and a dead letter can be refused.
func TestLostLinesFailTheRun(t *testing.T) {
	s := attach(t, servicetest.NewWithoutJournal(t), settings.Settings{PlainOutput: true})
	s.Handle(s.key, func(m *host.Message[[]byte]) error {
		if string(m.Value) == "left" {
			return host.Leave()
		}
		return host.DeadLetter(nil)
	}, host.DeadLetterTo(s.in.To("dead")))
	s.Launch()
	s.feed("left\nprinted\n" + string(envelope.Append(nil, nil, []byte("two\nlines"))) + "\n")
	err := s.Wait()
	got, _ := errors.AsType[*host.FailedLinesError](err)
	if diff := cmp.Diff(&host.FailedLinesError{DeadLettered: 1, Lost: 2}, got); diff != "" {
		t.Errorf("the host ended with %v: %s\n%s", err, diff, s.Log)
	}
	servicetest.Expect(t, "output", <-s.read, "printed")
}

func TestRetryThatPlainOutputCannotPrintBecomesADeadLetter(t *testing.T) {
	s := attach(t, servicetest.NewWithoutJournal(t), settings.Settings{PlainOutput: true})
	toOutput := func(core.Message, uint64) (core.Destination, error) { return s.in.To("again"), nil }
	s.Handle(s.key, servicetest.Always(host.Retry(nil)), host.MaxAttempts(2), host.RetryToFunc(toOutput), host.DeadLetterTo(s.in.To("dead")))
	s.Launch()
	s.feed("x\n")
	if err := s.Wait(); !errors.As(err, new(*host.FailedLinesError)) {
		t.Errorf("the host ended with %v, want a FailedLinesError", err)
	}
	servicetest.Expect(t, "output", <-s.read, "x")
}
