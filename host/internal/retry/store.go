// SPDX-License-Identifier: Apache-2.0

package retry

import "context"

// Store keeps records across restarts. Writes do not block: each calls done exactly
// once, on any goroutine, when it is durable or has failed.
type Store interface {
	// Load starts feeding stored records to the scheduler. It returns after the first batch.
	Load(ctx context.Context, to Loader) error
	// Save stores a new record and returns its ID.
	Save(r *Record, done func(id string, err error))
	// Park keeps a record, saved or not, that could not be published.
	Park(r *Record, reason string, done func(error))
	// Remove deletes a saved record.
	Remove(r *Record, done func(error))
	// Drain stops loading and waits for outstanding writes, or until ctx ends.
	Drain(ctx context.Context)
	// Close cancels outstanding writes and waits for them, or until ctx ends.
	Close(ctx context.Context)
}

// Loader is the scheduler as a Store sees it.
type Loader interface {
	// Room waits until records fit in memory and returns how many.
	Room(ctx context.Context) (int, error)
	// Restore schedules a stored record. Its Origin needs only the names.
	Restore(r *Record)
}
