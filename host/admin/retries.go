// SPDX-License-Identifier: Apache-2.0

package admin

import (
	"net/http"
	"time"

	"github.com/longshore-go/longshore/host/journal"
)

// retryAPI serves the retries that wait in the journal.
type retryAPI struct{ journal journal.Inspector }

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
	if n := len(e.History); n > 0 {
		r.Error = e.History[n-1].Error
	}
	if e.Err != nil {
		r.Error = e.Err.Error()
	}
	return r
}

func newHeldKey(k journal.HeldKey) heldKey {
	return heldKey{k.Endpoint, k.Subscription, newExcerpt([]byte(k.Key), headerBytes), k.Held, k.First, k.Due.UTC(), k.DeadLetter}
}

func parseRetryQuery(r *http.Request) (listQuery, journal.Filter, error) {
	q, err := parseListQuery(r, "endpoint", "subscription", "key")
	return q, journal.Filter{Endpoint: q.Get("endpoint"), Subscription: q.Get("subscription"), OrderKey: q.Get("key")}, err
}

func (a retryAPI) register(mux *http.ServeMux) {
	mux.Handle("GET /retries", jsonHandler(a.list))
	mux.Handle("GET /held-keys", jsonHandler(a.heldKeys))
	mux.Handle("POST /retries/{id}/run-now", jsonHandler(a.runNow))
}

func (a retryAPI) list(r *http.Request) (any, error) {
	q, filter, err := parseRetryQuery(r)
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

func (a retryAPI) runNow(r *http.Request) (any, error) {
	result, err := a.journal.RunNow(r.Context(), journal.Filter{IDs: []string{r.PathValue("id")}})
	if err == nil && result == (journal.Result{}) {
		err = errorf(http.StatusNotFound, "no retry %q: it may have been retried or cancelled", r.PathValue("id"))
	}
	return map[string]int{"changed": result.Changed}, err
}
