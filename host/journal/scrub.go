// SPDX-License-Identifier: Apache-2.0

package journal

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/longshore-go/longshore/host/internal/erasure"
)

// The sizes of a scrub's steps, in pages. A host cannot write during a step that does.
const (
	scrubReadPages  = 512
	scrubWritePages = 32
)

// checkpointPoll is how often a scrub tries to empty the write-ahead log while it is in use.
const checkpointPoll = 5 * time.Millisecond

// Scrub zeroes the unused parts of every page, and then empties the write-ahead log.
//
// VACUUM would block the host while it rewrites the file. secure_delete would make the host write
// each page that it frees, and is not enough: it leaves the copies that page splits make, and
// whatever was deleted without it.
func (e eraser) Scrub(ctx context.Context) error {
	return e.withWriter(func(w *database) error {
		// SQLite renumbers neighbouring pages when it balances them. If a host writes during a
		// pass, it can therefore move old bytes to a page that the pass has left behind.
		before, err := w.dataVersion(ctx)
		if err != nil {
			return err
		}
		if err := e.scrubPass(ctx, w); err != nil {
			return err
		}
		after, err := w.dataVersion(ctx)
		if err == nil && after != before {
			err = e.scrubPass(ctx, w)
		}
		if err != nil {
			return err
		}
		return w.emptyLog(ctx)
	})
}

// dataVersion returns a number that changes when another connection writes.
func (d *database) dataVersion(ctx context.Context) (version int64, err error) {
	err = d.read(ctx, func() error { return d.queryRow("PRAGMA data_version", nil, &version) })
	return version, err
}

// scrubPass looks for pages to scrub outside the write transactions, which leaves the host time to write.
func (e eraser) scrubPass(ctx context.Context, w *database) error {
	var last uint32
	if err := e.db.read(ctx, func() error { return e.db.queryRow("PRAGMA page_count", nil, &last) }); err != nil {
		return err
	}
	for first := uint32(2); first <= last; first += scrubReadPages { // page 1 holds only the schema
		var pages, dirty []uint32
		for n := first; n < first+scrubReadPages && n <= last; n++ {
			pages = append(pages, n)
		}
		if err := e.step(ctx, func() (err error) {
			dirty, err = e.db.findDirty(pages)
			return err
		}); err != nil {
			return err
		}
		for some := range slices.Chunk(dirty, scrubWritePages) {
			start := time.Now()
			if err := w.write(ctx, unsynced, func() error { return w.zeroUnused(some) }); err != nil {
				return err
			}
			time.Sleep(min(2*time.Since(start), maxPause))
		}
	}
	return nil
}

// findDirty returns the pages for which zeroUnused has work to do.
func (d *database) findDirty(pages []uint32) (dirty []uint32, err error) {
	if _, err := d.exec("BEGIN"); err != nil {
		return nil, err
	}
	err = cleanPages(d.readPage, pages, func(owner, n uint32, _ []byte) error {
		dirty = append(dirty, owner, n) // the host may free an overflow page meanwhile
		return nil
	})
	_, ended := d.exec("ROLLBACK")
	slices.Sort(dirty)
	return slices.Compact(dirty), errors.Join(err, ended)
}

// zeroUnused zeroes the unused parts of some pages, and of their overflow pages. It must run in a
// transaction, so that no page changes its role meanwhile.
func (d *database) zeroUnused(pages []uint32) error {
	return cleanPages(d.readPage, pages, func(_, n uint32, page []byte) error {
		_, err := d.exec("UPDATE sqlite_dbpage SET data = ? WHERE pgno = ?", page, n)
		return err
	})
}

func (d *database) readPage(n uint32) (page []byte, err error) {
	err = d.queryRow("SELECT data FROM sqlite_dbpage WHERE pgno = ?", []any{n}, &page)
	return page, err
}

// emptyLog copies the write-ahead log to the file, syncs that, and truncates the log.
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
