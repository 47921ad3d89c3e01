// SPDX-License-Identifier: Apache-2.0

package service

import (
	"context"
	"log/slog"

	"github.com/longshore-go/longshore/internal/fate"
)

// yamlNameHandler rewrites logged findings to use the service file's field names.
// FormatFinding does the same for returned findings.
type yamlNameHandler struct{ slog.Handler }

// Handle implements slog.Handler.
func (h yamlNameHandler) Handle(ctx context.Context, r slog.Record) error {
	finding, option := false, ""
	r.Attrs(func(a slog.Attr) bool {
		finding = finding || a.Key == "code" && a.Value.String() == fate.LogCheck.String()
		if a.Key == "option" {
			option = fieldForOption(a.Value.String())
		}
		return true
	})
	if !finding {
		return h.Handler.Handle(ctx, r)
	}
	reworded := slog.NewRecord(r.Time, r.Level, toYAMLNames(r.Message), r.PC)
	r.Attrs(func(a slog.Attr) bool {
		if a.Key == "place" {
			return true // drop the source location, which is in longshore's code and not the user's
		}
		if a.Value.Kind() == slog.KindString && a.Key != "endpoint" && a.Key != "subscription" {
			text := toYAMLNames(a.Value.String())
			if a.Key == "option" {
				text = option
			}
			a.Value = slog.StringValue(text)
		}
		reworded.AddAttrs(a)
		return true
	})
	return h.Handler.Handle(ctx, reworded)
}

// WithAttrs implements slog.Handler.
func (h yamlNameHandler) WithAttrs(attrs []slog.Attr) slog.Handler {
	return yamlNameHandler{h.Handler.WithAttrs(attrs)}
}

// WithGroup implements slog.Handler.
func (h yamlNameHandler) WithGroup(name string) slog.Handler {
	return yamlNameHandler{h.Handler.WithGroup(name)}
}
