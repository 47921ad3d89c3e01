// SPDX-License-Identifier: Apache-2.0

package pgjournal

import (
	"cmp"
	"context"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host/dlq"
	"github.com/longshore-go/longshore/host/journal"
	"github.com/longshore-go/longshore/internal/client/pgclient"
	"github.com/longshore-go/longshore/internal/journal/stored"
)

func (a admin) DeadLetters(ctx context.Context, f journal.DeadLetterFilter, p journal.Page) ([]journal.DeadLetter, error) {
	if err := stored.CheckPage(p.After, p.Limit); err != nil {
		return nil, err
	}
	s, err := a.search(ctx, f, p.NewestFirst)
	if err != nil {
		return nil, err
	}
	order := "id"
	if p.NewestFirst {
		order += " DESC"
	}
	return stored.ReadPage(s.After(p.After), p.Limit, func(ids []int64, size int) (page []journal.DeadLetter, err error) {
		err = a.read(ctx, func() error {
			page, err = a.d.readLetters(ctx, new(condition).andIf(true, "id = ANY(?)", ids), order, len(ids), size)
			return err
		})
		return page, err
	})
}

func (a admin) DeadLetter(ctx context.Context, id string) (journal.DeadLetter, error) {
	page, err := a.DeadLetters(ctx, journal.DeadLetterFilter{IDs: []string{id}}, journal.Page{Limit: 1})
	return stored.First(page, err, a.notFound(id, stored.HintLetter))
}

func (a admin) DeadLetterGroups(ctx context.Context, f journal.DeadLetterFilter) (groups []journal.DeadLetterGroup, err error) {
	const end = " FROM longshore.letters WHERE group_id = g.id ORDER BY id + 0 "
	// A trigger sets the column last to the time of an import, which would make old failures look new.
	const last = "CASE WHEN (SELECT first_stored" + end + "DESC LIMIT 1) IS NULL THEN last " +
		"ELSE (SELECT max(" + letterTime + ") FROM longshore.letters WHERE group_id = g.id) END"
	var g journal.DeadLetterGroup
	c := a.d.newCondition().andIf(f.Group != "", "id = ?", stored.ParseID(f.Group))
	err = a.eachRow(ctx, "SELECT id, "+queueNamesSQL("g")+", pattern, (SELECT error"+end+"DESC LIMIT 1), size, (SELECT "+letterTime+end+"LIMIT 1), "+last+
		" FROM longshore.letter_groups g WHERE "+c.String()+" AND "+queueCondition(c, f.Endpoint, f.Subscription)+" ORDER BY size DESC, id", c,
		[]any{&g.ID, scanText(&g.Endpoint), scanText(&g.Subscription), scanText(&g.Pattern), scanText(&g.Example), &g.Count, a.d.scanTime(&g.First), a.d.scanTime(&g.Last)},
		func() {
			g.First, g.Last = g.First.UTC(), g.Last.UTC()
			groups = append(groups, g)
		})
	if err == nil && stored.SplitsGroups(f) {
		var s *stored.LetterSearch
		if s, err = a.search(ctx, f, false); err == nil {
			groups, err = s.Recount(groups)
		}
	}
	return groups, err
}

// changeLetters reads the matching letters page by page, and calls the function change once for each
// subscription in a page. It ignores letters stored after the call began.
func (a admin) changeLetters(ctx context.Context, f journal.DeadLetterFilter, change func(at core.Destination, ids []int64) error) error {
	s, err := a.search(ctx, f, false)
	if err != nil {
		return err
	}
	for {
		page, err := s.Next(stored.PageEntries)
		if err != nil || len(page) == 0 {
			return err
		}
		var id int64
		var at core.Destination
		var sources []core.Destination
		ids := make(map[core.Destination][]int64)
		c := new(condition).andIf(true, "id = ANY(?)", page)
		if err := a.eachRow(ctx, "SELECT id, "+queueNamesSQL("l")+" FROM longshore.letters l WHERE "+c.String()+" ORDER BY id", c, []any{&id, scanText(&at.Endpoint), scanText(&at.Name)}, func() {
			ids[at] = append(ids[at], id)
			if len(ids[at]) == 1 {
				sources = append(sources, at)
			}
		}); err != nil {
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
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), pgclient.ConnectTimeout)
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
