// SPDX-License-Identifier: Apache-2.0

package journal

import (
	"errors"
	"os"
	"path/filepath"

	sqlite3 "modernc.org/sqlite/lib"

	"github.com/longshore-go/longshore/internal/base/osfile"
)

// maxLogRoom is the maximum disk space reserved for the write-ahead log, in bytes. That is two pages for each
// entry that a subscription can claim. A database smaller than this reserves only its own size.
const maxLogRoom = 16 << 20

// logShare is the percentage of the log's reserved space that a transaction must leave free if it grows the
// database. New messages are refused first, so that stored ones can still be processed and removed.
type logShare int64

const (
	forAdding   logShare = 100
	forUpdating logShare = 50
	forDraining logShare = 0
)

// shareFor returns the logShare for a transaction that adds and updates the given numbers of messages.
func shareFor(added, updated int) logShare {
	switch {
	case added > 0:
		return forAdding
	case updated > 0:
		return forUpdating
	default:
		return forDraining
	}
}

// reserve holds the disk space that a host needs to drain its journal on a full disk.
//
// Even a removal needs room in the write-ahead log. SQLite reuses the log only after a checkpoint
// has copied its new pages to the database file, which needs room too. A transaction that adds
// pages therefore commits only once the space for both is allocated.
type reserve struct {
	log *os.File
	// growth is an unlinked file that holds the space for the next checkpoint. The space cannot be allocated
	// in the database file itself, because it is unsafe to open that file; see the function create.
	growth   *os.File
	pageSize int64
	size     int64 // the database's size after the latest commit, in bytes
}

// openReserve starts to reserve space. The write-ahead log must exist.
func (d *database) openReserve() (err error) {
	var r reserve
	if err := d.queryRow("SELECT page_size, page_size * page_count FROM pragma_page_size, pragma_page_count", nil, &r.pageSize, &r.size); err != nil {
		return err
	}
	if r.log, err = osfile.OpenFile(d.path+"-wal", os.O_WRONLY, 0); err != nil { // safe to open, because SQLite holds no locks on this file
		return err
	}
	if r.growth, err = osfile.CreateUnnamed(filepath.Dir(d.path), ".reserve"); err != nil {
		return errors.Join(err, r.log.Close())
	}
	d.reserve = &r
	d.refillReserve(forAdding)
	return nil
}

func (r *reserve) close() error {
	if r == nil {
		return nil
	}
	return errors.Join(r.log.Close(), r.growth.Close())
}

// transactWithReserve is like transact. If the disk is full, it frees the reserved space and calls f again.
func (d *database) transactWithReserve(level durability, share logShare, f func() error) error {
	if d.reserve == nil {
		return d.transact(level, f)
	}
	err := d.transactIfRoom(level, share, f)
	if code := resultCode(err); code != sqlite3.SQLITE_FULL && code != sqlite3.SQLITE_IOERR { // an exceeded disk quota is reported as SQLITE_IOERR
		return err
	}
	d.releaseReserve()
	if err = d.transactIfRoom(level, share, f); err != nil {
		d.releaseReserve() // the failed transaction may have allocated all free space
	}
	d.refillReserve(forAdding)
	return err
}

// transactIfRoom is like transact, but fails if the database grows and no space can be reserved for that growth.
func (d *database) transactIfRoom(level durability, share logShare, f func() error) error {
	r := d.reserve
	var pages int64
	err := d.transact(level, func() error {
		if err := f(); err != nil {
			return err
		}
		if err := d.queryRow("PRAGMA page_count", nil, &pages); err != nil || pages*r.pageSize <= r.size {
			return err
		}
		return d.reserveFor(pages*r.pageSize, share)
	})
	if err == nil {
		r.size = pages * r.pageSize
	}
	return err
}

// reserveFor allocates the reserve for a database of size bytes.
func (d *database) reserveFor(size int64, share logShare) error {
	if err := allocate(d.reserve.growth, size-fileSize(d.path)); err != nil {
		return err
	}
	return allocate(d.reserve.log, min(size, maxLogRoom)*int64(share)/100)
}

// refillReserve allocates as much of the reserve as fits, before other programs take the space.
func (d *database) refillReserve(share logShare) { _ = d.reserveFor(d.reserve.size, share) }

// releaseReserve makes a checkpoint and frees the reserved space. If that fails, the next transaction
// reports the full disk.
func (d *database) releaseReserve() {
	_ = d.reserve.growth.Truncate(0)
	_ = d.execScript("PRAGMA wal_checkpoint(TRUNCATE)")
	d.refillReserve(forDraining) // a reader, such as a backup, may have postponed the checkpoint
}
