// SPDX-License-Identifier: Apache-2.0

package journal

import (
	"context"
	"database/sql"
	"errors"
	"time"

	"github.com/longshore-go/longshore/host/dlq"
	"github.com/longshore-go/longshore/host/internal/stored"
)

// DeadLetterGroup counts the dead letters of one subscription whose errors differ only in
// numbers and IDs.
type DeadLetterGroup struct {
	ID           string    `json:"id"`
	Endpoint     string    `json:"endpoint"`
	Subscription string    `json:"subscription"`
	Pattern      string    `json:"pattern"` // the error, with * for each number or ID
	Example      string    `json:"example"` // the error of the newest letter
	Count        int       `json:"count"`
	First        time.Time `json:"first"`
	Last         time.Time `json:"last"` // no letter in the group is newer
}

// DeadLetterGroups groups the matching dead letters, largest group first. A subscription
// has at most 200 groups, and one more for all other errors. If f uses only Group, Endpoint
// and Subscription, the cost does not depend on the number of letters.
func (a *Admin) DeadLetterGroups(ctx context.Context, f DeadLetterFilter) (groups []DeadLetterGroup, err error) {
	where := f.groupCondition()
	counts := `SELECT id, size, last, (SELECT min(id) FROM letters WHERE group_id = g.id), (SELECT max(id) FROM letters WHERE group_id = g.id)
		FROM letter_groups g WHERE ` + where.String()
	if len(f.letterCondition().terms) > 0 {
		where = f.fullCondition()
		counts = "SELECT group_id, count(*), max(time), min(id), max(id) FROM letters WHERE " + where.String() + " GROUP BY group_id"
	}
	var g DeadLetterGroup
	var first, last int64
	err = a.readIfVersionAtLeast(ctx, deadLetterVersion, func() error {
		return a.db.eachRow(`WITH c (id, size, last, oldest, newest) AS MATERIALIZED (`+counts+`)
			SELECT g.id, endpoint, subscription, pattern, n.error, c.size, o.time, c.last FROM c CROSS JOIN letter_groups g ON g.id = c.id
			CROSS JOIN letters o ON o.id = oldest CROSS JOIN letters n ON n.id = newest ORDER BY c.size DESC, g.id`, where.args,
			[]any{&g.ID, &g.Endpoint, &g.Subscription, &g.Pattern, &g.Example, &g.Count, &first, &last},
			func() bool {
				g.First, g.Last = time.Unix(0, first).UTC(), time.Unix(0, last).UTC()
				groups = append(groups, g)
				return true
			})
	})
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
