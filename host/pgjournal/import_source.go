// SPDX-License-Identifier: Apache-2.0

package pgjournal

import (
	"context"
	"database/sql"
	"encoding/hex"
	"fmt"
	"path/filepath"
	"strings"
	"time"

	"github.com/longshore-go/longshore/host/dlq"
	"github.com/longshore-go/longshore/host/journal"
	"github.com/longshore-go/longshore/internal/base/osfile"
	"github.com/longshore-go/longshore/internal/journal/stored"
)

// sqliteSource reads a snapshot of a SQLite journal. It queries the tables directly,
// because journal.Admin omits some columns, and so that damaged messages are copied
// unchanged.
type sqliteSource struct {
	admin *journal.Admin
	db    *sql.DB
	tx    *sql.Tx
}

func openSource(ctx context.Context, path string) (*sqliteSource, error) {
	admin, err := journal.OpenAdmin(path) // OpenAdmin fails if the file is not a journal in the current format
	if err != nil {
		return nil, err
	}
	s := &sqliteSource{admin: admin}
	if err := s.begin(ctx, path); err != nil {
		s.close()
		return nil, fmt.Errorf("journal %s: %w", path, err)
	}
	return s, nil
}

func (s *sqliteSource) begin(ctx context.Context, path string) (err error) {
	if err := s.checkStopped(); err != nil {
		return err
	}
	if path, err = filepath.Abs(path); err != nil {
		return err
	}
	if s.db, err = sql.Open("sqlite", osfile.URI(path, "mode=ro&_pragma=busy_timeout(10000)")); err != nil {
		return err
	}
	s.tx, err = s.db.BeginTx(ctx, nil)
	return err
}

func (s *sqliteSource) checkStopped() error {
	running, err := s.admin.HostRunning()
	if running {
		return journal.ErrInUse
	}
	return err
}

// close ignores errors, because nothing was written.
func (s *sqliteSource) close() {
	if s.tx != nil {
		_ = s.tx.Rollback()
	}
	if s.db != nil {
		_ = s.db.Close()
	}
	_ = s.admin.Close()
}

// eachRow scans each row of a query into dest and calls next.
func (s *sqliteSource) eachRow(ctx context.Context, query string, dest []any, next func() error) error {
	rows, err := s.tx.QueryContext(ctx, query)
	if err != nil {
		return err
	}
	defer func() { _ = rows.Close() }() // rows.Err below reports any error
	for err == nil && rows.Next() {
		if err = rows.Scan(dest...); err == nil {
			err = next()
		}
	}
	if err != nil {
		return err
	}
	return rows.Err()
}

func (s *sqliteSource) copies(ctx context.Context, visit visitor[entryRow]) error {
	return s.entries(ctx, false, "SELECT id, endpoint, subscription, '', coalesce(key, ''), due, attempt, failures, reason, message, '', '' FROM entries ORDER BY id", visit)
}

func (s *sqliteSource) local(ctx context.Context, visit visitor[entryRow]) error {
	const awaits = "coalesce((SELECT endpoint FROM local_waits WHERE id = e.wait), ''), coalesce((SELECT name FROM local_waits WHERE id = e.wait), '')"
	return s.entries(ctx, true, `SELECT e.id, endpoint, subscription, coalesce((SELECT key FROM local_lines WHERE id = e.line), ''), coalesce(key, ''), due, 0, 0, '', body,
		`+awaits+` FROM local_entries e CROSS JOIN local_queues q ON q.id = e.queue ORDER BY e.id`, visit)
}

func (s *sqliteSource) entries(ctx context.Context, local bool, query string, visit visitor[entryRow]) error {
	row := entryRow{local: local}
	var due int64
	dest := []any{
		&row.id, &row.endpoint, &row.subscription, &row.orderKey, &row.Key, &due, &row.attempt, &row.Failures, &row.Reason, &row.body,
		&row.awaits.Endpoint, &row.awaits.Name,
	}
	return s.eachRow(ctx, query, dest, func() error {
		e := row
		_ = e.decode() // ignore the error: a damaged entry is imported too, and parked when claimed
		e.Due, e.size, e.body = time.Unix(0, due), e.Copy.Message.Size()+e.retry.Message.Size(), append([]byte{}, e.body...)
		return visit(e, len(e.body), "entry", e.ID, fmt.Sprint(due), e.endpoint, e.subscription, e.Key, string(e.body))
	})
}

// sourceNamed is a message that is scheduled by name.
type sourceNamed struct {
	name, endpoint, body string
	due                  int64
}

func (s *sqliteSource) named(ctx context.Context, visit visitor[sourceNamed]) error {
	var m sourceNamed
	return s.eachRow(ctx, "SELECT name, endpoint, due, message FROM scheduled ORDER BY name", []any{&m.name, &m.endpoint, &m.due, &m.body},
		func() error { return visit(m, len(m.body), "named", m.name, fmt.Sprint(m.due), m.endpoint, m.body) })
}

type sourceLetter struct {
	letterRow
	replay int64 // the ID of the letter's replay in the SQLite file, or 0
}

func (s *sqliteSource) letters(ctx context.Context, visit visitor[sourceLetter]) error {
	const reserved = "coalesce((SELECT group_concat(hex(k.key), ' ') FROM local_holds h JOIN local_lines k ON k.id = h.line WHERE h.letter = l.id), '')"
	var (
		row                    sourceLetter
		saved                  int64
		firstStored            sql.NullInt64
		keys, details, message string
	)
	return s.eachRow(ctx, `SELECT l.id, endpoint, subscription, time, coalesce(key, ''), message_id, error, details, message, original, first_stored,
		coalesce((SELECT replay FROM replay_queue WHERE letter = l.id), 0), `+reserved+" FROM letters l CROSS JOIN letter_groups g ON g.id = group_id ORDER BY l.id",
		[]any{&row.ID, &row.Endpoint, &row.Subscription, &saved, &row.Key, &row.MessageID, &row.Error, &details, &message, &row.original, &firstStored, &row.replay, &keys}, func() error {
			l := row
			l.Time, l.details, l.message = time.Unix(0, saved), []byte(details), []byte(message)
			if firstStored.Valid {
				l.Time, l.imported = time.Unix(0, firstStored.Int64), l.Time
			}
			_ = stored.DecodeLetter(&l.Letter, l.details, l.message, l.original) // decoded only to get the size
			for key := range strings.FieldsSeq(keys) {
				b, _ := hex.DecodeString(key) // cannot fail, because SQLite's hex function wrote it
				l.reservedKeys = append(l.reservedKeys, string(b))
			}
			return visit(l, len(message)+len(details)+len(l.original), "letter", l.ID, fmt.Sprint(saved), l.Endpoint, l.Subscription, l.Key, message)
		})
}

// replays returns the running replays, keyed by their ID in the file. Their ID fields
// stay empty, because they get new IDs.
func (s *sqliteSource) replays(ctx context.Context) (map[int64]*dlq.Replay, error) {
	var r dlq.Replay
	var id, requested int64
	all := make(map[int64]*dlq.Replay)
	return all, s.eachRow(ctx, `SELECT id, endpoint, subscription, requested, total, succeeded, failed, pending, rate, trial, keep_going, starts, failed_in_a_row,
		to_endpoint, to_subscription FROM replays WHERE state = 'running'`,
		[]any{&id, &r.Endpoint, &r.Subscription, &requested, &r.Total, &r.Succeeded, &r.Failed, &r.Pending, &r.Rate, &r.Trial, &r.KeepGoing, &r.Starts, &r.FailedInARow, &r.ToEndpoint, &r.ToSubscription},
		func() error {
			r.Requested = time.Unix(0, requested)
			all[id] = new(r)
			return nil
		})
}
