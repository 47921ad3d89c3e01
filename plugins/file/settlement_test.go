// SPDX-License-Identifier: Apache-2.0

package file_test

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/internal/testkit/servicetest"
	"github.com/longshore-go/longshore/pluginapi"
	"github.com/longshore-go/longshore/plugins/file/settings"
)

// Without a group there are no acks, so the only effect of settling a message is to append records to the file.
// The tests with a group are in group_host_test.go.
func TestSettlementWithoutAGroup(t *testing.T) {
	for _, tt := range []struct {
		name       string
		result     error
		attempts   int // the attempt limit; 0 for no limit
		deadLetter bool
		appended   []string
		runs       []string
		logged     string // the log code that must appear exactly once
	}{
		{name: "ack", runs: []string{"k 1 x"}, logged: "L-UNS"},
		{name: "drop", result: host.Drop(errors.New("failed")), runs: []string{"k 1 x"}, logged: "L-UNS"},
		{name: "retry without an attempt limit", result: host.Retry(nil), runs: []string{"k 1 x"}, logged: "L-UNS"},
		{
			name: "retry up to the attempt limit", result: host.Retry(nil), attempts: 2,
			runs: []string{"k 1 x", "k 2 x"}, appended: []string{copied("k", "x", 1, 1)}, logged: "L-CAP-RJ",
		},
		{
			name: "delayed retry", result: host.RetryAfter(20*time.Millisecond, nil), attempts: 2,
			runs: []string{"k 1 x", "k 2 x"}, appended: []string{copied("k", "x", 1, 1)}, logged: "L-CAP-RJ",
		},
		{
			name: "dead letter", result: host.Retry(nil), attempts: 3, deadLetter: true,
			runs:     []string{"k 1 x", "k 2 x", "k 3 x"},
			appended: []string{copied("k", "x", 1, 1), copied("k", "x", 2, 2), copied("q", "x", 3, 3)}, logged: "L-CAP-DL",
		},
	} {
		t.Run(tt.name, func(t *testing.T) {
			s := newLossyService(t, settings.Settings{})
			s.publishes("k")
			var rules []host.Rule
			if tt.attempts > 0 {
				rules = append(rules, host.MaxAttempts(tt.attempts))
			}
			if tt.deadLetter {
				rules = append(rules, host.DeadLetterTo(s.in.To("q")))
			}
			s.Handle(s.read("k", fromEnd), servicetest.Always(tt.result), rules...)
			s.Start()
			s.put("k", "x")
			servicetest.Expect(t, "runs", s.AwaitRuns(len(tt.runs)), tt.runs...)
			servicetest.Expect(t, "file", s.stop(), append([]string{"k x"}, tt.appended...)...)
			if n := s.Log.CountCode(tt.logged); n != 1 {
				t.Errorf("got %d lines of %s, want 1\n%s", n, tt.logged, s.Log)
			}
		})
	}
}

func TestShutdownWritesDelayedCopyBeforeEndMark(t *testing.T) {
	t.Parallel()
	s := newLossyService(t, settings.Settings{EndWithEOS: true})
	s.publishes("k")
	s.Handle(s.read("k", fromEnd), func(*host.Message[[]byte]) error {
		s.Cancel()
		return host.RetryAfter(300*time.Millisecond, nil)
	})
	s.Start()
	s.put("k", "x")
	s.ExpectCleanExit()
	servicetest.Expect(t, "file", contents(t, s.path), "k x", copied("k", "x", 1, 1), "END")
}

// The replay reaches the end of the file before its retry copy is due. The next replay reads the copy as attempt 2.
func TestReplayWaitsForItsDelayedCopy(t *testing.T) {
	t.Parallel()
	const d = 300 * time.Millisecond
	s := newLossyService(t, settings.Settings{Path: fileWith(t, "k x")})
	s.Handle(s.read("k", settings.Subscription{Replay: true}), servicetest.Always(host.RetryAfter(d, nil)))
	s.Launch()
	servicetest.Expect(t, "runs", s.AwaitRuns(1), "k 1 x")
	want := []string{"k x", copied("k", "x", 1, 1)}
	servicetest.Expect(t, "file", s.ended(), want...)
	if took := time.Since(s.LaunchedAt); took < d {
		t.Errorf("the host ended after %v", took)
	}
	next := s.successor()
	next.Handle(next.read("k", settings.Subscription{Replay: true}), servicetest.Always(nil))
	next.Launch()
	servicetest.Expect(t, "runs", next.AwaitRuns(2), "k 1 x", "k 2 x")
	servicetest.Expect(t, "file", next.ended(), want...)
}

func TestEndMarkEndsTheHost(t *testing.T) {
	s := newService(t, settings.Settings{})
	s.Handle(s.read("k", fromEnd), servicetest.Always(nil))
	s.Start()
	w := open(t, settings.Settings{Path: s.path, EndWithEOS: true}, writerUsage("k"))
	w.put("k", "1", "2")
	w.end()
	servicetest.Expect(t, "runs", s.AwaitRuns(2), "k 1 1", "k 1 2")
	servicetest.Expect(t, "file", s.ended(), "k 1", "k 2", "END")
}

func TestCopyReplacesStaleSequenceHeader(t *testing.T) {
	path := newPath(t)
	w := open(t, settings.Settings{Path: path}, writerUsage("k"))
	w.put("k", "first")
	old := servicetest.Message("k", "x", "Stream-Sequence", "77", "a", "b")
	old.Purpose = pluginapi.PurposeRetry // retry copies are stored with their sequence header
	w.publish(old)
	w.end()
	s := newService(t, settings.Settings{Path: path})
	s.Handle(s.read("k", settings.Subscription{Start: settings.Sequence(2)}), func(m *host.Message[[]byte]) error {
		if v, _ := m.Headers().Get("stream-sequence"); string(v) != fmt.Sprint(1+m.Attempt()) {
			t.Errorf("attempt %d has the sequence %s", m.Attempt(), v)
		}
		return host.Retry(nil)
	}, host.MaxAttempts(2), servicetest.QuickBackoff(), host.RetryTo(s.in.To("k")))
	s.Start()
	servicetest.Expect(t, "runs", s.AwaitRuns(2), "k 1 x", "k 2 x")
	servicetest.Expect(t, "file", s.stop(), "k first", "k x Stream-Sequence=77 a=b", "k x stream-sequence=2 a=b x-ruststream-retry-count=1")
}

// The original message fits within MaxBytes, but its retry copy does not.
func TestCopyBeyondMaxBytesIsLoggedAsLost(t *testing.T) {
	s := newLossyService(t, settings.Settings{MaxBytes: 1024})
	s.publishes("k")
	s.Handle(s.read("k", fromEnd), servicetest.Always(host.Retry(nil)), host.MaxAttempts(2))
	s.Start()
	payload := strings.Repeat("x", 600)
	s.put("k", payload)
	servicetest.Expect(t, "runs", s.AwaitRuns(1), "k 1 "+payload)
	if s.Log.CountCode("L-LOST") != 1 || !strings.Contains(s.Log.String(), "max_bytes") {
		t.Errorf("log: %s", s.Log)
	}
	for _, later := range []string{payload, "x"} { // even a payload that would fit is refused
		_, err := s.publishers["k"].Publish(t.Context(), core.Message{Payload: []byte(later)})
		if e, ok := errors.AsType[*host.PublishError](err); !ok || e.MaybeSent {
			t.Errorf("published later with %v", err)
		}
	}
	servicetest.Expect(t, "file", s.stop(), "k "+payload)
}
