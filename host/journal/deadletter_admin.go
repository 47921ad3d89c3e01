// SPDX-License-Identifier: Apache-2.0

package journal

import (
	"context"
	"errors"

	"github.com/longshore-go/longshore/internal/journal/stored"
)

// DeadLetters returns a page of matching dead letters, by default in the order they were
// stored. A page ends early at 16 MiB of messages, so only an empty page marks the end.
//
// Error, Text, Since and Until have no index. Every method that takes them scans in steps of a
// few milliseconds, which do not block the host, and stops when ctx ends.
func (a *Admin) DeadLetters(ctx context.Context, f DeadLetterFilter, p Page) ([]DeadLetter, error) {
	if err := stored.CheckPage(p.After, p.Limit); err != nil {
		return nil, err
	}
	s, err := a.search(ctx, f, p.NewestFirst)
	if err != nil {
		return nil, err
	}
	return stored.ReadPage(s.After(p.After), p.Limit, func(ids []int64, size int) (page []DeadLetter, err error) {
		err = a.db.read(ctx, func() error {
			page, err = a.db.readLetters("SELECT value FROM json_each(?)", []any{numberList(ids)}, direction(p.NewestFirst), size)
			return err
		})
		return page, err
	})
}

// DeadLetter returns one dead letter, or an error that matches [ErrNotFound].
func (a *Admin) DeadLetter(ctx context.Context, id string) (DeadLetter, error) {
	page, err := a.DeadLetters(ctx, DeadLetterFilter{IDs: []string{id}}, Page{Limit: 1})
	return stored.First(page, err, a.notFound(id, stored.HintLetter))
}

// DeleteDeadLetters permanently deletes the matching dead letters, except those stored
// after the call began. A letter that a replay has already read may still reach its
// handler. After an error, the result counts the letters deleted so far.
func (a *Admin) DeleteDeadLetters(ctx context.Context, f DeadLetterFilter) (int, error) {
	return a.changeLetters(ctx, f, func(w *database, ids string) (int64, error) {
		return w.exec("DELETE FROM letters WHERE "+idInList, ids)
	})
}

// changeLetters calls the function change in a transaction for each page of matching IDs, and adds up
// the results. It searches between the transactions, which leaves the host time to write.
func (a *Admin) changeLetters(ctx context.Context, f DeadLetterFilter, change func(w *database, ids string) (int64, error)) (total int, err error) {
	s, err := a.search(ctx, f, false)
	if err != nil || s.High == 0 {
		return 0, err
	}
	err = a.withWriter(func(w *database) error {
		for {
			ids, err := s.Next(stored.PageEntries)
			if err != nil || len(ids) == 0 {
				return err
			}
			var n int64
			if err := w.write(ctx, synced, func() (err error) { n, err = change(w, numberList(ids)); return err }); err != nil {
				return err
			}
			total += int(n)
		}
	})
	return total, err
}

func (a *Admin) withWriter(f func(*database) error) error {
	w, err := connect(a.db.path, readWrite)
	if err != nil {
		return wrapError(a.db.path, err)
	}
	// A newer host may have migrated the file since OpenAdmin.
	err = w.read(context.Background(), func() error {
		_, err := w.version()
		return err
	})
	if err == nil {
		err = f(w)
	}
	return errors.Join(err, wrapError(w.path, w.close()))
}
