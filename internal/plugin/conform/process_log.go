// SPDX-License-Identifier: Apache-2.0

package conform

import (
	"context"
	"log/slog"
	"strings"
	"sync"
)

// Limits on the plugin log that a case keeps.
const (
	maxLogLines     = 40
	maxLogLineBytes = 1 << 10
)

// pluginLog keeps the latest log lines of a case's plugin processes. It also forwards
// the records and watches for forbidden strings, such as secrets.
type pluginLog struct {
	forward slog.Handler // also receives each record; may be nil

	mu           sync.Mutex
	lines        []string
	stdout       []string // lines printed to stdout after the handshake
	forbidden    []string // strings that must not be logged
	sawForbidden bool
}

func newPluginLog(to *slog.Logger) *pluginLog {
	l := &pluginLog{}
	if to != nil {
		l.forward = to.Handler()
	}
	return l
}

func (l *pluginLog) logger() *slog.Logger { return slog.New(&logHandler{log: l}) }

func (l *pluginLog) add(line string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, s := range l.forbidden {
		l.sawForbidden = l.sawForbidden || strings.Contains(line, s)
	}
	if len(l.lines) == maxLogLines {
		l.lines = append(l.lines[:0], l.lines[1:]...)
	}
	l.lines = append(l.lines, line[:min(len(line), maxLogLineBytes)])
}

func (l *pluginLog) addStdout(line []byte) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if len(l.stdout) < maxLogLines {
		l.stdout = append(l.stdout, string(line[:min(len(line), maxLogLineBytes)]))
	}
}

func (l *pluginLog) tail() []string {
	l.mu.Lock()
	defer l.mu.Unlock()
	return append([]string(nil), l.lines...)
}

func (l *pluginLog) stdoutLines() []string {
	l.mu.Lock()
	defer l.mu.Unlock()
	return append([]string(nil), l.stdout...)
}

func (l *pluginLog) forbid(secrets ...string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.forbidden = append(l.forbidden, secrets...)
}

func (l *pluginLog) hasForbidden() bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.sawForbidden
}

// logHandler writes records to a pluginLog.
type logHandler struct {
	log      *pluginLog
	group    string
	wrappers []func(slog.Handler) slog.Handler
}

// Enabled implements slog.Handler. Records are kept at every level.
func (h *logHandler) Enabled(context.Context, slog.Level) bool { return true }

// Handle implements slog.Handler.
func (h *logHandler) Handle(ctx context.Context, r slog.Record) error {
	var line strings.Builder
	line.WriteString(strings.ToLower(r.Level.String()) + ": " + r.Message)
	r.Attrs(func(a slog.Attr) bool {
		line.WriteString(" " + h.group + a.Key + "=" + a.Value.String())
		return true
	})
	h.log.add(line.String())
	if to := h.log.forward; to != nil {
		for _, f := range h.wrappers {
			to = f(to)
		}
		if to.Enabled(ctx, r.Level) {
			return to.Handle(ctx, r)
		}
	}
	return nil
}

// WithAttrs implements slog.Handler. The attributes identify the process, so they are
// forwarded but left out of the kept lines.
func (h *logHandler) WithAttrs(attrs []slog.Attr) slog.Handler {
	c := *h
	c.wrappers = append(h.wrappers[:len(h.wrappers):len(h.wrappers)], func(to slog.Handler) slog.Handler { return to.WithAttrs(attrs) })
	return &c
}

// WithGroup implements slog.Handler.
func (h *logHandler) WithGroup(name string) slog.Handler {
	c := *h
	c.group += name + "."
	c.wrappers = append(h.wrappers[:len(h.wrappers):len(h.wrappers)], func(to slog.Handler) slog.Handler { return to.WithGroup(name) })
	return &c
}
