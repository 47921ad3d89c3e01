// SPDX-License-Identifier: Apache-2.0

//go:build integration

package mosquitto

import (
	"bufio"
	"io"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/longshore-go/longshore/internal/testkit/waittest"
)

// log is what one life of a broker has logged.
type log struct {
	tb    testing.TB
	mu    sync.Mutex
	lines []string
	more  chan struct{} // closed and replaced when something was added
	over  bool
}

func newLog(tb testing.TB) *log { return &log{tb: tb, more: make(chan struct{})} }

// take adds the lines of from, except those that divert takes. divert may be nil.
func (l *log) take(from io.Reader, divert func(line string) bool) {
	for lines := bufio.NewScanner(from); lines.Scan(); {
		if line := lines.Text(); divert == nil || !divert(line) {
			l.add(line)
		}
	}
	_, _ = io.Copy(io.Discard, from) // behind a line too long: it may not block
}

func (l *log) add(line string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.lines = append(l.lines, line)
	l.wake()
}

func (l *log) end() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.over = true
	l.wake()
}

func (l *log) wake() {
	close(l.more)
	l.more = make(chan struct{})
}

// String returns the log of the broker since it was started last.
func (l *log) String() string {
	l.mu.Lock()
	defer l.mu.Unlock()
	return strings.Join(l.lines, "\n")
}

// Lines returns the lines since the broker was started last that have all of
// words, in order.
func (l *log) Lines(words ...string) []string {
	l.mu.Lock()
	defer l.mu.Unlock()
	return with(l.lines, words)
}

func with(lines, words []string) []string {
	var out []string
	for _, line := range lines {
		if !slices.ContainsFunc(words, func(w string) bool { return !strings.Contains(line, w) }) {
			out = append(out, line)
		}
	}
	return out
}

// Await waits for n lines since the broker was started last that have all of
// words, and returns those that there are. Packets are logged as "Received PUBACK
// from ID (Mid: 1, RC:0)" and "Sending PUBLISH to ID (d0, q1, r0, m1, 'topic', ...
// (5 bytes))", those of subscriptions as "ID qos filter".
func (l *log) Await(n int, words ...string) []string {
	l.tb.Helper()
	if !l.wait(n, words...) {
		l.tb.Fatalf("fewer than %d lines of %q in the broker's log:\n%s", n, words, l)
	}
	return l.Lines(words...)
}

// wait says whether the lines came.
func (l *log) wait(n int, words ...string) bool {
	timer := time.NewTimer(waittest.Timeout)
	defer timer.Stop()
	for seen, got := 0, 0; ; {
		l.mu.Lock()
		added, more, over := l.lines[seen:], l.more, l.over
		l.mu.Unlock()
		seen += len(added)
		if got += len(with(added, words)); got >= n {
			return true
		}
		if over {
			return false
		}
		select {
		case <-more:
		case <-timer.C:
			return false
		}
	}
}
