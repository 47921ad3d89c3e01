// SPDX-License-Identifier: Apache-2.0

package journal

import (
	"context"
	"time"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host/dlq"
	"github.com/longshore-go/longshore/internal/journal/stored"
)

// EditDeadLetter replaces the headers and the payload of a dead letter. The letter keeps its ID,
// message ID, history and held keys, and its first message becomes its Original. It is no longer
// Unreadable. If it is damaged or in a running replay, the error matches [fs.ErrInvalid].
func (a *Admin) EditDeadLetter(ctx context.Context, id string, headers core.Headers, payload []byte) error {
	l, err := a.DeadLetter(ctx, id)
	if err != nil {
		return err
	}
	if err := stored.Edit(&l.Letter, l.Err, headers, payload); err != nil {
		return err
	}
	return a.withWriter(func(w *database) error {
		return w.write(ctx, synced, func() error {
			n, err := w.exec("UPDATE letters AS l SET message = ?, original = ? WHERE id = ? AND "+runningReplaySQL+" IS NULL",
				stored.LetterMessage(&l.Letter), stored.LetterOriginal(&l.Letter), stored.ParseID(id))
			if err == nil && n == 0 {
				err = stored.NotEdited(id)
			}
			return err
		})
	})
}

// AddDeadLetters stores exported dead letters, all or none. The host cannot write meanwhile, so
// pass about 1,000 at a time.
//
// It skips a letter that was exported from this journal or added before, and is still stored. It
// recognizes those by their ID and Time, so a letter without an ID is always added. Added letters
// get a new ID and Key, and hold no order keys. They keep their Time, but their retention counts
// from now.
func (a *Admin) AddDeadLetters(ctx context.Context, letters []dlq.Letter) (added int, err error) {
	if err := a.withWriter(func(w *database) error {
		return w.write(ctx, synced, func() error {
			var l dlq.Letter
			var saved int64
			present := make(map[string]dlq.Letter)
			err := w.eachRow("SELECT id, message_id, "+letterTime+" FROM letters WHERE "+idInList,
				[]any{numberList(stored.LetterIDs(letters))}, []any{&l.ID, &l.MessageID, &saved},
				func() bool { l.Time = time.Unix(0, saved); present[l.ID] = l; return true })
			if err == nil {
				added, err = w.insertLetters(stored.Imports(letters, present, 0), time.Now())
			}
			return err
		})
	}); err != nil {
		return 0, err
	}
	return added, nil
}
