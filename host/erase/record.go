// SPDX-License-Identifier: Apache-2.0

package erase

import (
	"cmp"
	"encoding/binary"
	"hash/maphash"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/host/dlq"
	"github.com/longshore-go/longshore/host/internal/erasure"
	"github.com/longshore-go/longshore/host/internal/stored"
	"github.com/longshore-go/longshore/host/journal"
)

// ref identifies a stored message. Each table has its own IDs.
type ref struct {
	table erasure.Table
	id    string
}

// record is a stored message of any kind.
type record struct {
	ref
	kind    string
	at      core.Destination // the subscription, or else the destination
	busy    string           // the reason why it cannot be deleted now, if any
	damaged bool

	message  *core.Message
	original *core.Message // nil unless it is an edited dead letter
	orderKey string
	history  []dlq.Attempt
	texts    []field  // the other parts that people can see
	opaque   [][]byte // the parts that only the host and the transport read

	entry  *journal.Entry // either this or letter is nil
	letter *journal.DeadLetter
}

// field is a named part of a record.
type field struct{ name, text string }

func entryRecord(t erasure.Table, e *journal.Entry) *record {
	c := &e.Copy
	m := &record{
		ref: ref{t, e.ID}, kind: kindRetry, at: core.Destination{Endpoint: c.To.Endpoint, Name: cmp.Or(c.Subscription, c.To.Name)}, damaged: e.Err != nil,
		message: &c.Message, orderKey: e.OrderKey, history: e.History, entry: e,
		texts:  []field{{"schedule name", e.Name}, {"topic", c.To.Name}, {"error", e.Reason}},
		opaque: [][]byte{c.Carry, c.Options, []byte(c.DedupID), []byte(e.Key)},
	}
	switch {
	case t == erasure.Outbox:
		m.kind = kindOutbox
	case !e.Local && c.Subscription == "" && e.Failures == 0:
		m.kind = kindScheduled
	}
	if e.State == journal.StateRunning || e.State == journal.StatePublishing {
		m.busy = running
	}
	return m
}

func letterRecord(l *journal.DeadLetter) *record {
	lostOriginal := l.Original == nil && !l.Edited.IsZero()
	m := &record{
		ref: ref{erasure.Letters, l.ID}, kind: kindLetter, at: core.Destination{Endpoint: l.Endpoint, Name: l.Subscription}, damaged: l.Err != nil || lostOriginal,
		message: &l.Message, original: l.Original, orderKey: l.HeldKey, history: l.History, letter: l,
		texts:  []field{{"error", l.Error}, {"stack", l.Stack}, {"message ID", l.MessageID}, {"type", l.Type}, {"origin", l.Origin}},
		opaque: [][]byte{l.Carry, l.Identity, []byte(l.Key)},
	}
	if l.Replay != "" {
		m.busy = replaying
	}
	return m
}

var fingerprintSeed = maphash.MakeSeed()

// fingerprint tells a message from another that has taken its ID, as under a schedule's name.
// Failures and edits do not change it.
func (m *record) fingerprint() uint64 {
	b := stored.AppendCopy(nil, &host.Copy{Message: *cmp.Or(m.original, m.message)})
	if m.table == erasure.Named {
		b = binary.AppendVarint(b, stored.Nanos(m.entry.Due))
	}
	return maphash.Bytes(fingerprintSeed, b)
}

func (m *record) size() int {
	if m.letter != nil {
		return stored.LetterSize(&m.letter.Letter)
	}
	return m.message.Size()
}

// row returns the version of the message that was read.
func (m *record) row() erasure.Row {
	r := erasure.Row{ID: m.id}
	switch m.table {
	case erasure.Named:
		r.Due = m.entry.Due
		if m.entry.Err == nil {
			r.Message = stored.AppendCopy(nil, &m.entry.Copy)
		}
	case erasure.Letters:
		r.Error = m.letter.Error
		if m.letter.Err == nil {
			r.Message = stored.LetterMessage(&m.letter.Letter)
		}
	}
	return r
}

// messageID returns the ID that the host knows the message by.
func (m *record) messageID() string {
	if m.letter != nil {
		return m.letter.MessageID
	}
	return m.message.ID()
}
