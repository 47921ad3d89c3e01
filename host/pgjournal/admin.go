// SPDX-License-Identifier: Apache-2.0

package pgjournal

import (
	"context"
	"fmt"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/host/internal/store/schedule"
	"github.com/longshore-go/longshore/host/journal"
	"github.com/longshore-go/longshore/host/localretry"
	"github.com/longshore-go/longshore/internal/client/pgclient"
	"github.com/longshore-go/longshore/internal/journal/operator"
	"github.com/longshore-go/longshore/internal/journal/stored"
)

// SQL fragments for the state of an entry, where $1 is the service name. An entry counts as claimed only
// if its replica has sent a recent heartbeat. A dead replica's entries therefore show as unclaimed, even if
// no other replica is left to release them.
var (
	liveReplicas = fmt.Sprintf("SELECT id FROM longshore.replicas WHERE service = $1 AND NOT dead AND seen > now() - interval '%d ms'", takeoverAfter.Milliseconds())
	isClaimed    = "coalesce(owner = ANY(ARRAY(" + liveReplicas + ")), false)"
	entryState   = "CASE WHEN " + isClaimed + ` THEN CASE WHEN local THEN 'running' ELSE 'publishing' END
		WHEN damaged OR failures > 0 THEN 'parked' WHEN held THEN 'held' WHEN ` + isUnnamed + " THEN 'scheduled' ELSE 'waiting' END"
)

const (
	// isUnnamed is a SQL condition for the entries that are scheduled messages.
	isUnnamed = "(NOT local AND subscription = '' AND failures = 0 OR " + isDelayed + ")"
	// countUnnamed is SQL that counts the unnamed scheduled messages in the queue with alias q. It scans the queue.
	countUnnamed = "(SELECT count(*) FROM longshore.entries WHERE queue = q.id AND " + isUnnamed + ")"
)

// Admin inspects and changes the retries, scheduled messages and dead letters of all replicas of the
// service. It does not make this process a replica, and works until [Journal.Close].
func (j *Journal) Admin() journal.Inspector { return admin{j, j.db} }

// admin implements journal.Inspector. See journal.Admin for the methods.
type admin struct {
	j *Journal
	d *database
}

var _ operator.Replicated = admin{}

// read calls f with searchLock held, so that slow admin queries use only one connection.
func (a admin) read(ctx context.Context, f func() error) error {
	return a.d.wrapError(a.d.searchLock.with(ctx, f))
}

func (a admin) eachRow(ctx context.Context, query string, where *condition, dest []any, next func()) error {
	return a.read(ctx, func() error { return a.d.eachRow(ctx, query, where.args, dest, next) })
}

// writeUnfenced changes the service's messages without checking claims. It works even
// if this process is not a replica.
func (j *Journal) writeUnfenced(ctx context.Context, queue func(b *pgx.Batch)) error {
	return j.db.write(ctx, j.replica.view.Load().Lease.Owner, queue)
}

func (a admin) notFound(id, hint string) error {
	return a.d.wrapError(fmt.Errorf("%w %q: %s", journal.ErrNotFound, id, hint))
}

func (a admin) HostRunning() (running bool, err error) {
	ctx, cancel := context.WithTimeout(context.Background(), pgclient.ConnectTimeout)
	defer cancel()
	err = a.d.pool.QueryRow(ctx, "SELECT EXISTS ("+liveReplicas+")", a.d.service).Scan(&running)
	return running, a.d.wrapError(err)
}

func (a admin) Stats(ctx context.Context) (all []host.JournalStats, err error) {
	if err := a.read(ctx, func() error {
		all, err = a.d.stats(ctx)
		return err
	}); err != nil {
		return nil, err
	}
	delayed, err := a.CountDelayed(ctx)
	if err != nil {
		return nil, err
	}
	for at, n := range delayed {
		all = schedule.AddCount(all, at.Endpoint, n, time.Time{})
	}
	return schedule.AddToStats(ctx, all, a.j.Schedule())
}

func (a admin) LocalStats(ctx context.Context) (all []localretry.Stats, err error) {
	err = a.read(ctx, func() error {
		all, err = a.d.localStats(ctx)
		return err
	})
	return all, err
}

// queueCondition returns a SQL condition for the rows whose queue has the given
// endpoint and subscription. An empty name matches all.
func queueCondition(c *condition, endpoint, subscription string) string {
	queues := "SELECT id FROM longshore.queues WHERE service = $1"
	if endpoint != "" {
		queues += " AND endpoint = " + c.arg([]byte(endpoint))
	}
	if subscription != "" {
		queues += " AND subscription = " + c.arg([]byte(subscription))
	}
	return "queue = ANY(ARRAY(" + queues + "))"
}

// lineCondition returns a SQL condition for the matching rows of the lines table, which has one row per order
// key. An empty argument matches all.
func lineCondition(c *condition, endpoint, subscription, key string) string {
	term := queueCondition(c, endpoint, subscription)
	if key != "" {
		term += " AND sha256(key) = sha256(" + c.arg([]byte(key)) + ")"
	}
	return term
}

// entriesQuery returns a query for one page of the matching entries. The page has IDs > from, or
// IDs < from if descending is true.
func (a admin) entriesQuery(s stored.Selection, columns string, from int64, descending bool, limit int) (string, *condition) {
	id, follows, direction := idSortKey(s.OrderKey != ""), " > ?", ""
	if descending {
		follows, direction = " < ?", " DESC"
	}
	c := a.d.newCondition("service = $1").andIf(true, id+follows, from).
		andIf(len(s.IDs) > 0, "id = ANY(?)", stored.ParseIDs(s.IDs)).
		andIf(s.Subscription != "", "subscription = ?", []byte(s.Subscription)).
		andIf(s.State != "", entryState+" = ?", string(s.State))
	if s.Retries != s.Unnamed {
		c.andIf(true, isUnnamed+" = ?", s.Unnamed)
	}
	page := " ORDER BY " + id + direction + " LIMIT " + c.arg(limit)
	// Read at most one page for each matching order key, using its index. Otherwise every page would
	// sort all of the key's entries.
	if s.OrderKey != "" {
		c.terms = []string{"id = ANY(ARRAY(SELECT unnest(ARRAY(SELECT id FROM longshore.entries WHERE line = l.id AND " + c.String() + page +
			")) FROM longshore.lines l WHERE " + lineCondition(c, s.Endpoint, s.Subscription, s.OrderKey) + "))"}
	} else if s.Endpoint != "" {
		c.terms = append(c.terms, queueCondition(c, s.Endpoint, ""))
	}
	return "SELECT " + columns + " FROM longshore.entries WHERE " + c.String() + page, c
}

// idSortKey returns the SQL expression that sorts by ID. The secondary indexes are
// built on "id + 0", so that the planner cannot use the primary key in their place.
func idSortKey(secondary bool) string {
	if secondary {
		return "id + 0"
	}
	return "id"
}

func (a admin) List(ctx context.Context, f journal.Filter, after string, limit int) ([]journal.Entry, error) {
	return a.listing().Page(ctx, f, after, limit)
}

func (a admin) listing() stored.Listing {
	return stored.Listing{Numbered: a.listNumbered, Named: a.listNamed}
}

func (a admin) listNumbered(ctx context.Context, s stored.Selection, after int64, limit int) (page []journal.Entry, err error) {
	var row entryRow
	var state journal.State
	query, c := a.entriesQuery(s, "*", after, false, limit)
	query = "SELECT " + entryColumns + ", " + entryState + ", awaits_endpoint, awaits_name" +
		" FROM " + limitByBytes(query, "id", c.arg(stored.PageBytes)) + " e ORDER BY id"
	dest := append(row.dest(a.d), &state, scanText(&row.awaits.Endpoint), scanText(&row.awaits.Name))
	if err := a.eachRow(ctx, query, c, dest, func() {
		e := journal.Entry{State: state, Local: row.local, OrderKey: row.orderKey, Awaits: row.awaits}
		if r := row; r.local {
			e.ID, e.Due, e.Key = stored.FormatID(r.id), r.Due, r.Key
			stored.ShowLocal(&e, r.endpoint, r.subscription, r.body)
		} else {
			e.Err = r.decode()
			e.JournalEntry, e.History = r.JournalEntry, r.Copy.History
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
	c := a.d.newCondition()
	query := "SELECT " + queueNamesSQL("l") + ", key, held, coalesce((SELECT id::text" + first + ", ''), (SELECT due" + first + `,
		coalesce((SELECT min(letter + 0)::text FROM longshore.holds WHERE line = l.id), ''), (SELECT awaits_endpoint` + first + ", (SELECT awaits_name" + first + `
		FROM (SELECT *, longshore.held_in(entries, letters) AS held FROM longshore.lines WHERE ` + lineCondition(c, f.Endpoint, f.Subscription, f.OrderKey) + " ORDER BY held DESC, key, id LIMIT " + c.arg(limit) + ") l ORDER BY held DESC, key, id"
	dest := []any{
		scanText(&k.Endpoint), scanText(&k.Subscription), scanText(&k.Key), &k.Held, &k.First, a.d.scanTime(&k.Due), &k.DeadLetter,
		scanText(&k.Awaits.Endpoint), scanText(&k.Awaits.Name),
	}
	err = a.eachRow(ctx, query, c, dest, func() { keys = append(keys, k) })
	return keys, err
}

func (a admin) RunNow(ctx context.Context, f journal.Filter) (journal.Result, error) {
	now := a.d.toDBNanos(time.Now())
	named := func(c *condition) string {
		return "UPDATE longshore.scheduled SET due = least(due, " + c.arg(now) + ")"
	}
	// For entries that await a destination, this update fires a trigger that ends the wait.
	return a.change(ctx, f, named, "UPDATE longshore.entries SET damaged = false, due = least(due, $3)", now)
}

func (a admin) Cancel(ctx context.Context, f journal.Filter) (journal.Result, error) {
	named := func(*condition) string { return "DELETE FROM longshore.scheduled" }
	return a.change(ctx, f, named, "DELETE FROM longshore.entries")
}

// change applies a SQL statement to the matching entries, and then a namedChange to the matching named messages.
func (a admin) change(ctx context.Context, f journal.Filter, named namedChange, statement string, args ...any) (total journal.Result, err error) {
	s, err := a.listing().Resolve(ctx, f)
	if err != nil {
		return total, err
	}
	if s.Numbered() {
		total, err = a.changeEntries(ctx, s, statement, args...)
	}
	if err != nil || !s.Named {
		return total, err
	}
	more, err := a.changeNamed(ctx, s, named)
	return journal.Result{Changed: total.Changed + more.Changed, Publishing: total.Publishing + more.Publishing}, err
}

// changeEntries applies a statement to the matching unclaimed entries, page by page. It searches between
// the writes, newest entry first. With that order it ignores entries that are stored meanwhile, and deleting
// a page cannot unblock a held entry on a page that is still to come.
func (a admin) changeEntries(ctx context.Context, s stored.Selection, statement string, args ...any) (total journal.Result, err error) {
	for before := neverDue; ; {
		var ids []int64
		query, c := a.entriesQuery(s, "id", before, true, stored.PageEntries)
		if err := a.eachRow(ctx, query, c, []any{&before}, func() { ids = append(ids, before) }); err != nil || len(ids) == 0 {
			return total, err
		}
		var changed, found int
		if err := a.j.writeUnfenced(ctx, func(b *pgx.Batch) {
			b.Queue("WITH changed AS ("+statement+" WHERE id = ANY($2) AND NOT "+isClaimed+` RETURNING 1)
				SELECT (SELECT count(*) FROM changed), count(*) FROM longshore.entries WHERE id = ANY($2)`,
				append([]any{a.d.service, ids}, args...)...).QueryRow(scanInto(&changed, &found))
		}); err != nil {
			return total, err
		}
		total.Changed, total.Publishing = total.Changed+changed, total.Publishing+found-changed
	}
}
