// SPDX-License-Identifier: Apache-2.0

package journal

import (
	"context"
	"slices"
	"time"

	"github.com/longshore-go/longshore/internal/journal/stored"
)

// namedCondition returns s as a SQL condition on the scheduled table. It also requires name > after.
func namedCondition(s stored.Selection, after string) (c condition) {
	c.andIf(after != "", "name > ?", []byte(after))
	c.andIf(len(s.Names) > 0, "name IN (SELECT unhex(value) FROM json_each(?))", hexList(s.Names))
	c.andIf(s.Endpoint != "", "+endpoint = ?", s.Endpoint) // the + disables the index, so that SQLite reads in name order
	return c
}

func (a *Admin) listNamed(ctx context.Context, s stored.Selection, after string, limit int) (page []Entry, err error) {
	var (
		name, endpoint string
		due            int64
		message        []byte
		size           int
	)
	where := namedCondition(s, after)
	err = a.db.read(ctx, func() error {
		return a.db.eachRow("SELECT name, endpoint, due, message FROM scheduled WHERE "+where.String()+" ORDER BY name", where.args,
			[]any{&name, &endpoint, &due, &message}, func() bool {
				e := stored.ShowNamed(name, endpoint, time.Unix(0, due), message)
				page, size = append(page, e), size+len(message)
				return len(page) < limit && size < stored.PageBytes
			})
	})
	return page, err
}

// changeNamed changes the matching named messages, page by page.
func (a *Admin) changeNamed(ctx context.Context, w *database, s stored.Selection, change statement) (total int, err error) {
	for after := ""; ; {
		page := s
		if page.Names, err = a.findNames(ctx, s, after); err != nil || len(page.Names) == 0 {
			return total, err
		}
		var changed int64
		where := namedCondition(page, "")
		if err := w.write(ctx, synced, func() (err error) {
			changed, err = w.exec(change.sql+" WHERE "+where.String(), slices.Concat(change.args, where.args)...)
			return err
		}); err != nil {
			return total, err
		}
		total += int(changed)
		after = page.Names[len(page.Names)-1]
	}
}

// findNames returns the next page of matching names.
func (a *Admin) findNames(ctx context.Context, s stored.Selection, after string) (names []string, err error) {
	var name string
	var size, total int64
	where := namedCondition(s, after)
	err = a.db.read(ctx, func() error {
		return a.db.eachRow("SELECT name, length(message) FROM scheduled WHERE "+where.String()+" ORDER BY name", where.args, []any{&name, &size}, func() bool {
			names, total = append(names, name), total+size
			return len(names) < stored.PageEntries && total < stored.PageBytes
		})
	})
	return names, err
}
