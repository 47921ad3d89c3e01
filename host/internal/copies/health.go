// SPDX-License-Identifier: Apache-2.0

package copies

import (
	"log/slog"
	"sync/atomic"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host/internal/lograte"
)

// health remembers whether a journal works, and logs each change.
type health struct {
	log *slog.Logger
	err atomic.Pointer[error]
}

func (h *health) set(err error) {
	if err == nil {
		if h.err.Swap(nil) != nil {
			lograte.Log(h.log, slog.LevelInfo, core.LogJournal, "journal works again")
		}
	} else if h.err.Swap(new(err)) == nil {
		lograte.Log(h.log, slog.LevelError, core.LogJournal, "journal failed; messages that need it stay unacked", "error", err)
	}
}

func (h *health) get() error {
	if err := h.err.Load(); err != nil {
		return *err
	}
	return nil
}
