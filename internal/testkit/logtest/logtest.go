// SPDX-License-Identifier: Apache-2.0

// Package logtest collects log output for a test to inspect.
package logtest

import (
	"log/slog"
	"strings"
	"sync"
	"testing"

	"github.com/longshore-go/longshore/internal/testkit/waittest"
)

// Log collects log output. It is safe for concurrent use, and the zero value is ready to use.
type Log struct {
	mu sync.Mutex
	b  strings.Builder
}

// Write adds to the log.
func (l *Log) Write(p []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.b.Write(p)
}

// String returns the whole log.
func (l *Log) String() string {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.b.String()
}

// Logger returns a logger that writes all levels to l as text.
func (l *Log) Logger() *slog.Logger {
	return slog.New(slog.NewTextHandler(l, &slog.HandlerOptions{Level: slog.LevelDebug}))
}

// Lines returns the lines that contain all of the given words.
func (l *Log) Lines(words ...string) []string {
	var out []string
lines:
	for line := range strings.Lines(l.String()) {
		for _, w := range words {
			if !strings.Contains(line, w) {
				continue lines
			}
		}
		out = append(out, line)
	}
	return out
}

// Await waits until the log contains text, and fails the test after [waittest.Timeout].
func (l *Log) Await(t testing.TB, text string) {
	t.Helper()
	if !waittest.Within(waittest.Timeout, func() bool { return strings.Contains(l.String(), text) }) {
		t.Fatalf("the log does not contain %q:\n%s", text, l)
	}
}

// CountCode counts the lines with the given log code.
func (l *Log) CountCode(code string) int {
	n := 0
	for _, line := range l.Lines("code=" + code) {
		if strings.Contains(line, "code="+code+" ") || strings.HasSuffix(line, "code="+code+"\n") {
			n++
		}
	}
	return n
}

// ExpectNoWarnings fails the test if a warning or error was logged. It ignores warnings
// from the startup check.
func (l *Log) ExpectNoWarnings(t testing.TB) {
	t.Helper()
	for line := range strings.Lines(l.String()) {
		if strings.Contains(line, "level=WARN") && !strings.Contains(line, "code=L-CHECK") || strings.Contains(line, "level=ERROR") {
			t.Errorf("logged %s", line)
		}
	}
}
