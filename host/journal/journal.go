// SPDX-License-Identifier: Apache-2.0

package journal

import (
	"context"
	"errors"
	"math"
	"os"
	"sync"

	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/host/internal/assembly/durable"
	"github.com/longshore-go/longshore/internal/base/osfile"
	"github.com/longshore-go/longshore/internal/journal/stored"
)

// Journal is a [host.Journal] in a SQLite file.
// It serves one host at a time and is safe for concurrent use.
type Journal struct {
	db     *database
	lock   *os.File
	unlock func() error

	// claimsMu is held for a whole transaction, so that the claims in memory match
	// those in the file.
	claimsMu sync.Mutex
	claims   claims
}

var _ durable.Single = (*Journal)(nil)

// Open opens the journal at path, or creates it. The directory must exist. Entries that a
// previous host had claimed can be claimed again at once.
//
// Open refuses a file that is corrupt, read-only, not a journal, from a newer version or
// in use ([ErrInUse]). It leaves such a file unchanged. It does not create a file whose name
// looks like a database address, such as "host=db dbname=shop".
func Open(path string) (*Journal, error) {
	if path == "" {
		return nil, errors.New("journal path is empty: use a path such as retries.db")
	}
	if stored.IsMistakenPath(path) {
		return nil, errAddress
	}
	j, err := open(path)
	return j, wrapError(path, err)
}

func open(path string) (*Journal, error) {
	if err := create(path); err != nil {
		return nil, err
	}
	path, err := resolveWritablePath(path)
	if err != nil {
		return nil, err
	}
	version, err := inspectFile(path, maxCheckedSize)
	if err == nil && version == 0 {
		err = osfile.MakePrivate(path) // the -wal and -shm files get the same permissions
	}
	if err != nil {
		return nil, err
	}
	lock, err := lockHost(path)
	if err != nil {
		return nil, err
	}
	j := &Journal{claims: make(claims), lock: lock}
	// Errors from both calls of PostProblems are ignored, because the calls only clean up.
	_ = j.PostProblems(nil) // clear the problems that a crashed host left behind
	j.unlock = sync.OnceValue(func() error {
		_ = j.PostProblems(nil)
		return unlock(lock)
	})
	if j.db, err = connect(path, readWrite); err != nil {
		return nil, errors.Join(err, j.unlock())
	}
	if err := retryWhileBusy(context.Background(), j.initialize); err != nil {
		return nil, errors.Join(err, j.Close())
	}
	if err := retryWhileBusy(context.Background(), j.db.openReserve); err != nil {
		return nil, errors.Join(err, j.Close())
	}
	return j, nil
}

// initialize updates the schema and ends the previous host's claims.
func (j *Journal) initialize() error {
	if err := j.db.execScript("PRAGMA journal_mode = WAL"); err != nil {
		return err
	}
	// A crash frees the disk space that was reserved for this checkpoint, so run it now. A failure is not fatal.
	_ = j.db.execScript("PRAGMA wal_checkpoint(PASSIVE)")
	return j.db.transact(synced, func() (err error) {
		if err := j.db.migrate(); err != nil {
			return err
		}
		if _, err := j.db.exec("DELETE FROM local_claims"); err != nil {
			return err
		}
		if _, err := j.db.exec("UPDATE local_queues SET cursor = ?", int64(math.MinInt64)); err != nil {
			return err
		}
		_, err = j.db.exec("UPDATE entries INDEXED BY entries_lease SET lease = NULL WHERE lease IS NOT NULL")
		return err
	})
}

// Close closes the file and lets another host open it. Call it after the host's Run has
// returned. Closing twice is harmless.
func (j *Journal) Close() error {
	return wrapError(j.db.path, errors.Join(j.db.close(), j.unlock()))
}

// Write implements [host.Journal]. The batch is synced to disk before Write returns.
// After an error, such as a full disk, the journal remains usable.
func (j *Journal) Write(ctx context.Context, b host.JournalBatch) ([]string, error) {
	var ids []string
	share := shareFor(len(b.Add)+len(b.DeadLetters), len(b.Reschedule))
	err := j.db.writeLeaving(ctx, synced, share, func() (err error) {
		if ids, err = j.db.addCopies(b.Add); err != nil {
			return err
		}
		for _, e := range b.Reschedule {
			if _, err := j.db.exec("UPDATE entries SET due = ?, failures = ?, reason = ?, lease = NULL WHERE id = ?",
				stored.Nanos(e.Due), e.Failures, e.Reason, stored.ParseID(e.ID)); err != nil {
				return err
			}
		}
		if len(b.Remove) > 0 {
			if _, err := j.db.exec("DELETE FROM entries WHERE "+idInList, idList(b.Remove)); err != nil {
				return err
			}
		}
		return j.db.addLetters(b.DeadLetters)
	})
	if err != nil {
		return nil, err
	}
	return ids, nil
}

// Claim implements [host.Journal]. It does not sync the leases to disk.
func (j *Journal) Claim(ctx context.Context, c host.JournalClaim) ([]host.JournalEntry, error) {
	var entries []host.JournalEntry
	err := j.db.write(ctx, unsynced, func() (err error) {
		args := []any{c.Endpoint, stored.Nanos(c.Now)}
		if _, err := j.db.exec("UPDATE entries SET lease = NULL WHERE endpoint = ? AND lease <= ?", args...); err != nil {
			return err
		}
		entries, err = j.db.readIntact("endpoint = ? AND due <= ? AND lease IS NULL ORDER BY due, id", args, c.Messages, c.Bytes)
		if err != nil {
			return err
		}
		ids := make([]string, len(entries))
		for i := range entries {
			ids[i] = entries[i].ID
		}
		_, err = j.db.exec("UPDATE entries SET lease = ? WHERE "+idInList, stored.Nanos(c.Now.Add(c.Lease)), idList(ids))
		return err
	})
	if err != nil {
		return nil, err
	}
	return entries, nil
}

// Stats implements [host.Journal]. The result is sorted by endpoint.
func (j *Journal) Stats(ctx context.Context) (all []host.JournalStats, err error) {
	err = j.db.read(ctx, func() error {
		all, err = j.db.stats()
		return err
	})
	return all, err
}
