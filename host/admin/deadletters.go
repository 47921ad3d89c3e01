// SPDX-License-Identifier: Apache-2.0

package admin

import (
	"context"
	"net/http"
	"time"

	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/host/dlq"
	"github.com/longshore-go/longshore/host/journal"
	"github.com/longshore-go/longshore/internal/app/letterfile"
	"github.com/longshore-go/longshore/internal/journal/operator"
	"github.com/longshore-go/longshore/internal/journal/stored"
)

// deadLetterAPI serves the dead-letter store and its replays.
type deadLetterAPI struct {
	journal *operator.Journal
	host    *host.Host
	audit   auditLog
}

type deadLetter struct {
	ID           string    `json:"id"`
	MessageID    string    `json:"message_id"`
	Group        string    `json:"group"`
	Endpoint     string    `json:"endpoint"`
	Subscription string    `json:"subscription"`
	Name         string    `json:"name"`
	Time         time.Time `json:"time"`
	Error        string    `json:"error"`
	Replay       string    `json:"replay,omitempty"`
	Original     *content  `json:"original,omitempty"`
	Key          excerpt   `json:"key,omitzero"`
	HeldKey      excerpt   `json:"held_key,omitzero"`
	Held         int       `json:"held,omitempty"` // the number of messages that are blocked behind this letter on HeldKey
	dlq.Details
	content
}

// summarize converts a dead letter for a list. It omits the history, the stack, the
// headers and most of the payload.
func summarize(l journal.DeadLetter) deadLetter {
	d := deadLetter{
		ID: l.ID, MessageID: l.MessageID, Group: l.Group, Endpoint: l.Endpoint, Subscription: l.Subscription,
		Name: l.Message.Name, Time: l.Time.UTC(), Error: stored.FromLetter(&l).LatestError(), Replay: l.Replay, Details: l.Details, content: preview(l.Message),
	}
	d.History, d.Stack = nil, ""
	if key, ok := l.Message.Headers.Get(letterfile.KeyHeader); ok {
		d.Key = newExcerpt(key, headerBytes)
	} else if len(l.OrderKey) > 0 {
		d.Key = newExcerpt(l.OrderKey, headerBytes)
	}
	if l.HeldKey != "" {
		d.HeldKey, d.Held = newExcerpt([]byte(l.HeldKey), headerBytes), l.Held
	}
	return d
}

// selection names the dead letters to replay, delete or export.
type selection struct {
	IDs   []string  `json:"ids"`
	Group string    `json:"group"`
	All   bool      `json:"all"`
	Until time.Time `json:"until"` // inclusive; pass a group's "last" time to exclude letters stored later

	// Like Until, these narrow the selection.
	Endpoint     string `json:"endpoint"`
	Subscription string `json:"subscription"`
}

// read decodes the request's JSON into body, and returns s as a filter. body must be s or a struct that contains s.
func (s *selection) read(r *http.Request, body any) (journal.DeadLetterFilter, error) {
	if err := readJSON(r, body); err != nil {
		return journal.DeadLetterFilter{}, err
	}
	f := journal.DeadLetterFilter{IDs: s.IDs, Group: s.Group, Endpoint: s.Endpoint, Subscription: s.Subscription}
	if !s.Until.IsZero() {
		f.Until = s.Until.Add(time.Nanosecond)
	}
	if named := len(s.IDs) > 0 || s.Group != ""; named == s.All {
		return f, errorf(http.StatusBadRequest, `invalid selection: set "ids" or "group", or else "all": true`)
	}
	return f, nil
}

// attrs returns the selection as log attributes, followed by the extra attributes given.
func (s *selection) attrs(more ...any) (attrs []any) {
	if s.All {
		attrs = append(attrs, "all", true)
	}
	if len(s.IDs) > 0 {
		attrs = append(attrs, "ids", s.IDs)
	}
	if s.Group != "" {
		attrs = append(attrs, "group", s.Group)
	}
	if s.Endpoint != "" {
		attrs = append(attrs, "endpoint", s.Endpoint)
	}
	if s.Subscription != "" {
		attrs = append(attrs, "subscription", s.Subscription)
	}
	if !s.Until.IsZero() {
		attrs = append(attrs, "until", s.Until)
	}
	return append(attrs, more...)
}

func (a deadLetterAPI) register(mux router) {
	mux.Handle("GET /dead-letters", jsonHandler(a.list))
	mux.Handle("GET /dead-letters/groups", jsonHandler(a.groups))
	mux.Handle("GET /dead-letters/{id}", jsonHandler(a.show))
	mux.Handle("POST /dead-letters/delete", a.audit.wrap("delete", a.delete))
	mux.Handle("POST /dead-letters/export", http.HandlerFunc(a.export))
	mux.Handle("GET /replays", jsonHandler(a.replays))
	mux.Handle("POST /replays", a.audit.wrap("replay", a.replay))
	mux.Handle("POST /replays/{id}/cancel", a.audit.wrap("cancel-replay", a.cancelReplay))
	if a.journal.Editor != nil {
		mux.Handle("POST /dead-letters/{id}/edit", a.audit.wrap("edit", a.edit))
		mux.Handle("POST /dead-letters/import", http.HandlerFunc(a.importLetters))
	}
}

func parseDeadLetterQuery(r *http.Request, more ...string) (listQuery, journal.DeadLetterFilter, error) {
	q, err := parseListQuery(r, append([]string{"group", "endpoint", "subscription"}, more...)...)
	return q, journal.DeadLetterFilter{
		Group: q.Get("group"), Endpoint: q.Get("endpoint"), Subscription: q.Get("subscription"),
		IDs: q.ids(), MessageID: q.Get("message_id"), Error: q.Get("error"), Text: q.Get("text"),
	}, err
}

func (a deadLetterAPI) list(r *http.Request) (any, error) {
	q, filter, err := parseDeadLetterQuery(r, "ids", "message_id", "error", "text")
	if err != nil {
		return nil, err
	}
	if filter.MessageID != "" || filter.Error != "" || filter.Text != "" {
		return a.search(r.Context(), q, filter)
	}
	return readPage(q, func(after string, limit int) ([]deadLetter, error) {
		letters, err := a.journal.DeadLetters(r.Context(), filter, journal.Page{After: after, Limit: limit})
		return mapSlice(letters, summarize), err
	}, func(l deadLetter) string { return l.ID })
}

// search returns a page of matches, newest first. Unlike readPage, it does not read again to see whether
// another page follows, because that could scan the whole store again.
func (a deadLetterAPI) search(ctx context.Context, q listQuery, f journal.DeadLetterFilter) (page[deadLetter], error) {
	letters, err := a.journal.DeadLetters(ctx, f, journal.Page{After: q.Get("after"), Limit: q.limit + 1, NewestFirst: true})
	p, size := page[deadLetter]{Items: mapSlice(letters[:min(len(letters), q.limit)], summarize)}, 0
	for _, l := range letters {
		size += stored.LetterSize(&l.Letter)
	}
	// Large messages end a page early. Half the byte limit leaves a margin, because PostgreSQL counts their stored size.
	if len(letters) > q.limit || size >= stored.PageBytes/2 {
		p.NextAfter = p.Items[len(p.Items)-1].ID
	}
	return p, err
}

func (a deadLetterAPI) groups(r *http.Request) (any, error) {
	q, filter, err := parseDeadLetterQuery(r)
	if err != nil {
		return nil, err
	}
	groups, err := a.journal.DeadLetterGroups(r.Context(), filter)
	total := 0
	for _, g := range groups {
		total += g.Count
	}
	return struct {
		page[journal.DeadLetterGroup]
		Total int `json:"total"` // the number of dead letters in all matching groups
	}{slicePage(q, groups), total}, err
}

func (a deadLetterAPI) show(r *http.Request) (any, error) {
	l, err := a.journal.DeadLetter(r.Context(), r.PathValue("id"))
	if err != nil {
		return nil, err
	}
	d := summarize(l)
	d.Details, d.content = l.Details, newContent(l.Message)
	if l.Original != nil {
		d.Original = new(newContent(*l.Original))
	}
	return d, nil
}

func (a deadLetterAPI) delete(r *http.Request) (any, []any, error) {
	var s selection
	filter, err := s.read(r, &s)
	if err != nil {
		return nil, nil, err
	}
	n, err := a.journal.DeleteDeadLetters(r.Context(), filter)
	return map[string]int{"deleted": n}, s.attrs("count", n), err
}
