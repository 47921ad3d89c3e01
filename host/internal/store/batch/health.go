// SPDX-License-Identifier: Apache-2.0

package batch

import (
	"log/slog"
	"sync/atomic"

	"github.com/longshore-go/longshore/host/internal/base/lograte"
	"github.com/longshore-go/longshore/internal/fate"
)

// Health records whether a journal works, and logs each change. It is safe for concurrent use.
type Health struct {
	Log *slog.Logger
	// Failed and Recovered are the log messages.
	Failed, Recovered string

	err atomic.Pointer[error]
}

// Set records the result of the latest use of the journal.
func (h *Health) Set(err error) {
	if err == nil {
		if h.err.Swap(nil) != nil {
			lograte.Log(h.Log, slog.LevelInfo, fate.LogJournal, h.Recovered)
		}
	} else if h.err.Swap(new(err)) == nil {
		lograte.Log(h.Log, slog.LevelError, fate.LogJournal, h.Failed, "error", err)
	}
}

// Err returns why the journal does not work, or nil.
func (h *Health) Err() error {
	if err := h.err.Load(); err != nil {
		return *err
	}
	return nil
}
