// SPDX-License-Identifier: Apache-2.0

package admin

import (
	"errors"
	"io/fs"
	"net/http"
	"time"

	"github.com/longshore-go/longshore/host/dlq"
	"github.com/longshore-go/longshore/host/journal"
)

// deadLetterAPI serves the dead-letter store and its replays.
type deadLetterAPI struct{ journal journal.Inspector }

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
	dlq.Details
	content
}

// summarize converts a dead letter for a list. It omits the history, the stack, the
// headers and most of the payload.
func summarize(l journal.DeadLetter) deadLetter {
	d := deadLetter{
		ID: l.ID, MessageID: l.MessageID, Group: l.Group, Endpoint: l.Endpoint, Subscription: l.Subscription,
		Name: l.Message.Name, Time: l.Time.UTC(), Error: l.Error, Replay: l.Replay, Details: l.Details, content: preview(l.Message),
	}
	d.History, d.Stack = nil, ""
	if l.Err != nil {
		d.Error = l.Err.Error()
	}
	return d
}

// selection names the dead letters to replay or delete.
type selection struct {
	IDs   []string  `json:"ids"`
	Group string    `json:"group"`
	All   bool      `json:"all"`
	Until time.Time `json:"until"` // inclusive; pass a group's "last" time to exclude letters stored later
}

func (s selection) filter() (journal.DeadLetterFilter, error) {
	f := journal.DeadLetterFilter{IDs: s.IDs, Group: s.Group}
	if !s.Until.IsZero() {
		f.Until = s.Until.Add(time.Nanosecond)
	}
	if named := len(s.IDs) > 0 || s.Group != ""; named == s.All {
		return f, errorf(http.StatusBadRequest, `invalid selection: set "ids" or "group", or else "all": true`)
	}
	return f, nil
}

func (a deadLetterAPI) register(mux *http.ServeMux) {
	mux.Handle("GET /dead-letters", jsonHandler(a.list))
	mux.Handle("GET /dead-letters/groups", jsonHandler(a.groups))
	mux.Handle("GET /dead-letters/{id}", jsonHandler(a.show))
	mux.Handle("POST /dead-letters/delete", jsonHandler(a.delete))
	mux.Handle("GET /replays", jsonHandler(a.replays))
	mux.Handle("POST /replays", jsonHandler(a.replay))
	mux.Handle("POST /replays/{id}/cancel", jsonHandler(a.cancelReplay))
}

func parseDeadLetterQuery(r *http.Request) (listQuery, journal.DeadLetterFilter, error) {
	q, err := parseListQuery(r, "group", "endpoint", "subscription")
	return q, journal.DeadLetterFilter{Group: q.Get("group"), Endpoint: q.Get("endpoint"), Subscription: q.Get("subscription")}, err
}

func (a deadLetterAPI) list(r *http.Request) (any, error) {
	q, filter, err := parseDeadLetterQuery(r)
	if err != nil {
		return nil, err
	}
	return readPage(q, func(after string, limit int) ([]deadLetter, error) {
		letters, err := a.journal.DeadLetters(r.Context(), filter, journal.Page{After: after, Limit: limit})
		return mapSlice(letters, summarize), err
	}, func(l deadLetter) string { return l.ID })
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
		Total int `json:"total"` // dead letters in all matching groups
	}{slicePage(q, groups), total}, err
}

func (a deadLetterAPI) show(r *http.Request) (any, error) {
	l, err := a.journal.DeadLetter(r.Context(), r.PathValue("id"))
	if err != nil {
		return nil, err
	}
	d := summarize(l)
	d.Details, d.content = l.Details, newContent(l.Message)
	return d, nil
}

func (a deadLetterAPI) delete(r *http.Request) (any, error) {
	var s selection
	if err := readJSON(r, &s); err != nil {
		return nil, err
	}
	filter, err := s.filter()
	if err != nil {
		return nil, err
	}
	n, err := a.journal.DeleteDeadLetters(r.Context(), filter)
	return map[string]int{"deleted": n}, err
}

func (a deadLetterAPI) replay(r *http.Request) (any, error) {
	var request struct {
		selection
		dlq.ReplayOptions
	}
	if err := readJSON(r, &request); err != nil {
		return nil, err
	}
	filter, err := request.filter()
	if err != nil {
		return nil, err
	}
	replays, err := a.journal.RequestReplay(r.Context(), filter, request.ReplayOptions)
	switch {
	case errors.Is(err, fs.ErrInvalid):
		err = statusError{err, http.StatusBadRequest}
	case err == nil && len(replays) == 0:
		err = errorf(http.StatusConflict, "nothing to replay: the selected dead letters are gone or are already being replayed")
	}
	return page[dlq.Replay]{Items: replays}, err
}

func (a deadLetterAPI) replays(r *http.Request) (any, error) {
	q, err := parseListQuery(r)
	if err != nil {
		return nil, err
	}
	replays, err := a.journal.Replays(r.Context(), maxPageSize)
	return slicePage(q, replays), err
}

func (a deadLetterAPI) cancelReplay(r *http.Request) (any, error) {
	if err := a.journal.CancelReplay(r.Context(), r.PathValue("id")); err != nil {
		return nil, err
	}
	return a.journal.Replay(r.Context(), r.PathValue("id"))
}
