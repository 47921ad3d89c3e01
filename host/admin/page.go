// SPDX-License-Identifier: Apache-2.0

package admin

import (
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"

	"github.com/longshore-go/longshore/internal/journal/queue"
	"github.com/longshore-go/longshore/internal/journal/stored"
)

const (
	defaultPageSize = 50
	maxPageSize     = 500
)

type page[T any] struct {
	Items     []T           `json:"items"`
	NextAfter string        `json:"next_after,omitempty"` // the cursor for the next page; empty on the last page
	LeftOut   []queue.Place `json:"left_out,omitempty"`   // places that were not listed, although they may hold matching items
}

// listQuery is the query string of a list request.
type listQuery struct {
	url.Values
	limit int
	after int // the cursor from the previous page; 0 for the first page
}

// parseListQuery parses a query string. It accepts the parameters "limit" and "after", and the given filters.
func parseListQuery(r *http.Request, filters ...string) (listQuery, error) {
	q, err := parseEntryQuery(r, filters...)
	if err == nil && q.after == 0 && q.Get("after") != "" {
		err = invalidAfter(q.Get("after"))
	}
	return q, err
}

// parseEntryQuery is like parseListQuery, but the "after" parameter may also be the ID of a named message.
func parseEntryQuery(r *http.Request, filters ...string) (listQuery, error) {
	q, err := parseCursorQuery(r, filters...)
	if text := q.Get("after"); err == nil && text != "" && stored.TableOf(text) != stored.Named {
		q.after, err = strconv.Atoi(text)
		if err != nil || q.after < 1 || text != strconv.Itoa(q.after) {
			return q, invalidAfter(text)
		}
	}
	return q, err
}

// parseCursorQuery is like parseListQuery, but the "after" parameter may be any string.
func parseCursorQuery(r *http.Request, filters ...string) (listQuery, error) {
	values, err := url.ParseQuery(r.URL.RawQuery)
	q := listQuery{Values: values, limit: defaultPageSize}
	if err != nil {
		return q, errorf(http.StatusBadRequest, "invalid query: %w; percent-encode its values", err)
	}
	known := append([]string{"limit", "after"}, filters...)
	for name := range values {
		if !slices.Contains(known, name) {
			return q, errorf(http.StatusBadRequest, "unknown parameter %q: use %s", name, strings.Join(known, ", "))
		}
	}
	if text := q.Get("limit"); text != "" {
		if q.limit, err = strconv.Atoi(text); err != nil || q.limit < 1 || q.limit > maxPageSize {
			return q, errorf(http.StatusBadRequest, "limit cannot be %q: use 1 to %d", text, maxPageSize)
		}
	}
	return q, nil
}

func invalidAfter(text string) error {
	return errorf(http.StatusBadRequest, "after cannot be %q: use next_after of the previous page", text)
}

// ids returns the comma-separated values of the ids parameter.
func (q listQuery) ids() []string {
	if q.Get("ids") == "" {
		return nil
	}
	return strings.Split(q.Get("ids"), ",")
}

// readPage reads one page from the journal. It then reads one more item to learn
// whether another page follows. A short page does not prove the end, because large
// messages end a page early.
func readPage[T any](q listQuery, list func(after string, limit int) ([]T, error), id func(T) string) (page[T], error) {
	items, err := list(q.Get("after"), q.limit)
	p := page[T]{Items: items}
	if err != nil || len(items) == 0 {
		return p, err
	}
	last := id(items[len(items)-1])
	more, err := list(last, 1)
	if len(more) > 0 {
		p.NextAfter = last
	}
	return p, err
}

// slicePage cuts one page out of a list that is already in memory.
func slicePage[T any](q listQuery, all []T) page[T] {
	rest := all[min(q.after, len(all)):]
	if len(rest) <= q.limit {
		return page[T]{Items: append([]T{}, rest...)}
	}
	return page[T]{Items: rest[:q.limit], NextAfter: strconv.Itoa(q.after + q.limit)}
}
