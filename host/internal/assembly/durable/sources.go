// SPDX-License-Identifier: Apache-2.0

package durable

import (
	"context"
	"slices"
	"time"

	"github.com/longshore-go/longshore/internal/journal/stored"
)

// recordTimeout is short, because startup waits for the first record.
const recordTimeout = 2 * time.Second

// sourceRecord is the state of RecordSources.
type sourceRecord struct {
	stored []stored.Source
	warned bool
}

// RecordSources stores the host's sources if they have changed, or an earlier call has failed. Calls
// must not overlap.
func (r *Runtime) RecordSources(ctx context.Context, all []stored.Source) {
	recorder := r.o.Journal.parts.Recorder
	if recorder == nil || slices.Equal(all, r.sources.stored) {
		return
	}
	limited, cancel := context.WithTimeout(ctx, recordTimeout)
	defer cancel()
	switch err := isolate(func() error { return recorder.Sources().Record(limited, all) }); {
	case err == nil:
		r.sources = sourceRecord{stored: all}
	case !r.sources.warned && ctx.Err() == nil:
		r.sources.warned = true
		r.o.Log.Warn("could not record the service's queues in the journal, so find and erase may miss them; trying again", "error", err)
	}
}
