// SPDX-License-Identifier: Apache-2.0

package pgjournal

import (
	"cmp"
	"context"
	"fmt"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/host/internal/stored"
	"github.com/longshore-go/longshore/host/journal"
	"github.com/longshore-go/longshore/host/localretry"
)

// Expressions on an entry of the service $1. A silent replica's claims do not count, even if no
// other replica is left to take them over.
var (
	liveReplicas = fmt.Sprintf("SELECT id FROM longshore.replicas WHERE service = $1 AND NOT dead AND seen > now() - interval '%d ms'", takeoverAfter.Milliseconds())
	isClaimed    = "coalesce(owner = ANY(ARRAY(" + liveReplicas + ")), false)"
	entryState   = "CASE WHEN " + isClaimed + ` THEN CASE WHEN local THEN 'running' ELSE 'publishing' END
		WHEN damaged OR failures > 0 THEN 'parked' WHEN held THEN 'held' ELSE 'waiting' END`
)

// Admin inspects and changes the retries and dead letters of all replicas of the service. It does
// not make this process a replica, and works until [Journal.Close].
func (j *Journal) Admin() journal.Inspector { return admin{j, j.db} }

// admin implements journal.Inspector. See journal.Admin for the methods.
type admin struct {
	j *Journal
	d *database
}

// read runs a search, which may be slow.
func (a admin) read(ctx context.Context, f func() error) error {
	return a.d.describe(a.d.searching.with(ctx, f))
}

func (a admin) each(ctx context.Context, query string, where *condition, dest []any, next func()) error {
	return a.read(ctx, func() error { return a.d.each(ctx, query, where.args, dest, next) })
}

// change is a write that needs no replica.
func (j *Journal) change(ctx context.Context, queue func(b *pgx.Batch)) error {
	return j.db.write(ctx, j.replica.view.Load().Lease.Owner, queue)
}

func (a admin) notFound(id, hint string) error {
	return a.d.describe(fmt.Errorf("%w %q: %s", journal.ErrNotFound, id, hint))
}

func (a admin) HostRunning() (running bool, err error) {
	ctx, cancel := context.WithTimeout(context.Background(), connectTimeout)
	defer cancel()
	err = a.d.pool.QueryRow(ctx, "SELECT EXISTS ("+liveReplicas+")", a.d.service).Scan(&running)
	return running, a.d.describe(err)
}

func (a admin) Stats(ctx context.Context) (all []host.JournalStats, err error) {
	err = a.read(ctx, func() error { all, err = a.d.stats(ctx); return err })
	return all, err
}

func (a admin) LocalStats(ctx context.Context) (all []localretry.Stats, err error) {
	err = a.read(ctx, func() error { all, err = a.d.localStats(ctx); return err })
	return all, err
}

// queuesOf returns a term for the rows of the matching queues.
func queuesOf(c *condition, endpoint, subscription string) string {
	queues := "SELECT id FROM longshore.queues WHERE service = $1"
	if endpoint != "" {
		queues += " AND endpoint = " + c.arg([]byte(endpoint))
	}
	if subscription != "" {
		queues += " AND subscription = " + c.arg([]byte(subscription))
	}
	return "queue = ANY(ARRAY(" + queues + "))"
}

// linesOf returns a term for the matching rows of the lines table.
func linesOf(c *condition, f journal.Filter) string {
	term := queuesOf(c, f.Endpoint, f.Subscription)
	if f.OrderKey != "" {
		term += " AND sha256(key) = sha256(" + c.arg([]byte(f.OrderKey)) + ")"
	}
	return term
}

// entries returns a query for a page of the matching entries whose IDs follow from, upwards or
// downwards.
func (a admin) entries(f journal.Filter, columns string, from int64, down bool, limit int) (string, *condition) {
	id, follows, direction := byID(f.OrderKey != ""), " > ?", ""
	if down {
		follows, direction = " < ?", " DESC"
	}
	c := a.d.where("service = $1").andIf(true, id+follows, from).
		andIf(len(f.IDs) > 0, "id = ANY(?)", stored.ParseIDs(f.IDs)).
		andIf(f.Subscription != "", "subscription = ?", []byte(f.Subscription)).
		andIf(f.State != "", entryState+" = ?", string(f.State))
	page := " ORDER BY " + id + direction + " LIMIT " + c.arg(limit)
	if f.OrderKey != "" { // a page from each line, or every page would sort a whole line
		c.terms = []string{"id = ANY(ARRAY(SELECT unnest(ARRAY(SELECT id FROM longshore.entries WHERE line = l.id AND " + c.String() + page +
			")) FROM longshore.lines l WHERE " + linesOf(c, f) + "))"}
	} else if f.Endpoint != "" {
		c.terms = append(c.terms, queuesOf(c, f.Endpoint, ""))
	}
	return "SELECT " + columns + " FROM longshore.entries WHERE " + c.String() + page, c
}

// byID returns the expression to sort by: that of the secondary indexes, or the primary key.
func byID(secondary bool) string {
	if secondary {
		return "id + 0"
	}
	return "id"
}

func (a admin) List(ctx context.Context, f journal.Filter, after string, limit int) (page []journal.Entry, err error) {
	if err := cmp.Or(stored.CheckPage(after, limit), stored.CheckState(string(f.State))); err != nil {
		return nil, err
	}
	var row entryRow
	var state journal.State
	query, c := a.entries(f, "*", stored.ParseID(after), false, limit)
	query = "SELECT " + entryColumns + ", " + entryState + " FROM " + firstBytes(query, "id", c.arg(stored.PageBytes)) + " e ORDER BY id"
	if err := a.each(ctx, query, c, append(row.dest(a.d), &state), func() {
		e := journal.Entry{State: state, Local: row.local, OrderKey: row.orderKey}
		if r := row; r.local {
			e.ID, e.Due, e.Key = stored.FormatID(r.id), r.Due, r.Key
			e.History, e.Err = stored.ShowLocal(&e.JournalEntry, r.endpoint, r.subscription, r.body)
		} else {
			e.Err = r.decode()
			e.JournalEntry = r.JournalEntry
		}
		page = append(page, e)
	}); err != nil {
		return nil, err
	}
	return page, nil
}

func (a admin) Get(ctx context.Context, id string) (journal.Entry, error) {
	page, err := a.List(ctx, journal.Filter{IDs: []string{id}}, "", 1)
	return stored.First(page, err, a.notFound(id, stored.HintEntry))
}

func (a admin) HeldKeys(ctx context.Context, f journal.Filter, limit int) (keys []journal.HeldKey, err error) {
	if err := stored.CheckPage("", limit); err != nil {
		return nil, err
	}
	const first = " FROM longshore.entries WHERE line = l.id AND l.letters = 0 ORDER BY id + 0 LIMIT 1)"
	var k journal.HeldKey
	c := a.d.where()
	query := "SELECT " + namesOf("l") + ", key, held, coalesce((SELECT id::text" + first + ", ''), (SELECT due" + first + `,
		coalesce((SELECT min(letter + 0)::text FROM longshore.holds WHERE line = l.id), '')
		FROM (SELECT *, longshore.held_in(entries, letters) AS held FROM longshore.lines WHERE ` + linesOf(c, f) + " ORDER BY held DESC, key, id LIMIT " + c.arg(limit) + ") l ORDER BY held DESC, key, id"
	err = a.each(ctx, query, c, []any{text(&k.Endpoint), text(&k.Subscription), text(&k.Key), &k.Held, &k.First, a.d.instant(&k.Due), &k.DeadLetter},
		func() { keys = append(keys, k) })
	return keys, err
}

func (a admin) RunNow(ctx context.Context, f journal.Filter) (journal.Result, error) {
	return a.changeEntries(ctx, f, "UPDATE longshore.entries SET damaged = false, due = least(due, $3)", a.d.nanos(time.Now()))
}

func (a admin) Cancel(ctx context.Context, f journal.Filter) (journal.Result, error) {
	return a.changeEntries(ctx, f, "DELETE FROM longshore.entries")
}

// changeEntries applies a statement to the unclaimed entries, page by page. It searches between
// the writes, from the newest entry back. So it misses later entries, and deleting a page does
// not release one that is still to be looked at.
func (a admin) changeEntries(ctx context.Context, f journal.Filter, statement string, args ...any) (total journal.Result, err error) {
	if err := stored.CheckState(string(f.State)); err != nil {
		return total, err
	}
	for before := never; ; {
		var ids []int64
		query, c := a.entries(f, "id", before, true, stored.PageEntries)
		if err := a.each(ctx, query, c, []any{&before}, func() { ids = append(ids, before) }); err != nil || len(ids) == 0 {
			return total, err
		}
		var changed, found int
		if err := a.j.change(ctx, func(b *pgx.Batch) {
			b.Queue("WITH changed AS ("+statement+" WHERE id = ANY($2) AND NOT "+isClaimed+` RETURNING 1)
				SELECT (SELECT count(*) FROM changed), count(*) FROM longshore.entries WHERE id = ANY($2)`,
				append([]any{a.d.service, ids}, args...)...).QueryRow(scanInto(&changed, &found))
		}); err != nil {
			return total, err
		}
		total.Changed, total.Publishing = total.Changed+changed, total.Publishing+found-changed
	}
}
