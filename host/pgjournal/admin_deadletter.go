// SPDX-License-Identifier: Apache-2.0

package pgjournal

import (
	"cmp"
	"context"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host/dlq"
	"github.com/longshore-go/longshore/host/internal/stored"
	"github.com/longshore-go/longshore/host/journal"
)

// letterCondition returns a condition on the letters table, and the column to sort by.
func (a admin) letterCondition(f journal.DeadLetterFilter) (c *condition, order string) {
	c = a.d.newCondition("service = $1").
		andIf(len(f.IDs) > 0, "id = ANY(?)", stored.ParseIDs(f.IDs)).
		andIf(f.Group != "", "group_id = ?", stored.ParseID(f.Group)).
		andIf(f.MessageID != "", "message_id = ?", []byte(f.MessageID)).
		andIf(f.Error != "", "position(? IN error) > 0", []byte(f.Error)).
		andIf(!f.Since.IsZero(), "time >= ?", a.d.toDBNanos(f.Since)).
		andIf(!f.Until.IsZero(), "time < ?", a.d.toDBNanos(f.Until))
	if f.Endpoint != "" || f.Subscription != "" {
		c.terms = append(c.terms, queueCondition(c, f.Endpoint, f.Subscription))
	}
	return c, idSortKey(f.Group != "" && len(f.IDs) == 0)
}

func (a admin) DeadLetters(ctx context.Context, f journal.DeadLetterFilter, p journal.Page) (page []journal.DeadLetter, err error) {
	if err := stored.CheckPage(p.After, p.Limit); err != nil {
		return nil, err
	}
	c, order := a.letterCondition(f)
	after := order + " > ?"
	if p.NewestFirst {
		after, order = order+" < ?", order+" DESC"
	}
	c.andIf(p.After != "", after, stored.ParseID(p.After))
	err = a.read(ctx, func() error { page, err = a.d.readLetters(ctx, c, order, p.Limit, stored.PageBytes); return err })
	return page, err
}

func (a admin) DeadLetter(ctx context.Context, id string) (journal.DeadLetter, error) {
	page, err := a.DeadLetters(ctx, journal.DeadLetterFilter{IDs: []string{id}}, journal.Page{Limit: 1})
	return stored.First(page, err, a.notFound(id, stored.HintLetter))
}

func (a admin) DeadLetterGroups(ctx context.Context, f journal.DeadLetterFilter) (groups []journal.DeadLetterGroup, err error) {
	c, _ := a.letterCondition(f)
	counts := "SELECT group_id, min(queue), count(*), max(time), min(id), max(id) FROM longshore.letters WHERE " + c.String() + " GROUP BY 1"
	if len(f.IDs) == 0 && f.MessageID == "" && f.Error == "" && f.Since.IsZero() && f.Until.IsZero() { // without these filters, use the counts that the groups store
		const end = "(SELECT id FROM longshore.letters WHERE group_id = g.id ORDER BY id + 0 "
		c = a.d.newCondition().andIf(f.Group != "", "id = ?", stored.ParseID(f.Group))
		counts = "SELECT id, queue, size, last, " + end + "LIMIT 1), " + end + "DESC LIMIT 1) FROM longshore.letter_groups g WHERE " +
			c.String() + " AND " + queueCondition(c, f.Endpoint, f.Subscription)
	}
	var g journal.DeadLetterGroup
	err = a.eachRow(ctx, `WITH c (id, queue, size, last, oldest, newest) AS MATERIALIZED (`+counts+`)
		SELECT id, `+queueNamesSQL("c")+`, (SELECT pattern FROM longshore.letter_groups WHERE id = c.id), (SELECT error FROM longshore.letters WHERE id = newest),
		size, (SELECT time FROM longshore.letters WHERE id = oldest), last FROM c ORDER BY size DESC, id`, c,
		[]any{&g.ID, scanText(&g.Endpoint), scanText(&g.Subscription), scanText(&g.Pattern), scanText(&g.Example), &g.Count, a.d.scanTime(&g.First), a.d.scanTime(&g.Last)},
		func() {
			g.First, g.Last = g.First.UTC(), g.Last.UTC()
			groups = append(groups, g)
		})
	return groups, err
}

// changeLetters calls change for each subscription in each page of matching letters, except those
// stored after the call began.
func (a admin) changeLetters(ctx context.Context, f journal.DeadLetterFilter, change func(at core.Destination, ids []int64) error) error {
	var after, last int64
	if err := a.eachRow(ctx, "SELECT coalesce(max(id), 0) FROM longshore.letters", new(condition), []any{&last}, func() {}); err != nil {
		return err
	}
	for {
		var at core.Destination
		var sources []core.Destination
		ids := make(map[core.Destination][]int64)
		c, order := a.letterCondition(f)
		c.andIf(true, order+" > ?", after).andIf(true, order+" <= ?", last)
		query := "SELECT id, " + queueNamesSQL("l") + " FROM longshore.letters l WHERE " + c.String() + " ORDER BY " + order + " LIMIT " + c.arg(stored.PageEntries)
		if err := a.eachRow(ctx, query, c, []any{&after, scanText(&at.Endpoint), scanText(&at.Name)}, func() {
			if ids[at] = append(ids[at], after); len(ids[at]) == 1 {
				sources = append(sources, at)
			}
		}); err != nil || len(sources) == 0 {
			return err
		}
		for _, at := range sources {
			if err := change(at, ids[at]); err != nil {
				return err
			}
		}
	}
}

func (a admin) DeleteDeadLetters(ctx context.Context, f journal.DeadLetterFilter) (total int, err error) {
	err = a.changeLetters(ctx, f, func(_ core.Destination, ids []int64) error {
		n, err := a.j.deleteLetters(ctx, "$1", ids)
		total += n
		return err
	})
	return total, err
}

func (a admin) RequestReplay(ctx context.Context, f journal.DeadLetterFilter, o dlq.ReplayOptions) ([]dlq.Replay, error) {
	if err := stored.CheckReplay(&o); err != nil {
		return nil, err
	}
	created := make(map[core.Destination]string)
	err := a.changeLetters(ctx, f, func(at core.Destination, ids []int64) error {
		r := dlq.Replay{ID: created[at], Endpoint: at.Endpoint, Subscription: at.Name, Requested: time.Now(), ReplayOptions: o}
		err := a.j.writeUnfenced(ctx, func(b *pgx.Batch) { a.d.addToReplay(b, &r, "id = ANY($2)", ids) })
		created[at] = r.ID
		return err
	})
	var ids []int64
	for _, id := range created {
		ids = append(ids, stored.ParseID(id))
	}
	// Read the replays even if ctx is done, so that the caller learns which ones
	// started before an error.
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), connectTimeout)
	defer cancel()
	replays, readErr := a.d.readReplays(ctx, "id = ANY($2) ORDER BY id", ids)
	return replays, cmp.Or(err, a.d.wrapError(readErr))
}

func (a admin) Replays(ctx context.Context, limit int) (all []dlq.Replay, err error) {
	if err := stored.CheckPage("", limit); err != nil {
		return nil, err
	}
	err = a.read(ctx, func() error {
		all, err = a.d.readReplays(ctx, "TRUE ORDER BY state <> 'running', id DESC LIMIT $2", limit)
		return err
	})
	return all, err
}

func (a admin) Replay(ctx context.Context, id string) (dlq.Replay, error) {
	replays, err := a.d.readReplays(ctx, "id = $2", stored.ParseID(id))
	return stored.First(replays, a.d.wrapError(err), a.notFound(id, stored.HintReplay))
}

func (a admin) CancelReplay(ctx context.Context, id string) error {
	if _, err := a.Replay(ctx, id); err != nil {
		return err
	}
	return a.j.writeUnfenced(ctx, func(b *pgx.Batch) {
		b.Queue(endReplay, a.d.service, stored.ParseID(id), string(dlq.ReplayCancelled), []byte{})
	})
}
