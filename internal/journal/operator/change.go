// SPDX-License-Identifier: Apache-2.0

package operator

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host/journaltype"
	"github.com/longshore-go/longshore/internal/base/backoff"
	"github.com/longshore-go/longshore/internal/journal/erasure"
	"github.com/longshore-go/longshore/internal/journal/queue"
	"github.com/longshore-go/longshore/internal/journal/stored"
)

const (
	// parkDelay is how long a message that an operator has parked waits before it is tried again.
	// It leaves time to fix the destination, or to cancel the message.
	parkDelay = 5 * time.Minute
	// parkTimeout is how long Park waits for a message that is in use. A host claims the oldest
	// waiting publish each time it probes the destination.
	parkTimeout  = 20 * time.Second
	parkInterval = 50 * time.Millisecond
)

// outboxIDs returns the IDs in f that select outbox messages.
func (j *Journal) outboxIDs(f journaltype.Filter) []string {
	if j.Replicated == nil || f.State != "" {
		return nil
	}
	return slices.DeleteFunc(slices.Clone(f.IDs), func(id string) bool { return stored.TableOf(id) != stored.Outbox })
}

func checkOutboxIDs(ids []string) error {
	for _, id := range ids {
		if stored.OutboxRow(id) == 0 {
			return stored.Invalid("%q is not the ID of an outbox message: use one from the list of the outbox, such as outbox-17", id)
		}
	}
	return nil
}

// RunNow is like Inspector.RunNow, but also accepts the IDs of messages in a broker's queue. It
// refuses the IDs of outbox messages.
func (j *Journal) RunNow(ctx context.Context, f journaltype.Filter) (journaltype.Result, error) {
	return j.changeQueued(ctx, queue.RunNow, f, j.runStored)
}

func (j *Journal) runStored(ctx context.Context, f journaltype.Filter) (journaltype.Result, error) {
	if len(j.outboxIDs(f)) > 0 {
		return journaltype.Result{}, stored.Invalid("an outbox message is published as soon as its destination accepts it: park, move or cancel it instead")
	}
	return j.Inspector.RunNow(ctx, f)
}

// Cancel is like Inspector.Cancel, but also accepts the IDs of messages in a broker's queue or the outbox.
func (j *Journal) Cancel(ctx context.Context, f journaltype.Filter) (journaltype.Result, error) {
	return j.changeQueued(ctx, queue.Delete, f, j.cancelStored)
}

func (j *Journal) cancelStored(ctx context.Context, f journaltype.Filter) (r journaltype.Result, err error) {
	ids := j.outboxIDs(f)
	if len(ids) == 0 || len(ids) < len(f.IDs) {
		r, err = j.Inspector.Cancel(ctx, f)
	}
	if len(ids) == 0 || err != nil {
		return r, err
	}
	if err := checkOutboxIDs(ids); err != nil {
		return r, err
	}
	n, err := j.Replicated.DeleteOutbox(ctx, OutboxFilter{IDs: ids})
	r.Changed += n
	return r, err
}

// Park turns an outbox message, or each publish that waits in a local retry, into a parked retry,
// so that later messages can pass. It returns the IDs of the parked retries.
func (j *Journal) Park(ctx context.Context, id string) ([]string, error) {
	for deadline := time.Now().Add(parkTimeout); time.Now().Before(deadline); {
		m, err := j.Parkable(ctx, id)
		if err != nil {
			return nil, err
		}
		if m.Kind == stored.KindOutbox {
			retry, err := j.Replicated.ParkOutbox(ctx, id)
			return []string{retry}, err
		}
		var copies []journaltype.JournalEntry
		for _, p := range m.Publishes() {
			copies = append(copies, Parked(journaltype.JournalEntry{Copy: p.Copy, Due: p.Due}, "in retry "+id))
		}
		if ids, done, err := j.Split(ctx, m, nil, copies); done || err != nil {
			return ids, err
		}
		if !backoff.Sleep(ctx, parkInterval) {
			return nil, ctx.Err()
		}
	}
	return nil, fmt.Errorf("park retry %s: %w", id, ErrInUse)
}

// ErrInUse means that a message could not be changed, because a host kept using it.
var ErrInUse = errors.New("the service is publishing it: try again, or use longshore pause first, unless its source would then drop new messages")

// Parkable returns the message with this ID if Park accepts it. Otherwise the error matches fs.ErrInvalid.
func (j *Journal) Parkable(ctx context.Context, id string) (*stored.Message, error) {
	e, err := j.Get(ctx, id)
	if err != nil {
		return nil, err
	}
	m := stored.FromEntry(&e)
	if m.Kind != stored.KindOutbox && (len(m.Publishes()) == 0 || j.Builtin == nil) {
		return nil, stored.Invalid("%q holds up no publishes: park an outbox message, or a retry that waits for a publish", id)
	}
	return m, nil
}

// Parked returns e as it is stored once an operator has parked it. The string where says where it was waiting.
func Parked(e journaltype.JournalEntry, where string) journaltype.JournalEntry {
	if due := time.Now().Add(parkDelay); e.Due.Before(due) {
		e.Due = due
	}
	e.Failures, e.Reason = 1, cmp.Or(e.Reason, "an operator parked it while it was "+where)
	return e
}

// Split replaces the waiting publishes of the local retry m with rest, or deletes m if rest is
// empty. In the same transaction it stores the given copies, and it returns their IDs. It changes
// nothing and reports false if m has changed or is in use, or the journal is not a built-in one.
func (j *Journal) Split(ctx context.Context, m *stored.Message, rest []stored.Outgoing, copies []journaltype.JournalEntry) (ids []string, done bool, err error) {
	if j.Builtin == nil || m.InUse {
		return nil, false, nil
	}
	s := erasure.Split{ID: m.ID, Body: stored.LocalBody(m.Entry, m.Entry.HostData), Copies: copies}
	if len(rest) > 0 {
		data := stored.DecodeHostData(m.Entry.HostData)
		data.Publishes = stored.EncodePublishes(rest)
		s.Rest = stored.LocalBody(m.Entry, data.Encode())
	}
	return j.Builtin.Erasure().Split(ctx, s)
}

// Delete deletes messages of one table in the given order, and returns their IDs. It skips those
// that are in use. A built-in journal also skips those that have changed since they were read.
func (j *Journal) Delete(ctx context.Context, messages []*stored.Message) (deleted []string, err error) {
	if len(messages) > 0 && messages[0].Table == stored.Queued {
		err = j.eachQueue(ctx, stored.IDs(messages), func(q *queue.Queue, ids []string) error {
			changed, err := q.Change(ctx, queue.Delete, ids)
			deleted = append(deleted, changed...)
			return err
		})
		return deleted, err
	}
	if j.Builtin != nil && len(messages) > 0 {
		rows := make([]erasure.Row, len(messages))
		for i, m := range messages {
			rows[i] = erasure.RowOf(m)
		}
		return j.Builtin.Erasure().Delete(ctx, messages[0].Table, rows)
	}
	// An Inspector returns only counts, so delete one message at a time to learn which were deleted.
	for _, m := range messages {
		var r journaltype.Result
		if m.Table == stored.Letters {
			r.Changed, err = j.DeleteDeadLetters(ctx, journaltype.DeadLetterFilter{IDs: []string{m.ID}})
		} else {
			r, err = j.Cancel(ctx, journaltype.Filter{IDs: []string{m.ID}})
		}
		if err != nil {
			return deleted, err
		}
		if r.Changed > 0 {
			deleted = append(deleted, m.ID)
		}
	}
	return deleted, nil
}

// Rename gives stored messages a new name, as "retries move" does. An empty new name leaves the old one unchanged.
type Rename struct {
	Endpoint     string
	Subscription string
	Destination  string   // selects only outbox messages
	FromService  string   // selects only outbox messages
	IDs          []string // selects outbox messages by ID, instead of by the names above
	ToEndpoint   string
	To           string // the new Subscription or Destination
}

// Rename applies m to a built-in journal. After an error, the results count the messages renamed so far.
func (j *Journal) Rename(ctx context.Context, m Rename) (renamed journaltype.Moved, outboxMessages int, err error) {
	from := core.Destination{Endpoint: m.Endpoint, Name: m.Subscription}
	if m.Destination == "" && m.FromService == "" && len(m.IDs) == 0 {
		renamed, err = j.Renamer.Move(ctx, from, core.Destination{Endpoint: cmp.Or(m.ToEndpoint, from.Endpoint), Name: cmp.Or(m.To, from.Name)})
		if err != nil || from.Name != "" || j.Replicated == nil {
			return renamed, 0, err
		}
	}
	outbox, err := j.Outbox()
	if err := cmp.Or(err, checkOutboxIDs(m.IDs)); err != nil {
		return renamed, 0, err
	}
	if err := j.CheckIDs(ctx, journaltype.Filter{IDs: m.IDs}); err != nil {
		return renamed, 0, err
	}
	f := OutboxFilter{Service: m.FromService, Endpoint: m.Endpoint, Destination: m.Destination, IDs: m.IDs}
	outboxMessages, err = outbox.RenameOutbox(ctx, f, core.Destination{Endpoint: m.ToEndpoint, Name: m.To})
	return renamed, outboxMessages, err
}
