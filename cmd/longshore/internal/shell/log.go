// SPDX-License-Identifier: Apache-2.0

package shell

import (
	"context"
	"log/slog"

	"github.com/longshore-go/longshore/internal/fate"
)

// quietHandler drops the warnings about a missing retry policy and about messages left
// unread. Both are normal for a client that only prints. It also drops the attribute "place", which
// would point into longshore's own source.
type quietHandler struct{ slog.Handler }

func (h quietHandler) Handle(ctx context.Context, r slog.Record) error {
	kept := slog.NewRecord(r.Time, r.Level, r.Message, r.PC)
	for a := range r.Attrs {
		if a.Equal(slog.String("option", "MaxAttempts")) || a.Equal(slog.String("code", fate.LogUnsettled.String())) {
			return nil
		}
		if a.Equal(slog.String("code", fate.LogProblem.String())) { // drop these too, because a client has no problem list to consult
			return nil
		}
		if a.Key != "place" {
			kept.AddAttrs(a)
		}
	}
	return h.Handler.Handle(ctx, kept)
}

func (h quietHandler) WithAttrs(attrs []slog.Attr) slog.Handler {
	return quietHandler{h.Handler.WithAttrs(attrs)}
}
