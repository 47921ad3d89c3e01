// SPDX-License-Identifier: Apache-2.0

package pgjournal

import (
	"context"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/longshore-go/longshore/host/journal"
	"github.com/longshore-go/longshore/internal/journal/stored"
)

// namedQuery returns a query for one page of matching named messages, starting after the given name.
func (a admin) namedQuery(s stored.Selection, columns, after string, limit int) (string, *condition) {
	c := a.d.newCondition()
	if len(s.Names) == 0 {
		c.terms = []string{"service = $1 AND name > " + c.arg([]byte(after))}
	} else {
		names := make([][]byte, len(s.Names))
		for i, name := range s.Names {
			names[i] = []byte(name)
		}
		// Look up each name on its own. For "name = ANY" in sorted order, PostgreSQL before
		// version 17 reads all of the service's rows.
		c.terms = []string{"ctid = ANY(ARRAY(SELECT (SELECT ctid FROM longshore.scheduled WHERE service = $1 AND name = n) " +
			"FROM unnest(" + c.arg(names) + "::bytea[]) n WHERE n > " + c.arg([]byte(after)) + "))"}
	}
	c.andIf(s.Endpoint != "", "endpoint || '' = ?", []byte(s.Endpoint)) // the || keeps the planner from using the index of due times
	return "SELECT " + columns + " FROM longshore.scheduled WHERE " + c.String() + " ORDER BY name LIMIT " + c.arg(limit), c
}

func (a admin) listNamed(ctx context.Context, s stored.Selection, after string, limit int) (page []journal.Entry, err error) {
	var (
		name, endpoint string
		due            time.Time
		body           []byte
	)
	rows, c := a.namedQuery(s, "*", after, limit)
	query := "SELECT name, endpoint, due, body FROM " + limitByBytes(rows, "name", c.arg(stored.PageBytes)) + " s ORDER BY name"
	err = a.read(ctx, func() error {
		return a.d.eachRow(ctx, query, c.args, []any{scanText(&name), scanText(&endpoint), a.d.scanTime(&due), &body}, func() {
			page = append(page, stored.ShowNamed(name, endpoint, due, body))
		})
	})
	return page, err
}

// namedChange returns an UPDATE or a DELETE of the scheduled table, without a WHERE clause. It adds
// its parameters to c.
type namedChange func(c *condition) string

// changeNamed changes the matching named messages, page by page. It does not take the service's lock,
// and it skips messages whose rows another transaction has locked.
func (a admin) changeNamed(ctx context.Context, s stored.Selection, change namedChange) (total journal.Result, err error) {
	for after := ""; ; {
		statement, c := a.namedStatement(s, after, change)
		var changed, found int
		if err := a.read(ctx, func() error {
			return a.d.transactDurably(ctx, 0, func(b *pgx.Batch) {
				b.Queue(stablePlans)
				b.Queue(statement, c.args...).QueryRow(scanInto(&changed, &found, scanText(&after)))
			})
		}); err != nil {
			return total, err
		}
		total.Changed += changed
		total.Publishing += found - changed
		if found < stored.PageEntries {
			return total, nil
		}
	}
}

// namedStatement returns the SQL that changes one page of named messages. The statement's result is the
// number of changed rows, the number of matching rows, and the page's last name.
func (a admin) namedStatement(s stored.Selection, after string, change namedChange) (string, *condition) {
	page, c := a.namedQuery(s, "ctid AS place, name", after, stored.PageEntries)
	return "WITH page AS (" + page + `),
		free AS (SELECT ctid AS place FROM longshore.scheduled WHERE ctid = ANY(ARRAY(SELECT place FROM page)) FOR UPDATE SKIP LOCKED),
		changed AS (` + change(c) + ` WHERE ctid = ANY(ARRAY(SELECT place FROM free)) RETURNING 1)
		SELECT (SELECT count(*) FROM changed), count(*), (SELECT name FROM page ORDER BY name DESC LIMIT 1) FROM page`, c
}
