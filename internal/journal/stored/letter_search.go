// SPDX-License-Identifier: Apache-2.0

package stored

import (
	"bytes"
	"cmp"
	"math"
	"slices"
	"strings"
	"time"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host/journaltype"
	"github.com/longshore-go/longshore/internal/text/redact"
)

// One step of a search covers at most this many letters or bytes, so that it takes a few milliseconds.
const (
	stepLetters = 2048
	stepBytes   = 4 << 20
)

// LetterSearch finds dead letters in short steps. Between them the database is free for other work,
// and the caller can cancel.
type LetterSearch struct {
	Low, High  int64 // the IDs that are left to search, inclusive
	Descending bool
	Text       string // the text to search for, from the filter

	// Span returns the lowest and highest ID, and the total size, of the next n letters that
	// an index yields for the filter. The IDs are 0 if there are none.
	Span func(n int) (low, high, size int64, err error)
	// Match visits the matching letters in a range of IDs, in order. It may also visit those
	// that have Text anywhere in their message or original column.
	Match func(low, high int64, visit func(*Hit)) error
}

// Hit is a letter that [LetterSearch].Match has found.
type Hit struct {
	ID    int64
	Group string
	Time  time.Time
	Error string
	// Message and Original are the raw columns. They are needed only if the search has a Text.
	Message, Original []byte
}

// has reports whether text is in a part of the letter that users can see. It skips the values of hidden
// headers, which users could otherwise guess byte by byte.
func (h *Hit) has(text string) bool {
	return strings.Contains(h.Error, text) || messageHas(h.Message, text) ||
		len(h.Original) > editTimeBytes && messageHas(h.Original[editTimeBytes:], text)
}

func messageHas(column []byte, text string) bool {
	c, _ := DecodeCopy(column) // a damaged message decodes as empty, and so does not match
	return bytes.Contains(c.Message.Payload, []byte(text)) || slices.ContainsFunc(c.Message.Headers, func(h core.Header) bool {
		return strings.Contains(h.Name, text) || bytes.Contains(h.Value, []byte(text)) && !redact.Header(h.Name)
	})
}

// Next returns the IDs of up to limit further matches, or none at the end.
func (s *LetterSearch) Next(limit int) (ids []int64, err error) {
	err = s.each(limit, func(h *Hit) { ids = append(ids, h.ID) })
	return ids, err
}

// each calls visit for up to limit further matches.
func (s *LetterSearch) each(limit int, visit func(*Hit)) error {
	for n := min(limit, stepLetters); limit > 0 && s.Low <= s.High; {
		low, high, size, err := s.Span(n)
		if err != nil || low == 0 {
			return err
		}
		if size > stepBytes && n > 1 {
			n /= 2
			continue
		}
		if err := s.Match(low, high, func(h *Hit) {
			if limit > 0 && h.has(s.Text) {
				visit(h)
				limit--
				if limit == 0 {
					low, high = h.ID, h.ID // the next call continues after this letter
				}
			}
		}); err != nil {
			return err
		}
		s.pass(low, high)
		if size <= stepBytes/2 {
			n = min(2*n, stepLetters)
		}
	}
	return nil
}

// pass advances the search past a range of IDs.
func (s *LetterSearch) pass(low, high int64) {
	if s.Descending {
		s.High = low - 1
	} else {
		s.Low = high + 1
	}
}

// ReadPage returns up to limit matches, or [PageBytes] of them. The callback read must return the letters
// that still exist, up to a total size.
func ReadPage(s *LetterSearch, limit int, read func(ids []int64, size int) ([]journaltype.DeadLetter, error)) (page []journaltype.DeadLetter, _ error) {
	for size := PageBytes; len(page) < limit && size > 0; {
		ids, err := s.Next(limit - len(page))
		if err != nil || len(ids) == 0 {
			return page, err
		}
		more, err := read(ids, size)
		if err != nil {
			return nil, err
		}
		for i := range more {
			size -= LetterSize(&more[i].Letter)
		}
		page = append(page, more...)
		if len(more) > 0 && len(more) < len(ids) {
			// read may have stopped early, at a damaged letter whose size is unknown here.
			id := ParseID(more[len(more)-1].ID)
			s.pass(id, id) // continue after the last letter read
		}
	}
	return page, nil
}

// SplitsGroups reports whether f can match only part of a group, which then needs a Recount.
func SplitsGroups(f journaltype.DeadLetterFilter) bool {
	return len(f.IDs) > 0 || f.MessageID+f.Error+f.Text != "" || !f.Since.IsZero() || !f.Until.IsZero()
}

// Recount recomputes the groups from the matching letters only, and returns the non-empty ones, largest
// first. The search must be ascending.
func (s *LetterSearch) Recount(groups []journaltype.DeadLetterGroup) ([]journaltype.DeadLetterGroup, error) {
	byID := make(map[string]*journaltype.DeadLetterGroup, len(groups))
	for i := range groups {
		groups[i].Count, byID[groups[i].ID] = 0, &groups[i]
	}
	if err := s.each(math.MaxInt, func(h *Hit) {
		if g := byID[h.Group]; g != nil {
			h.Time = h.Time.UTC()
			g.Count++
			if g.Count == 1 {
				g.First, g.Last = h.Time, h.Time
			}
			g.Example = h.Error
			if h.Time.After(g.Last) {
				g.Last = h.Time
			}
		}
	}); err != nil {
		return nil, err
	}
	slices.SortFunc(groups, func(a, b journaltype.DeadLetterGroup) int {
		return cmp.Or(b.Count-a.Count, cmp.Compare(ParseID(a.ID), ParseID(b.ID)))
	})
	return slices.DeleteFunc(groups, func(g journaltype.DeadLetterGroup) bool { return g.Count == 0 }), nil
}

// After makes the search start after the given ID, unless it is empty.
func (s *LetterSearch) After(id string) *LetterSearch {
	if !s.Descending {
		s.Low = max(s.Low, min(ParseID(id), s.High)+1)
	} else if id != "" {
		s.High = min(s.High, ParseID(id)-1)
	}
	return s
}
