// SPDX-License-Identifier: Apache-2.0

package admin

import (
	"context"
	"net/http"
	"time"

	"github.com/longshore-go/longshore/host/dlq"
	"github.com/longshore-go/longshore/host/internal/stored"
	"github.com/longshore-go/longshore/host/journal"
)

// retryAPI serves the retries that wait in the journal.
type retryAPI struct {
	journal journal.Inspector
	outbox  outboxAPI
	audit   auditLog
}

// retry is a retry, an outbox message or a scheduled message.
type retry struct {
	ID           string        `json:"id"`
	State        journal.State `json:"state"`
	Due          time.Time     `json:"due"`
	Subscription string        `json:"subscription"` // empty for a message that the application has published
	Destination  string        `json:"destination"`
	Attempt      uint64        `json:"attempt"`
	Error        string        `json:"error,omitempty"`
	Endpoint     string        `json:"endpoint,omitempty"` // the subscription's endpoint
	Local        bool          `json:"local,omitempty"`    // a local retry, which is not published to Destination
	Key          excerpt       `json:"key,omitzero"`
	MessageID    string        `json:"message_id,omitempty"`
	Name         string        `json:"name,omitempty"`    // of a scheduled message
	History      []dlq.Attempt `json:"history,omitempty"` // not in lists
	content
}

type heldKey struct {
	Endpoint     string    `json:"endpoint"`
	Subscription string    `json:"subscription"`
	Key          excerpt   `json:"key"`
	Held         int       `json:"held"`
	Retry        string    `json:"retry,omitempty"`
	Due          time.Time `json:"due,omitzero"` // when Retry is due
	DeadLetter   string    `json:"dead_letter,omitempty"`
}

func newRetry(e journal.Entry) retry {
	r := retry{
		ID: e.ID, State: e.State, Due: e.Due.UTC(), Subscription: e.Copy.Subscription, Destination: e.Copy.To.String(),
		Attempt: e.Attempt, Error: e.Reason, Endpoint: e.Copy.Endpoint, Local: e.Local, Name: e.Name, content: preview(e.Copy.Message),
	}
	if e.OrderKey != "" {
		r.Key = newExcerpt([]byte(e.OrderKey), headerBytes)
	}
	// Reason is why a parked copy could not be published, which matters more than why its handler failed.
	if n := len(e.History); n > 0 && r.Error == "" {
		r.Error = e.History[n-1].Error
	}
	if e.Err != nil {
		r.Error = e.Err.Error()
	} else {
		r.MessageID = e.Copy.Message.ID()
	}
	return r
}

func newHeldKey(k journal.HeldKey) heldKey {
	return heldKey{k.Endpoint, k.Subscription, newExcerpt([]byte(k.Key), headerBytes), k.Held, k.First, k.Due.UTC(), k.DeadLetter}
}

// newDetail is like newRetry, with the history and the whole content.
func newDetail(e journal.Entry) retry {
	r := newRetry(e)
	r.History, r.content = e.History, newContent(e.Copy.Message)
	return r
}

func (q listQuery) entryFilter() journal.Filter {
	return journal.Filter{
		Endpoint: q.Get("endpoint"), Subscription: q.Get("subscription"), OrderKey: q.Get("key"), IDs: q.ids(), MessageID: q.Get("message_id"),
	}
}

func (a retryAPI) register(mux router) {
	mux.Handle("GET /retries", jsonHandler(a.list))
	mux.Handle("GET /retries/{id}", jsonHandler(a.show))
	mux.Handle("GET /held-keys", jsonHandler(a.heldKeys))
	mux.Handle("POST /retries/{id}/run-now", a.audit.wrap("run-now", a.runNow))
	mux.Handle("POST /retries/{id}/cancel", a.audit.wrap("cancel-retry", a.cancel))
	a.outbox.register(mux)
}

func (a retryAPI) list(r *http.Request) (any, error) {
	q, err := parseEntryQuery(r, "endpoint", "subscription", "key", "ids", "message_id", "state")
	if err != nil {
		return nil, err
	}
	filter := q.entryFilter()
	filter.State = journal.State(q.Get("state"))
	if _, err := stored.Select(stored.Filter[journal.State](filter)); err != nil {
		return nil, statusError{err, http.StatusBadRequest}
	}
	return listEntries(r.Context(), a.journal, q, filter)
}

func listEntries(ctx context.Context, j journal.Inspector, q listQuery, filter journal.Filter) (page[retry], error) {
	return readPage(q, func(after string, limit int) ([]retry, error) {
		entries, err := j.List(ctx, filter, after, limit)
		return mapSlice(entries, newRetry), err
	}, func(r retry) string { return r.ID })
}

// heldKeys serves only the keys with the most held messages, because there can be millions.
func (a retryAPI) heldKeys(r *http.Request) (any, error) {
	q, err := parseListQuery(r, "endpoint", "subscription", "key")
	if err != nil {
		return nil, err
	}
	keys, err := a.journal.HeldKeys(r.Context(), q.entryFilter(), maxPageSize)
	return slicePage(q, mapSlice(keys, newHeldKey)), err
}

func (a retryAPI) show(r *http.Request) (any, error) {
	get := a.journal.Get
	if a.outbox.has(r) {
		get = a.outbox.outbox.GetOutbox
	}
	e, err := get(r.Context(), r.PathValue("id"))
	return newDetail(e), err
}

func (a retryAPI) runNow(r *http.Request) (any, []any, error) {
	if a.outbox.has(r) {
		return nil, nil, errorf(http.StatusBadRequest, "an outbox message is published as soon as its destination accepts it: park, move or cancel it instead")
	}
	result, err := changeRetry(r, a.journal.RunNow)
	return map[string]int{"changed": result.Changed}, []any{"id", r.PathValue("id")}, err
}

func (a retryAPI) cancel(r *http.Request) (any, []any, error) {
	if a.outbox.has(r) {
		return a.outbox.cancel(r)
	}
	result, err := changeRetry(r, a.journal.Cancel)
	if err == nil && result.Changed == 0 {
		err = errorf(http.StatusConflict, "message %q is in flight: pause its subscription, or cancel it if it fails again", r.PathValue("id"))
	}
	return map[string]int{"changed": result.Changed}, []any{"id", r.PathValue("id")}, err
}

func changeRetry(r *http.Request, change func(context.Context, journal.Filter) (journal.Result, error)) (journal.Result, error) {
	result, err := change(r.Context(), journal.Filter{IDs: []string{r.PathValue("id")}})
	if err == nil && result == (journal.Result{}) {
		err = errorf(http.StatusNotFound, "no retry %q: it may have been retried or cancelled", r.PathValue("id"))
	}
	return result, err
}
