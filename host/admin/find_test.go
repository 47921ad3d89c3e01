// SPDX-License-Identifier: Apache-2.0

package admin

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/host/hosttest"
	"github.com/longshore-go/longshore/internal/journal/queue"
	"github.com/longshore-go/longshore/internal/journal/search"
	"github.com/longshore-go/longshore/internal/testkit/servicetest"
	"github.com/longshore-go/longshore/pluginapi"
	"github.com/longshore-go/longshore/pluginapi/driver"
)

// queuedID is the ID of the oldest message of a fixedQueue.
const queuedID = "queue:db:a~2Fb~20~7E::1"

// fixedQueue is a fake transport with one queue, which always lists the same retries and ignores filters.
type fixedQueue struct {
	driver.Session
	length int
	err    error
}

func (q *fixedQueue) attach(h *host.Host) {
	transport := driver.Driver[struct{}]{
		Name: "fixed", Version: "1", ListsQueues: true, ChangesQueues: true,
		Dial: func(context.Context, driver.Endpoint[struct{}]) (driver.Session, error) { return q, nil },
	}.Transport()
	sub := h.Endpoint("db", host.Plugin{InProcess: transport}, nil).Subscription("a/b ~")
	host.Handle(sub, func(context.Context, *host.Message[[]byte]) error { return nil }, host.LocalRetries())
}

func (*fixedQueue) Read(_ context.Context, sub *driver.Subscription) error {
	return sub.Poll(func(ctx context.Context, _ pluginapi.Room) error {
		<-ctx.Done()
		return nil
	})
}

func (*fixedQueue) Close(context.Context) error { return nil }
func (*fixedQueue) QueueStore() string          { return "" }

func (*fixedQueue) Queues(context.Context) ([]pluginapi.Queue, error) {
	return []pluginapi.Queue{{Name: "a/b ~"}}, nil
}

func (q *fixedQueue) ListQueued(_ context.Context, query pluginapi.QueueQuery) (page pluginapi.QueuePage, _ error) {
	before, _ := strconv.Atoi(query.Before)
	for id := cmp.Or(before, q.length+1) - 1; id > 0; id-- {
		m := core.Message{Payload: []byte(payloadCanary), Headers: servicetest.Headers("partition-key", headerCanary+strconv.Itoa(id))}
		page.Messages = append(page.Messages, pluginapi.QueuedMessage{ID: strconv.Itoa(id), Message: m, State: pluginapi.QueuedRetrying, LastError: errorCanary})
	}
	return page, q.err
}

func (*fixedQueue) DeleteQueued(_ context.Context, _ pluginapi.Queue, ids []string) ([]string, error) {
	return ids, nil
}

func (*fixedQueue) RunQueued(_ context.Context, _ pluginapi.Queue, ids []string) ([]string, error) {
	return ids, nil
}

func (f *fixture) startWith(q *fixedQueue) {
	q.attach(f.host)
	hosttest.Start(f.t, f.host)
}

func (f *fixture) find(query string) (page search.Page) {
	f.t.Helper()
	f.decode("GET /api/v1/find?"+query, &page)
	return page
}

func TestALongSearchIsPagedAndFindsADeadLettersIDFirst(t *testing.T) {
	f := newFixture(t)
	f.store(time.Now(), "lost")
	f.startWith(&fixedQueue{length: 10_500})
	all := f.find("q=lost")
	equal(t, len(all.Items), 1)
	equal(t, slices.Contains(all.Places, queue.Place{Name: "retries", Status: queue.Pending}), true)
	for all.NextAfter != "" {
		all.Append(f.find("q=lost&after=" + all.NextAfter))
	}
	equal(t, []int{len(all.Items), all.Examined}, []int{1, 10_501})
	equal(t, mapSlice(all.Places, func(p queue.Place) queue.Status { return p.Status }), []queue.Status{"searched", "searched", "searched", "searched", "unsupported"})
}

func TestASearchByKeyIsExactAndNeedsNoJournal(t *testing.T) {
	f := newFixture(t)
	f.options.Inspector = nil
	f.redact()
	f.startWith(&fixedQueue{length: 20})
	equal(t, mapSlice(f.find("key="+headerCanary+"1").Items, func(m search.Match) string { return m.ID }), []string{queuedID})
	f.expect(request("GET /api/v1/queued?key="+headerCanary), 200, `"items":[]`)
	f.expect(request("POST /api/v1/queued/"+queuedID+"/cancel"), 200, `"changed":1`)
	f.expect(request("GET /api/v1/queued/1"), 404, "no queued message")
}

func TestAFailingQueueIsNamedAndTheOtherPlacesAreSearched(t *testing.T) {
	f := newFixture(t)
	f.store(time.Now(), "lost")
	f.redact("errors")
	f.startWith(&fixedQueue{err: errors.New(errorCanary)})
	page := f.find("q=lost")
	equal(t, len(page.Items), 1)
	equal(t, slices.Contains(page.Places, queue.Place{Name: "queue a/b ~@db, no group", Status: queue.Unreachable, Error: redactedText}), true)
}

func TestASearchForAnyTermLeavesOutTheRedactedParts(t *testing.T) {
	f := newCanaryFixture(t)
	for part, canaries := range map[string][]string{
		"payloads": {payloadCanary, keyCanary}, "headers": {headerCanary, keyCanary}, "errors": {errorCanary},
	} {
		for _, canary := range canaries {
			f.redact()
			equal(t, len(f.find("q="+canary).Items) > 0, true)
			f.redact(part)
			page := f.find("q=" + canary)
			equal(t, len(page.Items), 0)
			equal(t, page.Places[len(page.Places)-1].Note, "the service redacts "+part)
		}
	}
}

func TestAQueuedRetrysErrorIsShownAndSearchedUnlessItIsRedacted(t *testing.T) {
	f := newFixture(t)
	f.startWith(&fixedQueue{length: 1})
	f.redact()
	equal(t, mapSlice(f.find("q="+errorCanary).Items, func(m search.Match) string { return m.Error }), []string{errorCanary})
	f.expect(request("GET /api/v1/queued/"+queuedID), 200, `"error":"`+errorCanary)
	f.redact("errors")
	equal(t, len(f.find("q="+errorCanary).Items), 0)
	f.expect(request("GET /api/v1/queued/"+queuedID), 200, `"error":"`+redactedText)
}

func TestBadSearchesAndUnconfirmedPurgesAreRefused(t *testing.T) {
	f := newFixture(t)
	for line, want := range map[string]string{
		"GET /find": "give one of", "GET /find?q=a&key=b": "give one of", "GET /find?q=a&after=7": "previous page", "GET /find?text=%ff": "UTF-8",
		"GET /queued?state=parked": "use ready", "POST /queued/purge {}": "confirm",
	} {
		f.expect(request(strings.Replace(line, "/", "/api/v1/", 1)), 400, want)
	}
}

func TestAMessageIsFoundOnceByItsStoredIDAndBeforeTextMatches(t *testing.T) {
	f := newFixture(t)
	f.store(time.Now(), "a", "b", "error 2", "error 22")
	f.startWith(&fixedQueue{length: 1})
	ids := func(term string) []string {
		var all search.Page
		for more := true; more; more = all.NextAfter != "" {
			all.Append(f.find("limit=1&q=" + term + "&after=" + all.NextAfter))
		}
		return mapSlice(all.Items, func(m search.Match) string { return m.ID })
	}
	equal(t, ids("2"), []string{"2", "4", "3"})
	equal(t, ids(queuedID), []string{queuedID})
	f.redact(partNames...)
	equal(t, ids("2"), []string{"2"})
	equal(t, ids(queuedID), []string{queuedID})
}
