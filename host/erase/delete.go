// SPDX-License-Identifier: Apache-2.0

package erase

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"time"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host/internal/store/crash"
	"github.com/longshore-go/longshore/host/journaltype"
	"github.com/longshore-go/longshore/internal/journal/erasure"
	"github.com/longshore-go/longshore/internal/journal/search"
	"github.com/longshore-go/longshore/internal/journal/stored"
)

// batchSize is the number of messages deleted at a time. It limits how long the service's writes are blocked.
const batchSize = 100

// deleteListed deletes the newest entries first, and dead letters last. Deleting the oldest first would
// unblock an order key, and the service would then handle the messages that are about to be erased.
func (j *job) deleteListed(ctx context.Context, r *Report) error {
	for t, ids := range j.order {
		table := stored.Table(t)
		var batch []string
		var size int
		for i, id := range slices.Backward(ids) {
			batch = append(batch, id)
			size += j.listed[ref{table, id}].size
			if i > 0 && len(batch) < batchSize && size < stored.PageBytes {
				continue
			}
			switch err := j.deleteBatch(ctx, r, table, batch); {
			case err == nil:
			case table == stored.Queued && ctx.Err() == nil: // a broker's failure must not stop the journal's erasure
				r.addUnreachable("could not delete queued messages: " + err.Error())
			default:
				return err
			}
			batch, size = nil, 0
		}
	}
	return nil
}

// deleteBatch rereads the listed messages, and deletes those that are unchanged and still match.
func (j *job) deleteBatch(ctx context.Context, r *Report, t stored.Table, ids []string) error {
	present := make(map[string]bool)
	var targets []*stored.Message
	if err := j.journal.Reread(ctx, t, ids, func(m *stored.Message) {
		if l := j.listed[refOf(m)]; l == nil || l.fingerprint != fingerprint(m) {
			return
		}
		present[m.ID] = true
		switch {
		case search.In(m, j.matcher).Field == "":
		case m.InUse:
			j.skip(r, inUse(m), m)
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
	deleted, err := j.deleteMatches(ctx, targets)
	r.Deleted += len(deleted)
	if err != nil {
		return err
	}
	return j.noteDeleted(ctx, r, targets, deleted)
}

// skip adds a gap to the report for a listed message that is not deleted.
func (j *job) skip(r *Report, reason string, m *stored.Message) {
	j.listed[refOf(m)].reported = true
	r.addGap(reason, m.Kind, m.ID)
}

// deleteMatches deletes the targets in reverse order. If a target is a retry, it keeps the pending publishes
// that belong to other people. It returns the IDs of the messages that it has deleted or changed.
func (j *job) deleteMatches(ctx context.Context, targets []*stored.Message) (deleted []string, _ error) {
	var whole []*stored.Message
	deleteWhole := func() error {
		ids, err := j.journal.Delete(ctx, whole)
		deleted, whole = append(deleted, ids...), nil
		return err
	}
	for _, m := range slices.Backward(targets) {
		rest, copies := j.survivors(m)
		if len(rest)+len(copies) == 0 {
			whole = append(whole, m)
			continue
		}
		if err := deleteWhole(); err != nil {
			return deleted, err
		}
		_, done, err := j.journal.Split(ctx, m, rest, copies)
		if err != nil {
			return deleted, err
		}
		if done {
			deleted = append(deleted, m.ID)
		}
	}
	err := deleteWhole()
	return deleted, err
}

// survivors returns the pending publishes in the retry m that the erasure must keep. If m's own message does
// not match, they stay in the retry and are returned in rest. Otherwise they are returned as separate entries.
func (j *job) survivors(m *stored.Message) (rest []stored.Outgoing, copies []journaltype.JournalEntry) {
	own := &m.Contents[0]
	ownMatches := j.matcher.Match(own).Field != ""
	for _, c := range m.Contents {
		if c.Role != stored.Published || j.matcher.Match(&c).Field != "" {
			continue
		}
		if !ownMatches {
			rest = append(rest, *c.Publish)
		} else if key := stored.KeyOf(c.Message); key != "" && search.ByKey(key).Match(own).Field == "" {
			copies = append(copies, journaltype.JournalEntry{Copy: c.Publish.Copy, Due: cmp.Or(c.Publish.Due, time.Now())})
		}
	}
	return rest, copies
}

// noteDeleted reports the targets that were not deleted, or that may be published anyway. It also records the
// deleted targets, so that the method clean can remove their traces.
func (j *job) noteDeleted(ctx context.Context, r *Report, targets []*stored.Message, deleted []string) error {
	for _, m := range targets {
		if !slices.Contains(deleted, m.ID) {
			j.skip(r, locked, m)
			continue
		}
		j.erasedMessages[m.MessageID()] = true
		for _, a := range m.History {
			j.erasedReplays[a.Replay] = true
		}
		if m.Table != stored.Outbox {
			continue
		}
		served, err := j.journal.Replicated.Serves(ctx, core.Destination{Endpoint: m.At.Endpoint})
		if err != nil {
			return err
		}
		if served {
			r.addGap(relayed, m.Kind, m.ID)
		}
	}
	return nil
}

// clean removes the traces of deleted messages. It must run even if this erasure deleted nothing, because
// messages that the service has already handled leave traces too.
func (j *job) clean(ctx context.Context, r *Report) error {
	if j.journal.Builtin == nil {
		return nil
	}
	if err := j.journal.Builtin.Erasure().ClearTraces(ctx, erasure.Traces{
		Mark: func(key string) bool {
			id, ok := crash.MessageID(key)
			return ok && (j.erasedMessages[id] || j.matcher.Mentions(id))
		},
		Replay: func(id, text string) bool { return j.erasedReplays[id] || j.matcher.Mentions(text) },
	}); err != nil {
		return err
	}
	err := j.journal.Builtin.Erasure().Scrub(ctx)
	if errors.Is(err, erasure.ErrBytesRemain) {
		r.Gaps = append(r.Gaps, Gap{Reason: files, Advice: err.Error()})
		return nil
	}
	return err
}
