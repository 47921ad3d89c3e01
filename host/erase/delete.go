// SPDX-License-Identifier: Apache-2.0

package erase

import (
	"context"
	"errors"
	"slices"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host/internal/crash"
	"github.com/longshore-go/longshore/host/internal/erasure"
	"github.com/longshore-go/longshore/host/internal/stored"
	"github.com/longshore-go/longshore/host/journal"
)

// batchSize bounds how long one deletion keeps the service from writing.
const batchSize = 100

// deleteListed deletes the newest entries first, and dead letters last. Otherwise it would release a
// key, and the service would handle the person's held messages.
func (j *job) deleteListed(ctx context.Context, r *Report) error {
	for t, ids := range j.order {
		table := erasure.Table(t)
		var batch []string
		var size int
		for i, id := range slices.Backward(ids) {
			batch = append(batch, id)
			size += j.listed[ref{table, id}].size
			if i > 0 && len(batch) < batchSize && size < stored.PageBytes {
				continue
			}
			if err := j.deleteBatch(ctx, r, table, batch); err != nil {
				return err
			}
			batch, size = nil, 0
		}
	}
	return nil
}

// deleteBatch reads listed messages again, and deletes those that are the same and still match.
func (j *job) deleteBatch(ctx context.Context, r *Report, t erasure.Table, ids []string) error {
	present := make(map[string]bool)
	var targets []*record
	if err := each(j.reread(ctx, t, ids), "", nil, func(m *record) {
		if l := j.listed[m.ref]; l == nil || l.fingerprint != m.fingerprint() {
			return
		}
		present[m.id] = true
		switch {
		case j.matcher.match(m).field == "":
		case m.busy != "":
			j.skip(r, m.busy, m)
		default:
			targets = append(targets, m)
		}
	}); err != nil {
		return err
	}
	for _, id := range ids {
		if !present[id] {
			r.addGap(gone, j.listed[ref{t, id}].kind, id)
		}
	}
	deleted, err := j.deleteRows(ctx, t, targets)
	r.Deleted += len(deleted)
	if err != nil {
		return err
	}
	return j.noteDeleted(ctx, r, targets, deleted)
}

// skip reports a listed message that stays in the journal.
func (j *job) skip(r *Report, reason string, m *record) {
	j.listed[m.ref].reported = true
	r.addGap(reason, m.kind, m.id)
}

// deleteRows returns the IDs of the messages that it has deleted.
func (j *job) deleteRows(ctx context.Context, t erasure.Table, targets []*record) (deleted []string, err error) {
	var rows []erasure.Row
	for _, m := range slices.Backward(targets) {
		rows = append(rows, m.row())
	}
	if j.store != nil && len(rows) > 0 {
		return j.store.Delete(ctx, t, rows)
	}
	// An Inspector returns only counts, so it needs a call for each message.
	for _, row := range rows {
		var result journal.Result
		if t == erasure.Letters {
			result.Changed, err = j.journal.DeleteDeadLetters(ctx, journal.DeadLetterFilter{IDs: []string{row.ID}})
		} else {
			result, err = j.journal.Cancel(ctx, journal.Filter{IDs: []string{row.ID}})
		}
		if err != nil {
			return deleted, err
		}
		if result.Changed > 0 {
			deleted = append(deleted, row.ID)
		}
	}
	return deleted, nil
}

// noteDeleted reports the targets that were not deleted or may be published anyway. It remembers
// the others for clean.
func (j *job) noteDeleted(ctx context.Context, r *Report, targets []*record, deleted []string) error {
	for _, m := range targets {
		if !slices.Contains(deleted, m.id) {
			j.skip(r, locked, m)
			continue
		}
		j.erasedMessages[m.messageID()] = true
		for _, a := range m.history {
			j.erasedReplays[a.Replay] = true
		}
		if m.table != erasure.Outbox {
			continue
		}
		served, err := j.outbox.Serves(ctx, core.Destination{Endpoint: m.at.Endpoint})
		if err != nil {
			return err
		}
		if served {
			r.addGap(relayed, kindOutbox, m.id)
		}
	}
	return nil
}

// clean removes what messages have left behind. It is needed even if none was deleted, because
// those that the service has finished leave traces too.
func (j *job) clean(ctx context.Context, r *Report) error {
	if j.store == nil {
		return nil
	}
	if err := j.store.ClearTraces(ctx, erasure.Traces{
		Mark: func(key string) bool {
			id, ok := crash.MessageID(key)
			return ok && (j.erasedMessages[id] || j.matcher.mentions(id))
		},
		Replay: func(id, text string) bool { return j.erasedReplays[id] || j.matcher.mentions(text) },
	}); err != nil {
		return err
	}
	err := j.store.Scrub(ctx)
	if errors.Is(err, erasure.ErrBytesRemain) {
		r.Gaps = append(r.Gaps, Gap{Reason: files, Advice: err.Error()})
		return nil
	}
	return err
}
