// SPDX-License-Identifier: Apache-2.0

package process

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"log/slog"
	"strings"
	"time"

	"github.com/longshore-go/longshore/internal/base/loglimit"
)

// RawStderrMessage is the log message for a line of a plugin's stderr that is not
// a log record. The conformance suite watches for it.
const RawStderrMessage = "plugin wrote to stderr"

const (
	// rawLineBurst is how many unstructured lines are logged before the rate limit
	// applies.
	rawLineBurst = 20

	// maxRawLineBytes is the length at which a logged line is truncated.
	maxRawLineBytes = 4 << 10
)

// logBridge forwards a plugin's output to the host's log. Lines of hclog JSON become
// log records. Other lines become rate-limited warnings.
type logBridge struct {
	log        *slog.Logger
	rawLimiter loglimit.Limiter
	tail       *tail
}

func newLogBridge(log *slog.Logger) *logBridge {
	return &logBridge{log: log, rawLimiter: loglimit.Limiter{Burst: rawLineBurst}, tail: newTail()}
}

func (l *logBridge) stderr(line []byte) {
	if len(bytes.TrimSpace(line)) == 0 {
		return
	}
	if r, ok := parseRecord(line); ok {
		l.tail.add(r.format())
		l.logRecord(r)
		return
	}
	switch l.tail.addRaw(string(line)) {
	case panicBegins:
		l.rawLimiter.Reset() // do not let the rate limit drop the stack trace
		l.logRaw(slog.LevelError, "plugin panicked", line)
	case panicContinues:
		l.logRaw(slog.LevelError, "plugin panicked", line)
	case noPanic:
		l.logRaw(slog.LevelWarn, RawStderrMessage, line)
	}
}

func (l *logBridge) stdout(line []byte) {
	if len(bytes.TrimSpace(line)) > 0 {
		l.logRaw(slog.LevelWarn, "plugin wrote to stdout", line)
	}
}

func (l *logBridge) logRaw(level slog.Level, msg string, line []byte) {
	lines := l.rawLimiter.Allow()
	if lines == 0 {
		return
	}
	text := string(line[:min(len(line), maxRawLineBytes)])
	attrs := []slog.Attr{slog.String("line", strings.ToValidUTF8(text, "\ufffd"))}
	if len(line) > maxRawLineBytes {
		attrs = append(attrs, slog.Int("bytes", len(line)))
	}
	if lines > 1 {
		attrs = append(attrs, slog.Int("dropped", lines-1))
	}
	l.log.LogAttrs(context.Background(), level, msg, attrs...)
}

func (l *logBridge) logRecord(r record) {
	h := l.log.Handler()
	if !h.Enabled(context.Background(), r.level) {
		return
	}
	out := slog.NewRecord(r.at, r.level, r.message, 0)
	out.AddAttrs(r.attrs...)
	_ = h.Handle(context.Background(), out)
}

type record struct {
	at      time.Time
	level   slog.Level
	message string
	attrs   []slog.Attr // in the order that the plugin wrote them
}

const levelTrace = slog.LevelDebug - 4

const hclogTimeLayout = "2006-01-02T15:04:05.000000Z07:00"

// parseRecord reads a line of hclog's JSON; ok is false for any other line.
func parseRecord(line []byte) (r record, ok bool) {
	line = bytes.TrimSpace(line)
	if len(line) == 0 || line[0] != '{' {
		return r, false
	}
	d := json.NewDecoder(bytes.NewReader(line))
	d.UseNumber()
	if t, err := d.Token(); err != nil || t != json.Delim('{') {
		return r, false
	}
	var hasLevel, hasMessage bool
	r.at = time.Now()
	for d.More() {
		t, err := d.Token()
		key, isKey := t.(string)
		var v any
		if err != nil || !isKey || d.Decode(&v) != nil {
			return r, false
		}
		text, _ := v.(string)
		switch key {
		case "@level":
			r.level, hasLevel = parseLevel(text)
		case "@message":
			r.message, hasMessage = text, true
		case "@timestamp":
			if at, err := time.Parse(hclogTimeLayout, text); err == nil {
				r.at = at
			}
		default:
			r.attrs = append(r.attrs, slog.Any(strings.TrimPrefix(key, "@"), convertNumber(v)))
		}
	}
	if t, err := d.Token(); err != nil || t != json.Delim('}') || d.More() {
		return r, false
	}
	return r, hasLevel && hasMessage
}

func parseLevel(s string) (slog.Level, bool) {
	switch s {
	case "trace":
		return levelTrace, true
	case "debug":
		return slog.LevelDebug, true
	case "info":
		return slog.LevelInfo, true
	case "warn":
		return slog.LevelWarn, true
	case "error":
		return slog.LevelError, true
	default:
		return 0, false
	}
}

// convertNumber converts a json.Number to an int64 or float64. It returns other values
// unchanged.
func convertNumber(v any) any {
	n, ok := v.(json.Number)
	if !ok {
		return v
	}
	if i, err := n.Int64(); err == nil {
		return i
	}
	if f, err := n.Float64(); err == nil {
		return f
	}
	return n.String()
}

func (r record) format() string {
	var b strings.Builder
	b.WriteString(strings.ToLower(r.level.String()) + ": " + r.message)
	for _, a := range r.attrs {
		fmt.Fprintf(&b, " %s=%v", a.Key, a.Value)
	}
	return b.String()
}

// logLevel returns the protocol's name for the lowest level that log has enabled.
func logLevel(log *slog.Logger) string {
	for _, l := range []slog.Level{slog.LevelDebug, slog.LevelInfo, slog.LevelWarn} {
		if log.Enabled(context.Background(), l) {
			return strings.ToLower(l.String())
		}
	}
	return "error"
}
