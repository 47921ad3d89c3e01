// SPDX-License-Identifier: Apache-2.0

package admin

import (
	"cmp"
	"net/http"

	"github.com/longshore-go/longshore/host/journal"
	"github.com/longshore-go/longshore/internal/journal/operator"
	"github.com/longshore-go/longshore/internal/journal/queue"
	"github.com/longshore-go/longshore/internal/journal/search"
	"github.com/longshore-go/longshore/internal/journal/stored"
)

// findAPI serves the routes that search for messages and list the brokers' queues. It needs no journal.
type findAPI struct {
	journal *operator.Journal
	hidden  redaction
	audit   auditLog
}

func (a findAPI) register(mux router) {
	mux.Handle("GET /find", jsonHandler(a.find))
	mux.Handle("GET /queued", jsonHandler(a.list))
	mux.Handle("POST /queued/purge", a.audit.wrap("purge", a.purge))
	retries := retryAPI{a.journal, a.audit}
	mux.Handle("GET /queued/{id}", onlyQueued(retries.show))
	mux.Handle("POST /queued/{id}/run-now", onlyQueued(a.audit.wrap("run-now", retries.runNow)))
	mux.Handle("POST /queued/{id}/cancel", onlyQueued(a.audit.wrap("cancel-queued", retries.cancel)))
}

func onlyQueued(next jsonHandler) jsonHandler {
	return func(r *http.Request) (any, error) {
		if id := r.PathValue("id"); stored.TableOf(id) != stored.Queued {
			return nil, errorf(http.StatusNotFound, "no queued message %q: use an ID from /api/v1/queued", id)
		}
		return next(r)
	}
}

func (a findAPI) find(r *http.Request) (any, error) {
	q, err := parseCursorQuery(r, "q", "key", "message_id", "text")
	if err != nil {
		return nil, err
	}
	term := q.Get("q")
	query := search.Query{Key: q.Get("key"), MessageID: q.Get("message_id"), Text: q.Get("text")}
	// A pasted line with a message_id field can be a log line or a payload, so q may come with that ID.
	termOrID := cmp.Or(term, query.MessageID)
	if all := termOrID + query.Key + query.Text; all == "" || all != cmp.Or(termOrID, query.Key, query.Text) {
		return nil, errorf(http.StatusBadRequest, "invalid search: give one of q, key, message_id and text")
	}
	var leftOut []queue.Place
	if term != "" {
		query, leftOut = a.visible(term)
		query.MessageID = cmp.Or(q.Get("message_id"), term)
	}
	page, err := search.Find(r.Context(), a.journal, query, q.Get("after"), q.limit)
	page.Places = append(page.Places, leftOut...)
	return page, asBadRequest(err)
}

// visible returns a query that looks for term everywhere, except in redacted parts. leftOut lists those parts.
func (a findAPI) visible(term string) (q search.Query, leftOut []queue.Place) {
	q = search.Anything(term)
	leaveOut := func(parameter string, field *string) {
		if a.hidden.has(searches[parameter]) {
			*field = ""
			leftOut = append(leftOut, queue.Place{Name: "each message's " + parameter, Status: queue.Skipped, Note: "the service redacts " + a.hidden.String()})
		}
	}
	leaveOut("key", &q.Key)
	leaveOut("text", &q.Text)
	return q, leftOut
}

func (a findAPI) list(r *http.Request) (any, error) {
	q, err := parseCursorQuery(r, "endpoint", "topic", "group", "own", "state", "key")
	if err != nil {
		return nil, err
	}
	f := queue.Filter{State: journal.State(q.Get("state")), Key: q.Get("key"), Own: q.Get("own") == "true"}
	f.QueueName = stored.QueueName{Endpoint: q.Get("endpoint"), Topic: q.Get("topic"), Group: q.Get("group")}
	if err := queue.CheckState(f.State); err != nil {
		return nil, asBadRequest(err)
	}
	page, err := search.Find(r.Context(), a.journal, search.Queued(f), q.Get("after"), q.limit)
	return page, asBadRequest(err)
}

func (a findAPI) purge(r *http.Request) (any, []any, error) {
	var body struct {
		stored.QueueName
		Confirm bool `json:"confirm"`
	}
	if err := readJSON(r, &body); err != nil {
		return nil, nil, err
	}
	if !body.Confirm {
		return nil, nil, errorf(http.StatusBadRequest, `a purge deletes unhandled messages permanently: add "confirm": true`)
	}
	result, err := a.journal.Purge(r.Context(), body.QueueName, "")
	attrs := []any{"endpoint", body.Endpoint, "topic", body.Topic, "group", body.Group, "count", result.Changed}
	return map[string]int{"deleted": result.Changed, "leased": result.Publishing}, attrs, asBadRequest(err)
}
