// SPDX-License-Identifier: Apache-2.0

// Package erase deletes one person's messages from a journal: dead letters, retries, scheduled
// messages and the outbox. The service may be running.
//
// On SQLite it also removes all deleted data from the journal's files. PostgreSQL keeps deleted
// rows until it reuses their space, and in its write-ahead log.
//
// A retry can hold messages that its handler has published and that wait for their destination. If
// only some of those match, the retry keeps the others. If the retry's own message matches, its
// publishes are deleted with it, except those that have a different key and do not match. They
// become scheduled messages, so they can overtake others of their key.
//
// # Caveats
//
// Brokers, logs, traces, exports and backups keep their own copies. A message that the service
// receives later can be stored again. For some minutes, a running service keeps its latest handler
// error in memory, and in SQLite's lock file or PostgreSQL's replicas table.
//
// SQLite's file is rewritten with VACUUM, during which the service cannot write to it. If the
// service is running and the file has over 64 MiB of data, Run overwrites only the messages that it
// deletes, and reports that older copies may remain.
package erase

import (
	"cmp"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/maphash"
	"strings"
	"unicode/utf8"

	"github.com/longshore-go/longshore/host/journal"
	"github.com/longshore-go/longshore/host/journaltype"
	"github.com/longshore-go/longshore/internal/journal/operator"
	"github.com/longshore-go/longshore/internal/journal/stored"
)

// maxListed bounds the memory of one call.
const maxListed = 100_000

// ErrIncomplete means that [Run] has done what it could, and that its report has gaps.
var ErrIncomplete = errors.New("the erasure is incomplete: see what it could not reach")

// Query selects the messages of a person. Set exactly one field.
type Query struct {
	// Key is the exact value of the partition-key header, or the key of host.KeepOrder. A dead
	// letter records a key from host.ByKeyFunc only under host.HoldOnDeadLetter.
	Key string
	// Text is a substring of a payload, header, key, topic, schedule name, error or stack trace,
	// in any letter case. It also matches the original of an edited dead letter, and headers that
	// hold credentials. It is found behind JSON escapes, percent-encoding and base64, and in
	// payloads in UTF-16 or with a declared ISO-8859-1 or Windows-1252 charset. It is not found
	// behind HTML entities, in another Unicode normal form, or in an encrypted field.
	Text string
}

// Validate returns an error that matches [fs.ErrInvalid] unless q has one field that is not blank.
func (q Query) Validate() error {
	switch {
	case q.Key != "" && q.Text != "":
		return stored.Invalid("both a key and a text are given: erase by one at a time")
	case strings.TrimSpace(q.Key+q.Text) == "":
		return stored.Invalid("the key or text to erase is missing or blank: give one that identifies the person")
	case strings.ContainsRune(q.Text, utf8.RuneError):
		return stored.Invalid("the text to erase is not valid UTF-8: convert it")
	}
	return nil
}

// Run lists up to 100,000 matching messages and passes the list to confirm, even if it is empty.
// If confirm returns an error, Run changes nothing, and returns the list and that error.
//
// Otherwise Run deletes the listed messages that still match, and searches again to report what is
// left. If the report has gaps, the error matches [ErrIncomplete]. After any other error, the report
// counts the messages deleted so far. It is safe to call Run again.
//
// j is a [journal.Admin], or the result of a PostgreSQL journal's Admin method. With any other
// Inspector, Run reports that it could not reach everything.
func Run(ctx context.Context, j journal.Inspector, q Query, confirm func(Report) error) (Report, error) {
	if err := q.Validate(); err != nil {
		return Report{}, err
	}
	if j == nil || confirm == nil {
		return Report{}, stored.Invalid("the journal or the confirm function is nil: pass both")
	}
	return newJob(j, q, maxListed).run(ctx, confirm)
}

// job is one call of Run.
type job struct {
	journal *operator.Journal
	matcher matcher
	limit   int // of the list

	listed map[ref]*listing
	order  [stored.Letters + 1][]string // the listed IDs of each table, in the order of the list
	// The message IDs of the deleted messages, and the IDs of the replays in which they failed.
	erasedMessages, erasedReplays map[string]bool
}

// listing is what a job remembers about a listed message.
type listing struct {
	kind        stored.Kind
	fingerprint uint64
	size        int
	reported    bool // it is in a gap
}

// ref identifies a stored message. Each table has its own IDs.
type ref struct {
	table stored.Table
	id    string
}

func refOf(m *stored.Message) ref { return ref{m.Table, m.ID} }

var fingerprintSeed = maphash.MakeSeed()

// fingerprint tells a message from another that has taken its ID, as under a schedule's name.
// Failures and edits do not change it.
func fingerprint(m *stored.Message) uint64 {
	first := m.Contents[0].Message
	if m.Letter != nil {
		first = cmp.Or(m.Letter.Original, first)
	}
	b := stored.AppendCopy(nil, &journaltype.Copy{Message: *first})
	if m.Table == stored.Named {
		b = binary.AppendVarint(b, stored.Nanos(m.Entry.Due))
	}
	return maphash.Bytes(fingerprintSeed, b)
}

func newJob(j journal.Inspector, q Query, limit int) *job {
	return &job{
		journal: operator.Of(j), matcher: newMatcher(q), limit: limit,
		listed: make(map[ref]*listing), erasedMessages: make(map[string]bool), erasedReplays: make(map[string]bool),
	}
}

func (j *job) run(ctx context.Context, confirm func(Report) error) (Report, error) {
	list, err := j.list(ctx)
	if err != nil {
		return j.newReport(), fmt.Errorf("search the journal: %w", err)
	}
	if err := confirm(list); err != nil {
		return list, err
	}
	r := j.newReport()
	r.Listed = list.Listed
	if err := j.deleteListed(ctx, &r); err != nil {
		return r, fmt.Errorf("delete the listed messages: %w", err)
	}
	if err := j.clean(ctx, &r); err != nil {
		return r, fmt.Errorf("remove the traces of deleted messages: %w", err)
	}
	if err := j.reportRest(ctx, &r); err != nil {
		return r, fmt.Errorf("search the journal again: %w", err)
	}
	if len(r.Gaps) > 0 {
		return r, ErrIncomplete
	}
	return r, nil
}

func (j *job) newReport() Report {
	r := Report{Listed: []Message{}, Gaps: []Gap{}}
	if j.journal.Builtin == nil {
		r.Gaps = append(r.Gaps, Gap{Reason: unsupported, Advice: advice[unsupported]})
	}
	return r
}

// list finds the messages to delete, and predicts the gaps.
func (j *job) list(ctx context.Context) (Report, error) {
	r := j.newReport()
	err := j.search(ctx, &r, func(m *stored.Message, found match) {
		switch {
		case j.listed[refOf(m)] != nil: // a scheduled message was parked during the search
		case len(r.Listed) == j.limit:
			r.addGap(unlisted, m.Kind, m.ID)
		default:
			j.listed[refOf(m)] = &listing{kind: m.Kind, fingerprint: fingerprint(m), size: m.Size()}
			j.order[m.Table] = append(j.order[m.Table], m.ID)
			r.Listed = append(r.Listed, Message{Kind: string(m.Kind), ID: m.ID, Endpoint: m.At.Endpoint, Name: m.At.Name, Field: found.field, Excerpt: found.excerpt})
			if m.InUse {
				r.addGap(inUse(m), m.Kind, m.ID)
			}
		}
	})
	return r, err
}

// reportRest adds the matches that remain to the gaps of r.
func (j *job) reportRest(ctx context.Context, r *Report) error {
	return j.search(ctx, r, func(m *stored.Message, _ match) {
		if l := j.listed[refOf(m)]; l == nil || !l.reported {
			r.addGap(unlisted, m.Kind, m.ID)
		}
	})
}

// search calls visit for each match. It adds the messages that it cannot read to the gaps of r.
func (j *job) search(ctx context.Context, r *Report, visit func(*stored.Message, match)) error {
	return j.journal.Scan(ctx, func(m *stored.Message) {
		found := find(j.matcher, m)
		switch {
		case found.field != "":
			visit(m, found)
		case m.Damaged:
			r.addGap(damaged, m.Kind, m.ID)
		case found.binary:
			r.addGap(unsearchable, m.Kind, m.ID)
		}
	})
}
