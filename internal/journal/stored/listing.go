// SPDX-License-Identifier: Apache-2.0

package stored

import (
	"context"

	"github.com/longshore-go/longshore/host/journaltype"
)

// Listing joins the two parts of a journal's list: the entries whose IDs are numbers, and then
// the named messages.
type Listing struct {
	// Numbered and Named return a page of matches that follow an ID or a name. They ignore MessageID.
	Numbered func(ctx context.Context, s Selection, after int64, limit int) ([]journaltype.Entry, error)
	Named    func(ctx context.Context, s Selection, after string, limit int) ([]journaltype.Entry, error)
}

// Page implements journaltype.Inspector's List.
func (l Listing) Page(ctx context.Context, f journaltype.Filter, after string, limit int) ([]journaltype.Entry, error) {
	s, err := Select(f)
	if err != nil {
		return nil, err
	}
	number := after
	if TableOf(after) == Named {
		number = ""
	}
	if err := CheckPage(number, limit); err != nil {
		return nil, err
	}
	if s.MessageID != "" {
		return l.search(ctx, s, after, limit)
	}
	return l.read(ctx, s, after, limit)
}

// Resolve is like Select, but replaces the MessageID of f with the IDs of the entries that match it.
func (l Listing) Resolve(ctx context.Context, f journaltype.Filter) (Selection, error) {
	s, err := Select(f)
	if err != nil || s.MessageID == "" {
		return s, err
	}
	var ids []string
	for after := ""; ; {
		page, err := l.search(ctx, s, after, PageEntries)
		if err != nil || len(page) == 0 {
			s.MessageID = ""
			return s.only(ids), err
		}
		for i := range page {
			after = page[i].ID
			ids = append(ids, after)
		}
	}
}

// search returns up to limit entries with the MessageID of s. It scans all entries that match the rest
// of s, because storing message IDs would slow down every write. It stops at the first page with a match,
// which limits the size of the result. Only an empty result marks the end.
func (l Listing) search(ctx context.Context, s Selection, after string, limit int) (found []journaltype.Entry, _ error) {
	for len(found) == 0 {
		page, err := l.read(ctx, s, after, PageEntries)
		if err != nil || len(page) == 0 {
			return nil, err
		}
		for _, e := range page {
			after = e.ID
			if len(found) < limit && e.Err == nil && e.Copy.Message.ID() == s.MessageID {
				found = append(found, e)
			}
		}
	}
	return found, nil
}

func (l Listing) read(ctx context.Context, s Selection, after string, limit int) (page []journaltype.Entry, err error) {
	if s.Numbered() && TableOf(after) != Named {
		if page, err = l.Numbered(ctx, s, ParseID(after), limit); err != nil {
			return nil, err
		}
	}
	if !s.Named || len(page) == limit {
		return page, nil
	}
	if len(page) > 0 { // the page may have ended at its byte limit, before the last numbered entry
		if more, err := l.Numbered(ctx, s, ParseID(page[len(page)-1].ID), 1); err != nil || len(more) > 0 {
			return page, err
		}
	}
	named, err := l.Named(ctx, s, NameOf(after), limit-len(page))
	return append(page, named...), err
}
