// SPDX-License-Identifier: Apache-2.0

package process

import (
	"strings"
	"sync"
)

const (
	// tailLines is how many of the last stderr lines are kept. The same number is kept
	// from the start of a panic.
	tailLines = 20
	// tailBytes is the length at which a kept line is truncated.
	tailBytes = 500
)

// tail keeps the last lines of a plugin's stderr. It also keeps the first lines of a
// panic, because the end of a long stack trace does not show the cause.
type tail struct {
	mu         sync.Mutex
	panicLines []string
	lastLines  []string
}

func newTail() *tail { return &tail{} }

type panicState uint8

const (
	noPanic panicState = iota
	panicBegins
	panicContinues // within the first tailLines lines of the panic
)

// addRaw adds an unstructured line and detects panics.
func (t *tail) addRaw(line string) panicState {
	t.mu.Lock()
	defer t.mu.Unlock()
	line = truncateLine(line)
	switch n := len(t.panicLines); {
	case n == 0 && (strings.HasPrefix(line, "panic: ") || strings.HasPrefix(line, "fatal error: ")):
		t.panicLines = append(t.panicLines, line)
		return panicBegins
	case n > 0 && n < tailLines:
		t.panicLines = append(t.panicLines, line)
		return panicContinues
	}
	t.push(line)
	return noPanic
}

func (t *tail) add(line string) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.push(truncateLine(line))
}

func (t *tail) push(line string) {
	if len(t.lastLines) == tailLines {
		t.lastLines = append(t.lastLines[:0], t.lastLines[1:]...)
	}
	t.lastLines = append(t.lastLines, line)
}

// lines returns the start of the panic, if any, followed by the last lines.
func (t *tail) lines() []string {
	t.mu.Lock()
	defer t.mu.Unlock()
	return append(append([]string{}, t.panicLines...), t.lastLines...)
}

func truncateLine(line string) string {
	if len(line) > tailBytes {
		line = line[:tailBytes] + "..."
	}
	return strings.ToValidUTF8(line, "\ufffd")
}
