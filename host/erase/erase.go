// SPDX-License-Identifier: Apache-2.0

// Package erase deletes one person's messages from a journal: dead letters, retries, scheduled
// messages and the outbox. With [Queues], it also reaches the brokers that can be searched. The service
// may be running.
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
// Other brokers, logs, traces, exports and backups keep their own copies. A message that the service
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
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/longshore-go/longshore/host/journal"
	"github.com/longshore-go/longshore/host/journaltype"
	"github.com/longshore-go/longshore/internal/hostlink"
	"github.com/longshore-go/longshore/internal/journal/operator"
	"github.com/longshore-go/longshore/internal/journal/queue"
	"github.com/longshore-go/longshore/internal/journal/search"
	"github.com/longshore-go/longshore/internal/journal/stored"
)

// maxListed is the most messages that one call of Run lists. It bounds the call's memory.
const maxListed = 100_000

// ErrIncomplete means that [Run] has done what it could, and that its report has gaps.
var ErrIncomplete = errors.New("the erasure is incomplete: see what it could not reach")

// Query selects the messages of a person. Set either Key or Text. If it starts or ends with a space,
// the messages that match only without that space are reported, but not deleted.
type Query struct {
	// Key is the exact value of the partition-key header, or the key of host.KeepOrder. A queue
	// does not store a key from host.ByKeyFunc.
	Key string
	// Text is a substring of a payload, header, key, topic, schedule name, error or stack trace,
	// in any letter case and Unicode spelling. It also matches the original of an edited dead letter,
	// and headers that hold credentials. It is found behind JSON escapes, URL and form encoding, HTML
	// entities, quoted-printable and base64, and in payloads in UTF-16 or with a declared charset. It is
	// not found in an encrypted field.
	Text string
	// Queues reaches the messages that wait at the service's brokers. If it is nil although the journal
	// has recorded a broker that can be searched, the erasure is incomplete.
	Queues *Queues
}

// Validate returns an error that matches [fs.ErrInvalid] unless q has either a key or a text.
func (q Query) Validate() error {
	switch {
	case q.Key != "" && q.Text != "":
		return stored.Invalid("both a key and a text are given: erase by one at a time")
	case search.Trim(q.Key+q.Text) == "":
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
// Even if no message matches, Run clears the matching errors of finished replays, and rewrites a
// SQLite file.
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
	if q.Queues != nil && q.Queues.Host != nil && q.Queues.Host.Describe() == nil {
		return Report{}, stored.Invalid("the host for the queues has not started: wait until it is ready")
	}
	return newJob(j, q, maxListed).run(ctx, confirm)
}

// job holds the state of one call of Run.
type job struct {
	journal *operator.Journal
	query   Query
	queues  Queues
	matcher search.Matcher
	trimmed search.Matcher // matches the query without its surrounding spaces; nil if there are no such spaces
	limit   int            // the maximum number of listed messages

	scanned *queue.Set // the broker queues that the latest scan searched
	listed  map[ref]*listing
	order   [stored.Letters + 1][]string // the IDs to delete, by table; entries are oldest first
	// The message IDs of the deleted messages, and the IDs of the replays in which they failed.
	erasedMessages, erasedReplays map[string]bool
}

// listing is what a job remembers about a listed message.
type listing struct {
	kind        stored.Kind
	fingerprint uint64
	size        int
	reported    bool   // true if the report already has a gap for the message
	kept        string // why the message must not be deleted; empty if it may be
}

// ref identifies a stored message. Each table has its own IDs.
type ref struct {
	table stored.Table
	id    string
}

func refOf(m *stored.Message) ref { return ref{m.Table, m.ID} }

var fingerprintSeed = maphash.MakeSeed()

// fingerprint identifies a message, to detect that another has taken its ID, as happens when a schedule name
// is reused. Failures and edits do not change the fingerprint.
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

func newJob(i journal.Inspector, q Query, limit int) *job {
	j := &job{
		journal: operator.Of(i), query: q, queues: *cmp.Or(q.Queues, new(Queues)), limit: limit,
		listed: make(map[ref]*listing), erasedMessages: make(map[string]bool), erasedReplays: make(map[string]bool),
	}
	if j.queues.Host != nil {
		j.journal.Connect = operator.Through(hostlink.Of(j.queues.Host).Brokers)
	}
	term, by := q.Text, search.ByText
	if q.Key != "" {
		term, by = q.Key, search.ByKey
	}
	j.matcher = by(term)
	if trimmed := search.Trim(term); trimmed != term {
		j.trimmed = by(trimmed)
	}
	return j
}

func (j *job) run(ctx context.Context, confirm func(Report) error) (Report, error) {
	list, err := j.list(ctx)
	if err != nil {
		return j.newReport(), fmt.Errorf("search for messages: %w", err)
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
		return r, fmt.Errorf("search again: %w", err)
	}
	if len(r.Gaps) > 0 {
		return r, ErrIncomplete
	}
	return r, nil
}

func (j *job) newReport() Report {
	r := Report{Listed: []Message{}, Gaps: []Gap{}, Searched: []string{}}
	if j.journal.Builtin == nil {
		r.Gaps = append(r.Gaps, Gap{Reason: unsupported, Advice: advice[unsupported]})
	}
	return r
}

// list finds the messages to delete, and reports those that the erasure will not be able to reach.
func (j *job) list(ctx context.Context) (Report, error) {
	r, kept := j.newReport(), 0
	err := j.scan(ctx, &r, func(m *stored.Message, found search.Hit) {
		switch {
		case j.listed[refOf(m)] != nil: // the scan saw the message twice, as when a scheduled message is parked meanwhile
		case kept == j.limit/2 && j.whyKept(m) != "": // reserve half of the list for deletable messages
			r.addGap(j.whyKept(m), m.Kind, m.ID)
		case len(r.Listed) == j.limit:
			r.addGap(unlisted, m.Kind, m.ID)
		default:
			l := &listing{kind: m.Kind, fingerprint: fingerprint(m), size: m.Size(), kept: j.whyKept(m)}
			j.listed[refOf(m)] = l
			r.Listed = append(r.Listed, Message{
				Kind: string(m.Kind), ID: m.ID, Endpoint: m.At.Endpoint, Name: m.At.Name, Field: found.Field, Excerpt: found.Excerpt, Kept: l.kept != "",
			})
			if l.kept != "" {
				r.addGap(l.kept, m.Kind, m.ID)
				kept++
				return
			}
			j.order[m.Table] = append(j.order[m.Table], m.ID)
			if m.InUse {
				r.addGap(inUse(m), m.Kind, m.ID)
			}
		}
	})
	slices.Reverse(j.order[stored.Queued]) // broker queues are listed newest first
	return r, err
}

// reportRest searches again, and adds the remaining matches to the gaps of r. It also adds queued matches
// that were not deletable and have since been consumed.
func (j *job) reportRest(ctx context.Context, r *Report) error {
	if err := j.scan(ctx, r, func(m *stored.Message, _ search.Hit) {
		l := cmp.Or(j.listed[refOf(m)], new(listing))
		if !l.reported {
			l.reported = true
			r.addGap(cmp.Or(j.whyKept(m), unlisted), m.Kind, m.ID)
		}
	}); err != nil {
		return err
	}
	for at, l := range j.listed {
		if l.kept != "" && !l.reported {
			r.addGap(gone, l.kind, at.id)
		}
	}
	return nil
}

// scan calls visit for each match. It also records in r where it searched, and which messages were unsearchable.
func (j *job) scan(ctx context.Context, r *Report, visit func(*stored.Message, search.Hit)) error {
	scanner, err := j.journal.Scan(ctx, operator.Scope{}, "")
	if err != nil {
		return err
	}
	j.scanned = scanner.Queues
	if err := scanner.All(ctx, func(m *stored.Message) {
		switch found := search.In(m, j.matcher); {
		case found.Field != "":
			visit(m, found)
		case j.trimmed != nil && search.In(m, j.trimmed).Field != "":
			r.addGap(untrimmed, m.Kind, m.ID)
		case m.Damaged:
			r.addGap(damaged, m.Kind, m.ID)
		case found.Binary:
			r.addGap(unsearchable, m.Kind, m.ID)
		case j.query.Key != "" && j.hasUnknownKey(m):
			r.addGap(unkeyed, m.Kind, m.ID)
		}
	}); err != nil {
		return err
	}
	r.addPlaces(scanner.Places())
	r.SkippedServices, err = j.journal.OtherServices(ctx)
	return err
}
