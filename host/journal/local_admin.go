// SPDX-License-Identifier: Apache-2.0

package journal

import (
	"context"
	"time"

	"github.com/longshore-go/longshore/host/localretry"
	"github.com/longshore-go/longshore/internal/journal/stored"
)

// SQL expressions for the state of a local entry. Their parameter is whether a host is
// running.
const (
	localClaimed = "(? AND id IN (SELECT value FROM local_claims, json_each(ids)))"
	localState   = "CASE WHEN " + localClaimed + " THEN 'running' WHEN damaged THEN 'parked' WHEN held THEN 'held' ELSE 'waiting' END"
)

// LocalStats describes each subscription that has local retries or held keys, sorted by
// endpoint and subscription.
func (a *Admin) LocalStats(ctx context.Context) (all []localretry.Stats, err error) {
	err = a.db.read(ctx, func() error {
		running, err := hostRunning(a.db.path)
		if err != nil {
			return err
		}
		var queue, id int64
		claimed := make(claims)
		if err := a.db.eachRow("SELECT queue, value FROM local_claims, json_each(ids) WHERE ?", []any{running}, []any{&queue, &id},
			func() bool { claimed.add(queue, []int64{id}); return true }); err != nil {
			return err
		}
		all, err = a.db.localStats(claimed, false)
		return err
	})
	return all, err
}

// HeldKeys returns up to limit held keys, those with the most held messages first. It uses
// only the Endpoint, Subscription and OrderKey of f. Its cost grows with the number of
// matching keys, but not with the messages behind them.
func (a *Admin) HeldKeys(ctx context.Context, f Filter, limit int) (keys []HeldKey, err error) {
	if err := stored.CheckPage("", limit); err != nil {
		return nil, err
	}
	var k HeldKey
	var due int64
	lines := lineCondition(f)
	err = a.db.read(ctx, func() error {
		return a.db.eachRow(`SELECT endpoint, subscription, l.key, l.held, coalesce(e.id, ''), coalesce(e.due, 0),
			coalesce((SELECT min(letter) FROM local_holds WHERE line = l.id), ''), `+awaitsColumns+`
			FROM local_lines l CROSS JOIN local_queues q ON q.id = l.queue
			LEFT JOIN local_entries e ON e.id = (SELECT min(id) FROM local_entries WHERE line = l.id) AND l.letters = 0
			WHERE l.id IN (SELECT id FROM local_lines WHERE `+lines.String()+` ORDER BY held DESC, id LIMIT ?)
			ORDER BY l.held DESC, l.id`, append(lines.args, limit),
			[]any{&k.Endpoint, &k.Subscription, &k.Key, &k.Held, &k.First, &due, &k.DeadLetter, &k.Awaits.Endpoint, &k.Awaits.Name},
			func() bool {
				k.Due = time.Time{}
				if k.First != "" {
					k.Due = time.Unix(0, due)
				}
				keys = append(keys, k)
				return true
			})
	})
	return keys, err
}

// scanLocal calls the function next for the first n matching local entries in ID order, until next
// returns false. Selecting the IDs first keeps SQLite from sorting the payloads.
func (d *database) scanLocal(where condition, n int, running bool, next func(Entry) bool) error {
	var (
		row  = Entry{Local: true}
		from subscriptionKey
		due  int64
		body []byte
	)
	return d.eachRow(`SELECT id, (SELECT endpoint FROM local_queues WHERE id = queue), (SELECT subscription FROM local_queues WHERE id = queue),
		due, coalesce(key, ''), `+orderKeySQL+", "+localState+", "+awaitsColumns+`, body FROM local_entries e
		WHERE id IN (SELECT id FROM local_entries WHERE `+where.String()+" ORDER BY id LIMIT ?) ORDER BY id",
		append(append([]any{running}, where.args...), n),
		[]any{&row.ID, &from.endpoint, &from.subscription, &due, &row.Key, &row.OrderKey, &row.State, &row.Awaits.Endpoint, &row.Awaits.Name, &body},
		func() bool {
			e := row
			e.Due = time.Unix(0, due)
			stored.ShowLocal(&e, from.endpoint, from.subscription, body)
			return next(e)
		})
}
