// SPDX-License-Identifier: Apache-2.0

package admin

import (
	"net/http"
	"time"

	"github.com/longshore-go/longshore/host/journal"
)

// retryAPI serves the retries that wait in the journal.
type retryAPI struct{ journal *journal.Admin }

type retry struct {
	ID           string        `json:"id"`
	State        journal.State `json:"state"`
	Due          time.Time     `json:"due"`
	Subscription string        `json:"subscription"` // empty for a delayed publish
	Destination  string        `json:"destination"`
	Attempt      uint64        `json:"attempt"`
	Error        string        `json:"error,omitempty"`
	content
}

func newRetry(e journal.Entry) retry {
	r := retry{
		ID: e.ID, State: e.State, Due: e.Due.UTC(), Subscription: e.Copy.Subscription, Destination: e.Copy.To.String(),
		Attempt: e.Attempt, Error: e.Reason, content: preview(e.Copy.Message),
	}
	if e.Err != nil {
		r.Error = e.Err.Error()
	}
	return r
}

func (a retryAPI) register(mux *http.ServeMux) {
	mux.Handle("GET /retries", jsonHandler(a.list))
	mux.Handle("POST /retries/{id}/run-now", jsonHandler(a.runNow))
}

func (a retryAPI) list(r *http.Request) (any, error) {
	q, err := parseListQuery(r, "subscription")
	if err != nil {
		return nil, err
	}
	return readPage(q, func(after string, limit int) ([]retry, error) {
		entries, err := a.journal.List(r.Context(), journal.Filter{Subscription: q.Get("subscription")}, after, limit)
		return convert(entries, newRetry), err
	}, func(r retry) string { return r.ID })
}

func (a retryAPI) runNow(r *http.Request) (any, error) {
	result, err := a.journal.RunNow(r.Context(), journal.Filter{IDs: []string{r.PathValue("id")}})
	if err == nil && result == (journal.Result{}) {
		err = errorf(http.StatusNotFound, "no retry %q: it may have been published or cancelled", r.PathValue("id"))
	}
	return map[string]int{"changed": result.Changed}, err
}
