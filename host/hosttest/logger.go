// SPDX-License-Identifier: Apache-2.0

package hosttest

import (
	"bytes"
	"context"
	"io"
	"log/slog"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/longshore-go/longshore/host"
)

// Logger returns an option that sends the host's log to the test's output.
// Multi-line values, such as stack traces, are printed below their record.
func Logger(tb testing.TB) host.Option {
	return host.WithLogger(slog.New(newMultilineHandler(tb.Output())))
}

// multilineHandler is a text slog.Handler that prints multi-line values below their
// record.
type multilineHandler struct {
	out  *output
	text slog.Handler // formats into out.line
}

// output is shared by a handler and all handlers derived from it.
type output struct {
	mu   sync.Mutex
	to   io.Writer
	line bytes.Buffer
}

func newMultilineHandler(to io.Writer) *multilineHandler {
	o := &output{to: to}
	return &multilineHandler{out: o, text: slog.NewTextHandler(&o.line, &slog.HandlerOptions{Level: slog.LevelDebug})}
}

// Enabled implements slog.Handler.
func (l *multilineHandler) Enabled(ctx context.Context, level slog.Level) bool {
	return l.text.Enabled(ctx, level)
}

// WithAttrs implements slog.Handler.
func (l *multilineHandler) WithAttrs(as []slog.Attr) slog.Handler {
	return &multilineHandler{out: l.out, text: l.text.WithAttrs(as)}
}

// WithGroup implements slog.Handler.
func (l *multilineHandler) WithGroup(name string) slog.Handler {
	return &multilineHandler{out: l.out, text: l.text.WithGroup(name)}
}

// Handle implements slog.Handler.
func (l *multilineHandler) Handle(ctx context.Context, r slog.Record) error {
	var as, long []slog.Attr
	r.Attrs(func(a slog.Attr) bool {
		a.Value = a.Value.Resolve()
		if strings.Contains(a.Value.String(), "\n") {
			long = append(long, a)
		} else {
			as = append(as, a)
		}
		return true
	})
	short := slog.NewRecord(r.Time, r.Level, r.Message, r.PC)
	short.AddAttrs(as...)
	o := l.out
	o.mu.Lock()
	defer o.mu.Unlock()
	o.line.Reset()
	if err := l.text.Handle(ctx, short); err != nil {
		return err
	}
	for _, a := range long {
		o.line.WriteString("    " + a.Key + ":\n")
		for line := range strings.Lines(strings.TrimRight(a.Value.String(), "\n")) {
			o.line.WriteString("        " + line)
		}
		o.line.WriteString("\n")
	}
	_, err := o.to.Write(slices.Clone(o.line.Bytes()))
	return err
}
