// SPDX-License-Identifier: Apache-2.0

package journal

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/longshore-go/longshore/internal/journal/erasure"
)

// maxOnlineVacuum is the largest database, in bytes, that is vacuumed while a host is running. The host cannot
// write meanwhile, but vacuuming this much takes only a small part of its busyTimeout.
const maxOnlineVacuum = 64 << 20

// checkpointPoll is how often a scrub tries to empty the write-ahead log while it is in use.
const checkpointPoll = 5 * time.Millisecond

var errTooLargeToRewrite = fmt.Errorf("%w: the deleted messages are overwritten, but removing older copies from a journal "+
	"of this size would block the service: stop it, and erase again", erasure.ErrBytesRemain)

// Scrub rewrites the file, and then empties the write-ahead log.
//
// secure_delete has already overwritten the erased rows. That would not be enough even if hosts enabled it
// too, because it misses copies left by page splits, and rows that earlier releases deleted.
func (e eraser) Scrub(ctx context.Context) error {
	return e.withWriter(func(w *database) error {
		err := w.read(ctx, func() error { return w.vacuum(e.onlineLimit) })
		if errors.Is(err, errTooLargeToRewrite) {
			return cmp.Or(w.emptyLog(ctx), errTooLargeToRewrite)
		}
		if err != nil && ctx.Err() == nil {
			return fmt.Errorf("%w, because the file could not be rewritten: %w", erasure.ErrBytesRemain, err)
		}
		return w.emptyLog(ctx)
	})
}

// vacuum rewrites the file, unless a host is running and there are more than onlineLimit bytes of data.
//
// Zeroing free space page by page would not block a large journal. But it would mean writing SQLite's
// file format ourselves, in the only copy of users' messages.
func (d *database) vacuum(onlineLimit int64) error {
	var size int64
	if err := d.queryRow("SELECT (page_count - freelist_count) * page_size FROM pragma_page_count, pragma_freelist_count, pragma_page_size", nil, &size); err != nil {
		return err
	}
	if size <= onlineLimit {
		return d.execScript("VACUUM")
	}
	running, err := hostRunning(d.path)
	if err != nil {
		return err
	}
	if running {
		return errTooLargeToRewrite
	}
	return d.execScript("PRAGMA temp_store = FILE; VACUUM") // use a temporary file, because the rewritten database may not fit in memory
}

// emptyLog copies the write-ahead log to the database file, syncs the file, and truncates the log.
func (d *database) emptyLog(ctx context.Context) error {
	for start := time.Now(); time.Since(start) < busyTimeout; time.Sleep(checkpointPoll) {
		var busy bool
		if err := d.read(ctx, func() error {
			// The passive checkpoint does most of the work without blocking the host.
			if err := d.execScript("PRAGMA wal_checkpoint(PASSIVE)"); err != nil {
				return err
			}
			return d.queryRow("PRAGMA wal_checkpoint(TRUNCATE)", nil, &busy, new(int), new(int))
		}); err != nil || !busy {
			return err
		}
	}
	return fmt.Errorf("%w, because another program, such as a backup, kept using %s-wal: erase again when it has ended", erasure.ErrBytesRemain, d.path)
}
