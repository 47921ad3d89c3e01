// SPDX-License-Identifier: Apache-2.0

package admin

import (
	"context"
	"net/http"
	"time"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host/dlq"
	"github.com/longshore-go/longshore/host/journal"
	"github.com/longshore-go/longshore/internal/journal/operator"
	"github.com/longshore-go/longshore/internal/journal/queue"
	"github.com/longshore-go/longshore/internal/journal/stored"
)

// retryAPI serves the retries and outbox messages that wait in the journal.
type retryAPI struct {
	journal *operator.Journal
	audit   auditLog
}

// retry is the API's form of a retry. It also represents scheduled, queued and outbox messages.
type retry struct {
	ID           string        `json:"id"`
	State        journal.State `json:"state"`
	Due          time.Time     `json:"due"`
	Subscription string        `json:"subscription"` // empty for a message that the application has published
	Destination  string        `json:"destination"`
	Attempt      uint64        `json:"attempt"`
	Error        string        `json:"error,omitempty"`
	Endpoint     string        `json:"endpoint,omitempty"` // the subscription's endpoint
	Local        bool          `json:"local,omitempty"`    // true for a local retry, which is not published to Destination
	Key          excerpt       `json:"key,omitzero"`
	MessageID    string        `json:"message_id,omitempty"`
	Name         string        `json:"name,omitempty"`    // the schedule name of a scheduled message
	History      []dlq.Attempt `json:"history,omitempty"` // the failed attempts; omitted in lists
	// Publishes are the messages that a local retry's handler published. Lists show only the first.
	Publishes        []publish `json:"publishes,omitempty"`
	OmittedPublishes int       `json:"omitted_publishes,omitempty"`
	Awaits           string    `json:"awaits,omitempty"` // the destination that the retry waits for; if set, Due does not apply
	content
}

type publish struct {
	Destination string    `json:"destination"`
	MessageID   string    `json:"message_id"`
	Due         time.Time `json:"due,omitzero"`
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
	Awaits       string    `json:"awaits,omitempty"` // the destination that Retry waits for
}

// waitTotal counts the retries of one subscription that await the same destination.
type waitTotal struct {
	Endpoint     string `json:"endpoint"`
	Subscription string `json:"subscription"`
	Awaits       string `json:"awaits"`
	Retries      int    `json:"retries"`
}

// newRetry converts a journal entry to the short form that the API's lists show.
func newRetry(e journal.Entry) retry { return showEntry(&e, preview, 1) }

// newDetail is like newRetry, with the history and the whole content.
func newDetail(e journal.Entry) retry {
	r := showEntry(&e, newContent, maxPublishes)
	r.History = e.History
	return r
}

func showEntry(e *journal.Entry, show func(core.Message) content, publishes int) retry {
	m := stored.FromEntry(e)
	r := retry{
		ID: e.ID, State: e.State, Due: e.Due.UTC(), Subscription: e.Copy.Subscription, Destination: e.Copy.To.String(), MessageID: m.MessageID(),
		Attempt: e.Attempt, Error: m.LatestError(), Endpoint: e.Copy.Endpoint, Local: e.Local, Name: e.Name, content: show(e.Copy.Message),
		Awaits: stored.AwaitsName(e.Awaits),
	}
	if e.OrderKey != "" {
		r.Key = newExcerpt([]byte(e.OrderKey), headerBytes)
	}
	all := m.Publishes()
	for _, p := range all[:min(len(all), publishes)] {
		r.Publishes = append(r.Publishes, publish{p.Copy.To.String(), p.Copy.Message.ID(), p.Due.UTC(), show(p.Copy.Message)})
	}
	r.OmittedPublishes = len(all) - len(r.Publishes)
	return r
}

func newHeldKey(k journal.HeldKey) heldKey {
	return heldKey{k.Endpoint, k.Subscription, newExcerpt([]byte(k.Key), headerBytes), k.Held, k.First, k.Due.UTC(), k.DeadLetter, stored.AwaitsName(k.Awaits)}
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
	mux.Handle("GET /waits", jsonHandler(a.waits))
	mux.Handle("POST /retries/{id}/run-now", a.audit.wrap("run-now", a.runNow))
	mux.Handle("POST /retries/{id}/cancel", a.audit.wrap("cancel-retry", a.cancel))
	mux.Handle("POST /retries/{id}/park", a.audit.wrap("park-outbox", a.park))
	if a.journal.Replicated != nil {
		mux.Handle("GET /retries/outbox", jsonHandler(a.listOutbox))
		mux.Handle("POST /retries/{id}/move", a.audit.wrap("move-outbox", a.move))
	}
}

func (a retryAPI) list(r *http.Request) (any, error) {
	q, err := parseEntryQuery(r, "endpoint", "subscription", "key", "ids", "message_id", "state")
	if err != nil {
		return nil, err
	}
	filter := q.entryFilter()
	filter.State = journal.State(q.Get("state"))
	if _, err := stored.Select(filter); err != nil {
		return nil, statusError{err, http.StatusBadRequest}
	}
	return listEntries(r.Context(), a.journal, q, filter)
}

func listEntries(ctx context.Context, j *operator.Journal, q listQuery, filter journal.Filter) (page[retry], error) {
	brokers, err := j.Brokers(ctx)
	if err != nil {
		return page[retry]{}, err
	}
	p, err := readPage(q, func(after string, limit int) ([]retry, error) {
		entries, err := j.List(ctx, filter, after, limit)
		return mapSlice(entries, newRetry), err
	}, func(r retry) string { return r.ID })
	p.LeftOut = mapSlice(brokers, func(b queue.Broker) queue.Place { return b.LeftOut("see /api/v1/queued") })
	return p, err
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

func (a retryAPI) waits(r *http.Request) (any, error) {
	q, err := parseListQuery(r)
	if err != nil {
		return nil, err
	}
	stats, err := a.journal.LocalStats(r.Context())
	var totals []waitTotal
	for _, s := range stats {
		for _, w := range stored.Waits(s) {
			totals = append(totals, waitTotal{s.Endpoint, s.Subscription, stored.AwaitsName(w.Awaits), w.Entries})
		}
	}
	return slicePage(q, totals), err
}

func (a retryAPI) show(r *http.Request) (any, error) {
	e, err := a.journal.Get(r.Context(), r.PathValue("id"))
	return newDetail(e), err
}

func (a retryAPI) runNow(r *http.Request) (any, []any, error) {
	result, err := changeRetry(r, a.journal.RunNow)
	return map[string]int{"changed": result.Changed}, []any{"id", r.PathValue("id")}, err
}

func (a retryAPI) cancel(r *http.Request) (any, []any, error) {
	result, err := changeRetry(r, a.journal.Cancel)
	if err == nil && result.Changed == 0 {
		err = errorf(http.StatusConflict, "message %q is in flight: cancel it if it fails again, "+
			"or use longshore pause first", r.PathValue("id"))
	}
	return map[string]int{"changed": result.Changed}, []any{"id", r.PathValue("id")}, err
}

func changeRetry(r *http.Request, change func(context.Context, journal.Filter) (journal.Result, error)) (journal.Result, error) {
	result, err := change(r.Context(), journal.Filter{IDs: []string{r.PathValue("id")}})
	if err == nil && result == (journal.Result{}) {
		err = notStored(r.PathValue("id"))
	}
	return result, asBadRequest(err)
}

func notStored(id string) error {
	return errorf(http.StatusNotFound, "no retry or other waiting message %q: it may have been retried, published, parked or cancelled", id)
}
