// SPDX-License-Identifier: Apache-2.0

package stored

import "math"

// Search filters a paged list by something that the database cannot check.
type Search[T any] struct {
	List  func(after string, limit int) ([]T, error)
	Check func(T) (id string, matches bool)
}

// Page returns up to limit matches that follow the ID after. They come from one page of the
// list, which bounds their size, so only an empty result marks the end.
func (s Search[T]) Page(after string, limit int) (found []T, err error) {
	for len(found) == 0 {
		page, err := s.List(after, PageEntries)
		if err != nil || len(page) == 0 {
			return nil, err
		}
		for _, e := range page {
			var matches bool
			after, matches = s.Check(e)
			if matches && len(found) < limit {
				found = append(found, e)
			}
		}
	}
	return found, nil
}

// IDs returns the IDs of all matches.
func (s Search[T]) IDs() (ids []string, err error) {
	for after := ""; ; {
		page, err := s.Page(after, math.MaxInt)
		if err != nil || len(page) == 0 {
			return ids, err
		}
		for _, e := range page {
			after, _ = s.Check(e)
			ids = append(ids, after)
		}
	}
}
