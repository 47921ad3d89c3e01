// SPDX-License-Identifier: Apache-2.0

package lograte

import (
	"context"
	"fmt"
	"log/slog"

	"github.com/longshore-go/longshore/host/internal/base/errtext"
)

// maxValue bounds each attribute of a log line. It leaves room for a stack trace.
const maxValue = 16 << 10

// Bounded returns a logger that shortens long attributes, such as an error that quotes a payload.
func Bounded(log *slog.Logger) *slog.Logger { return slog.New(bounded{log.Handler()}) }

type bounded struct{ slog.Handler }

func (b bounded) WithAttrs(attrs []slog.Attr) slog.Handler {
	return bounded{b.Handler.WithAttrs(attrs)}
}

func (b bounded) WithGroup(name string) slog.Handler { return bounded{b.Handler.WithGroup(name)} }

func (b bounded) Handle(ctx context.Context, r slog.Record) error {
	short := slog.NewRecord(r.Time, r.Level, r.Message, r.PC)
	for a := range r.Attrs {
		if text := textOf(a.Value); len(text) > maxValue {
			a.Value = slog.StringValue(fmt.Sprintf("%s... (%d bytes in all)", errtext.Truncate(text, maxValue), len(text)))
		}
		short.AddAttrs(a)
	}
	return b.Handler.Handle(ctx, short)
}

// textOf returns the text of a value that can be long, and "" for any other.
func textOf(v slog.Value) string {
	switch v.Kind() {
	case slog.KindString:
		return v.String()
	case slog.KindAny:
		return fmt.Sprint(v.Any()) // fmt recovers if an Error method panics
	default:
		return ""
	}
}
