// SPDX-License-Identifier: Apache-2.0

package admin

import (
	"net/http"
	"strings"

	"github.com/longshore-go/longshore/internal/journal/operator"
	"github.com/longshore-go/longshore/internal/journal/stored"
)

func (a retryAPI) listOutbox(r *http.Request) (any, error) {
	q, err := parseListQuery(r, "endpoint", "destination")
	if err != nil {
		return nil, err
	}
	// The page cursor is a plain number, so add the outbox ID prefix to it.
	return readPage(q, func(after string, limit int) ([]retry, error) {
		f := operator.OutboxFilter{Endpoint: q.Get("endpoint"), Destination: q.Get("destination"), After: stored.OutboxPrefix + after}
		entries, err := a.journal.Replicated.ListOutbox(r.Context(), f, limit)
		return mapSlice(entries, newRetry), err
	}, func(r retry) string { return strings.TrimPrefix(r.ID, stored.OutboxPrefix) })
}

func (a retryAPI) park(r *http.Request) (any, []any, error) {
	id := r.PathValue("id")
	ids, err := a.journal.Park(r.Context(), id)
	if err != nil {
		return nil, []any{"id", id}, asBadRequest(err)
	}
	return map[string]any{"changed": 1, "retry": ids[0], "retries": ids}, []any{"id", id, "retry", strings.Join(ids, ",")}, nil
}

func (a retryAPI) move(r *http.Request) (any, []any, error) {
	var body struct {
		To         string `json:"to"`
		ToEndpoint string `json:"to_endpoint"`
	}
	if err := readJSON(r, &body); err != nil {
		return nil, nil, err
	}
	id := r.PathValue("id")
	if body.To == "" && body.ToEndpoint == "" {
		return nil, nil, errorf(http.StatusBadRequest, "the new name is missing: add to or to_endpoint")
	}
	_, moved, err := a.journal.Rename(r.Context(), operator.Rename{IDs: []string{id}, To: body.To, ToEndpoint: body.ToEndpoint})
	if err == nil && moved == 0 {
		err = notStored(id)
	}
	return map[string]int{"changed": moved}, []any{"id", id, "to", body.To, "to_endpoint", body.ToEndpoint}, asBadRequest(err)
}
