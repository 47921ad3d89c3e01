// SPDX-License-Identifier: Apache-2.0

package admin

import (
	"context"
	"net/http"

	"github.com/longshore-go/longshore/host/journal"
	"github.com/longshore-go/longshore/internal/journal/operator"
)

// scheduledAPI serves the scheduled messages. Their IDs are never part of a path, because a name
// can hold slashes and dots, which proxies decode and resolve.
type scheduledAPI struct {
	journal *operator.Journal
	audit   auditLog
}

func (a scheduledAPI) register(mux router) {
	mux.Handle("GET /scheduled", jsonHandler(a.list))
	mux.Handle("GET /scheduled/show", jsonHandler(a.show))
	mux.Handle("POST /scheduled/send-now", a.audit.wrap("send-now", changeScheduled(a.journal.RunNow)))
	mux.Handle("POST /scheduled/cancel", a.audit.wrap("cancel-scheduled", changeScheduled(a.journal.Cancel)))
}

func (a scheduledAPI) list(r *http.Request) (any, error) {
	q, err := parseEntryQuery(r, "endpoint", "message_id", "id")
	if err != nil {
		return nil, err
	}
	filter := q.entryFilter()
	filter.State, filter.IDs = journal.StateScheduled, q.Values["id"]
	return listEntries(r.Context(), a.journal, q, filter)
}

func (a scheduledAPI) show(r *http.Request) (any, error) {
	q, err := parseListQuery(r, "id")
	if err != nil {
		return nil, err
	}
	if _, err := scheduledFilter(q.Get("id")); err != nil {
		return nil, err
	}
	e, err := a.journal.GetScheduled(r.Context(), q.Get("id"))
	return newDetail(e), err
}

func changeScheduled(change func(context.Context, journal.Filter) (journal.Result, error)) changeHandler {
	return func(r *http.Request) (any, []any, error) {
		var body struct {
			ID string `json:"id"`
		}
		if err := readJSON(r, &body); err != nil {
			return nil, nil, err
		}
		filter, err := scheduledFilter(body.ID)
		if err != nil {
			return nil, nil, err
		}
		result, err := change(r.Context(), filter)
		switch {
		case err != nil:
		case result.Publishing > 0:
			err = errorf(http.StatusConflict, "scheduled message %q is being published, or a transaction has locked it: try again if it is still listed", body.ID)
		case result.Changed == 0:
			err = errorf(http.StatusNotFound, "no scheduled message %q: it may have been sent or cancelled", body.ID)
		}
		return map[string]int{"changed": result.Changed}, []any{"id", body.ID}, asBadRequest(err)
	}
}

// scheduledFilter selects one scheduled message.
func scheduledFilter(id string) (journal.Filter, error) {
	if id == "" {
		return journal.Filter{}, errorf(http.StatusBadRequest, "the message's ID is missing: add id, such as name:reminder-17")
	}
	return journal.Filter{IDs: []string{id}, State: journal.StateScheduled}, nil
}
