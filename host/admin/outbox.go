// SPDX-License-Identifier: Apache-2.0

package admin

import (
	"errors"
	"io/fs"
	"net/http"
	"strings"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/internal/outboxadmin"
	"github.com/longshore-go/longshore/internal/outboxid"
)

// outboxAPI serves the part of the retry routes that is about outbox messages.
type outboxAPI struct {
	outbox outboxadmin.Admin // nil if the journal has none
	audit  auditLog
}

func (a outboxAPI) register(mux router) {
	if a.outbox != nil {
		mux.Handle("GET /retries/outbox", jsonHandler(a.list))
		mux.Handle("POST /retries/{id}/park", a.audit.wrap("park-outbox", a.park))
		mux.Handle("POST /retries/{id}/move", a.audit.wrap("move-outbox", a.move))
	}
}

// has reports whether a request's ID is meant for the outbox.
func (a outboxAPI) has(r *http.Request) bool {
	return a.outbox != nil && strings.HasPrefix(r.PathValue("id"), outboxid.Prefix)
}

func (a outboxAPI) list(r *http.Request) (any, error) {
	q, err := parseListQuery(r, "endpoint", "destination")
	if err != nil {
		return nil, err
	}
	// The cursor of a list is a number, so it lacks the prefix.
	return readPage(q, func(after string, limit int) ([]retry, error) {
		f := outboxadmin.Filter{Endpoint: q.Get("endpoint"), Destination: q.Get("destination")}
		f.AfterID, _ = outboxid.Parse(outboxid.Prefix + after)
		entries, err := a.outbox.ListOutbox(r.Context(), f, limit)
		return mapSlice(entries, newRetry), err
	}, func(r retry) string { return strings.TrimPrefix(r.ID, outboxid.Prefix) })
}

func (a outboxAPI) park(r *http.Request) (any, []any, error) {
	if _, err := outboxFilter(r); err != nil {
		return nil, nil, err
	}
	retryID, err := a.outbox.ParkOutbox(r.Context(), r.PathValue("id"))
	return map[string]any{"changed": 1, "retry": retryID}, []any{"id", r.PathValue("id"), "retry", retryID}, err
}

func (a outboxAPI) move(r *http.Request) (any, []any, error) {
	var body struct {
		To         string `json:"to"`
		ToEndpoint string `json:"to_endpoint"`
	}
	if err := readJSON(r, &body); err != nil {
		return nil, nil, err
	}
	if body.To == "" && body.ToEndpoint == "" {
		return nil, nil, errorf(http.StatusBadRequest, "the new name is missing: add to or to_endpoint")
	}
	result, attrs, err := changeOutbox(r, func(f outboxadmin.Filter) (int, error) {
		return a.outbox.MoveOutbox(r.Context(), f, core.Destination{Endpoint: body.ToEndpoint, Name: body.To})
	})
	return result, append(attrs, "to", body.To, "to_endpoint", body.ToEndpoint), err
}

func (a outboxAPI) cancel(r *http.Request) (any, []any, error) {
	return changeOutbox(r, func(f outboxadmin.Filter) (int, error) { return a.outbox.DeleteOutbox(r.Context(), f) })
}

func changeOutbox(r *http.Request, change func(outboxadmin.Filter) (int, error)) (any, []any, error) {
	f, err := outboxFilter(r)
	if err != nil {
		return nil, nil, err
	}
	changed, err := change(f)
	switch {
	case errors.Is(err, fs.ErrInvalid):
		err = statusError{err, http.StatusBadRequest}
	case err == nil && changed == 0:
		err = errorf(http.StatusNotFound, "no outbox message %q: it may have been published, parked or cancelled", r.PathValue("id"))
	}
	return map[string]int{"changed": changed}, []any{"id", r.PathValue("id")}, err
}

// outboxFilter selects the message with the request's ID.
func outboxFilter(r *http.Request) (outboxadmin.Filter, error) {
	row, ok := outboxid.Parse(r.PathValue("id"))
	if !ok {
		return outboxadmin.Filter{}, errorf(http.StatusBadRequest, "%q is not the ID of an outbox message: use one from /retries/outbox, such as outbox-17", r.PathValue("id"))
	}
	return outboxadmin.Filter{Rows: []int64{row}}, nil
}
