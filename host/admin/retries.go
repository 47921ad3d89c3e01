// SPDX-License-Identifier: Apache-2.0

package admin

import (
	"context"
	"net/http"
	"time"

	"github.com/longshore-go/longshore/host/dlq"
	"github.com/longshore-go/longshore/host/journal"
)

// retryAPI serves the retries that wait in the journal.
type retryAPI struct {
	journal journal.Inspector
	outbox  outboxAPI
	audit   auditLog
}

type retry struct {
	ID           string        `json:"id"`
	State        journal.State `json:"state"`
	Due          time.Time     `json:"due"`
	Subscription string        `json:"subscription"` // empty for a delayed publish
	Destination  string        `json:"destination"`
	Attempt      uint64        `json:"attempt"`
	Error        string        `json:"error,omitempty"`
	Endpoint     string        `json:"endpoint,omitempty"` // the subscription's endpoint
	Local        bool          `json:"local,omitempty"`    // a local retry, which is not published to Destination
	Key          excerpt       `json:"key,omitzero"`
	MessageID    string        `json:"message_id,omitempty"`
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
		Attempt: e.Attempt, Error: e.Reason, Endpoint: e.Copy.Endpoint, Local: e.Local, content: preview(e.Copy.Message),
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

func parseRetryQuery(r *http.Request, more ...string) (listQuery, journal.Filter, error) {
	q, err := parseListQuery(r, append([]string{"endpoint", "subscription", "key"}, more...)...)
	return q, journal.Filter{
		Endpoint: q.Get("endpoint"), Subscription: q.Get("subscription"), OrderKey: q.Get("key"), IDs: q.ids(), MessageID: q.Get("message_id"),
	}, err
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
	q, filter, err := parseRetryQuery(r, "ids", "message_id")
	if err != nil {
		return nil, err
	}
	return readPage(q, func(after string, limit int) ([]retry, error) {
		entries, err := a.journal.List(r.Context(), filter, after, limit)
		return mapSlice(entries, newRetry), err
	}, func(r retry) string { return r.ID })
}

// heldKeys serves only the keys with the most held messages, because there can be millions.
func (a retryAPI) heldKeys(r *http.Request) (any, error) {
	q, filter, err := parseRetryQuery(r)
	if err != nil {
		return nil, err
	}
	keys, err := a.journal.HeldKeys(r.Context(), filter, maxPageSize)
	return slicePage(q, mapSlice(keys, newHeldKey)), err
}

func (a retryAPI) show(r *http.Request) (any, error) {
	get := a.journal.Get
	if a.outbox.has(r) {
		get = a.outbox.outbox.GetOutbox
	}
	e, err := get(r.Context(), r.PathValue("id"))
	shown := newRetry(e)
	shown.History, shown.content = e.History, newContent(e.Copy.Message)
	return shown, err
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
		err = errorf(http.StatusConflict, "retry %q is in flight: pause its subscription, or cancel it if it fails again", r.PathValue("id"))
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
