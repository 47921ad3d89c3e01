// SPDX-License-Identifier: Apache-2.0

//go:build integration

package mosquitto

import (
	"bytes"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/longshore-go/longshore/internal/testkit/waittest"
)

// log collects the output of one broker process.
type log struct {
	tb     testing.TB
	exited <-chan struct{} // closed once the process has exited and all its lines are added; nil on a shared broker

	mu      sync.Mutex
	lines   []string
	changed chan struct{} // closed and replaced on every change
}

// logWriter splits a broker's output into lines and adds them to a log.
type logWriter struct {
	log     *log
	divert  func(line string) bool // if set, filters the lines: those for which it returns true are not added
	partial []byte                 // the start of a line that is not complete yet
}

func newLog(tb testing.TB) *log { return &log{tb: tb, changed: make(chan struct{})} }

func (w *logWriter) Write(p []byte) (int, error) {
	w.partial = append(w.partial, p...)
	for {
		line, rest, complete := bytes.Cut(w.partial, []byte("\n"))
		if !complete {
			return len(p), nil
		}
		w.partial = rest
		if text := string(line); w.divert == nil || !w.divert(text) {
			w.log.add(text)
		}
	}
}

func (l *log) add(line string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.lines = append(l.lines, line)
	close(l.changed)
	l.changed = make(chan struct{})
}

// String returns the broker's log since its last start.
func (l *log) String() string {
	l.mu.Lock()
	defer l.mu.Unlock()
	return strings.Join(l.lines, "\n")
}

// Lines returns the lines since the broker's last start that contain all of the given
// words.
func (l *log) Lines(words ...string) []string {
	l.mu.Lock()
	defer l.mu.Unlock()
	return linesContaining(l.lines, words)
}

func linesContaining(lines, words []string) []string {
	var out []string
	for _, line := range lines {
		if !slices.ContainsFunc(words, func(w string) bool { return !strings.Contains(line, w) }) {
			out = append(out, line)
		}
	}
	return out
}

// Await waits until Lines returns at least n lines, and returns them. Packets are
// logged as "Received PUBACK from ID (Mid: 1, RC:0)" or "Sending PUBLISH to ID (d0, q1,
// r0, m1, 'topic', ... (5 bytes))". Subscriptions are logged as "ID qos filter".
func (l *log) Await(n int, words ...string) []string {
	l.tb.Helper()
	if !l.wait(n, words...) {
		l.tb.Fatalf("fewer than %d lines of %q in the broker's log:\n%s", n, words, l)
	}
	return l.Lines(words...)
}

// wait is like Await, but returns false on a timeout or if the broker exits.
func (l *log) wait(n int, words ...string) bool {
	timer := time.NewTimer(waittest.Timeout)
	defer timer.Stop()
	exited := false
	for seen, got := 0, 0; ; {
		l.mu.Lock()
		added, more := l.lines[seen:], l.changed
		l.mu.Unlock()
		seen += len(added)
		got += len(linesContaining(added, words))
		if got >= n {
			return true
		}
		if exited {
			return false
		}
		select {
		case <-more:
		case <-l.exited:
			exited = true // loop once more, to check the last lines
		case <-timer.C:
			return false
		}
	}
}
