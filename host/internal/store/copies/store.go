// SPDX-License-Identifier: Apache-2.0

package copies

import (
	"context"
	"log/slog"
	"time"

	"github.com/longshore-go/longshore/host/internal/store/batch"
	"github.com/longshore-go/longshore/host/journaltype"
)

// Store keeps records across restarts. Writes do not block: each calls done exactly
// once, on any goroutine, when it is durable or has failed.
type Store interface {
	// Offloads reports whether saved records wait in the store, which loads them when they
	// are due. If not, each saved record must also be passed to Scheduler.Schedule.
	Offloads() bool
	// Load starts feeding stored records to the scheduler. It returns after the first batch.
	Load(ctx context.Context, to Loader) error
	// Save stores a new record and returns its ID.
	Save(r *Record, done func(id string, err error))
	// Park keeps a record, saved or not, that could not be published.
	Park(r *Record, reason string, done func(error))
	// Remove deletes a saved record.
	Remove(r *Record, done func(error))
	// Release gives back a saved record whose published copy was lost, so that the store can send it again.
	Release(r *Record)
	// Rewound reports a seek. Messages that are read again after it do not count as redeliveries.
	Rewound()
	// Status returns a snapshot, without I/O.
	Status() Status
	// Stop stops loading.
	Stop()
	// Drain waits for outstanding writes, or until ctx ends.
	Drain(ctx context.Context)
	// Close cancels outstanding writes and waits for them, or until ctx ends.
	Close(ctx context.Context)
}

// Status describes a Store. The counts are zero unless its records wait on disk.
type Status struct {
	Waiting   int
	Scheduled int // see host.JournalStats
	Parked    int
	Orphaned  int                        // records for endpoints that are not configured
	Writes    int                        // writes that have not finished
	NextDue   time.Time                  // the earliest due time of an unclaimed record, or zero
	Endpoints []journaltype.JournalStats // the statistics of each configured endpoint; must not be modified
	Err       error                      // why the journal does not work, or nil
}

// Loader is the part of the scheduler that a Store calls.
type Loader interface {
	// Room waits until records fit in memory and returns how many.
	Room(ctx context.Context) (int, error)
	// Restore schedules a stored record. Its Sender needs only the names.
	Restore(r *Record)
	// Crowded reports that an endpoint has due records, and no room to claim them.
	Crowded(endpoint string)
}

func newHealth(log *slog.Logger) *batch.Health {
	return &batch.Health{Log: log, Failed: "journal failed; messages that need it stay unacked", Recovered: "journal works again"}
}
