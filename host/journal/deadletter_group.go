// SPDX-License-Identifier: Apache-2.0

package journal

import (
	"context"
	"database/sql"
	"errors"
	"time"

	"github.com/longshore-go/longshore/host/dlq"
	"github.com/longshore-go/longshore/internal/journal/stored"
)

// DeadLetterGroups groups the matching dead letters, largest group first. A subscription
// has at most 200 groups, and one more for all other errors. If f uses only Group, Endpoint
// and Subscription, the cost does not depend on the number of letters.
func (a *Admin) DeadLetterGroups(ctx context.Context, f DeadLetterFilter) (groups []DeadLetterGroup, err error) {
	var (
		g           DeadLetterGroup
		first, last int64
	)
	where := groupCondition(f)
	err = a.db.read(ctx, func() error {
		const end = "FROM letters WHERE group_id = g.id ORDER BY id"
		return a.db.eachRow("SELECT id, endpoint, subscription, pattern, coalesce((SELECT error "+end+" DESC LIMIT 1), ''), size, "+
			"coalesce((SELECT "+letterTime+" "+end+" LIMIT 1), 0), last FROM letter_groups g WHERE "+where.String()+" ORDER BY size DESC, id", where.args,
			[]any{&g.ID, &g.Endpoint, &g.Subscription, &g.Pattern, &g.Example, &g.Count, &first, &last},
			func() bool {
				g.First, g.Last = time.Unix(0, first).UTC(), time.Unix(0, last).UTC()
				groups = append(groups, g)
				return true
			})
	})
	if err == nil && stored.SplitsGroups(f) {
		var s *stored.LetterSearch
		if s, err = a.search(ctx, f, false); err == nil {
			groups, err = s.Recount(groups)
		}
	}
	return groups, err
}

type groupKey struct{ endpoint, subscription, pattern string }

func groupKeyOf(l *dlq.Letter) groupKey {
	return groupKey{l.Endpoint, l.Subscription, stored.Pattern(l.Error)}
}

// groupID finds or creates a group.
func (d *database) groupID(k groupKey) (id int64, err error) {
	args := []any{k.endpoint, k.subscription, k.pattern}
	err = d.queryRow("SELECT id FROM letter_groups WHERE endpoint = ? AND subscription = ? AND pattern = ?", args, &id)
	if !errors.Is(err, sql.ErrNoRows) {
		return id, err
	}
	var n int
	if err := d.queryRow("SELECT count(*) FROM letter_groups WHERE endpoint = ? AND subscription = ?", args[:2], &n); err != nil {
		return 0, err
	}
	if n >= stored.MaxGroups && k.pattern != stored.OtherErrors {
		return d.groupID(groupKey{k.endpoint, k.subscription, stored.OtherErrors})
	}
	err = d.queryRow("INSERT INTO letter_groups (endpoint, subscription, pattern) VALUES (?, ?, ?) RETURNING id", args, &id)
	return id, err
}
